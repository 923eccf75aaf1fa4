package pace

import (
	"testing"
	"time"
)

func TestMassStartCountsEachJoiningNodeOnce(t *testing.T) {
	for nodes, want := range map[uint64]bool{2: false, MaxOpenJoins: false, MaxOpenJoins + 1: true} {
		p := New(Config{ProbeInterval: time.Second, GossipInterval: time.Second / 5}, func() int { return 4 })
		p.Advance(1)
		for i := range 10 * nodes {
			p.NoteJoin(1 + i%nodes)
		}
		if p.InMassStart() != want {
			t.Errorf("after ten Joins each from %d nodes, InMassStart is %v", nodes, !want)
		}
	}
}
