package membership

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// A member invents others and sends much state of each.
func TestStateOfInventedMembersTakesLimitedMemory(t *testing.T) {
	onlyWithoutRace(t)
	const limit, invented = 8 << 20, 400
	for name, test := range map[string]struct {
		size    int
		isHeard bool
		// change changes each delta, which has one change. nil changes none.
		change func(d *state.Delta)
	}{
		"large values": {60_000, false, nil}, "small values": {1, false, nil},
		"large values of members that sent messages": {60_000, true, nil}, "small values of members that sent messages": {1, true, nil},
		"ranges with gaps": {1, false, func(d *state.Delta) { d.From, d.To, d.Changes = 2*d.From+1, 2*d.To, nil }},
		"parts of values with gaps": {1, false, func(d *state.Delta) {
			d.From, d.To = 0, 0
			d.Changes[0].Type, d.Changes[0].Field, d.Changes[0].Version = 1, 1, 1
			d.Changes[0].Offset, d.Changes[0].TotalSize = 10*uint32(d.LatestVersion), 10_000
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 3420, 3, func(cfg *Config) { cfg.StateMemory = limit })
			n, liar, other := c.nodes[0], c.nodes[1], c.nodes[2]
			for i := range invented {
				c.hearsay(n, liar, recordOf(fmt.Sprintf("invented-%d", i), 1))
			}
			before := heapInUse()
			content := []byte(strings.Repeat("x", test.size))
			for i := range invented {
				e := n.table.LookupID(fmt.Sprintf("invented-%d", i))
				if test.isHeard {
					n.table.NoteHeard(e)
				}
				for version := uint64(1); version < 500 && int(version)*test.size < 200_000; version++ {
					ch := written(field(uint32(version), "", ""), version)
					ch.Value = content
					env := &hearsayv1.Envelope{Sender: liar.key, Generation: liar.nonce, State: make([]hearsayv1.StateDelta, 1)}
					delta := state.Delta{
						Owner: e.Key(), Generation: uint64(e.Generation()), From: version - 1, To: version, LatestVersion: version, Changes: []state.Change{ch},
					}
					if test.change != nil {
						test.change(&delta)
					}
					encodeState(&env.State[0], &delta)
					n.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: env})
				}
			}
			n.Outbound()
			used := int(heapInUse() - before)
			runtime.KeepAlive(c)
			t.Logf("%d bytes of %d are counted, and %d used", n.Stats().StateMemory, limit, used)
			if counted := n.Stats().StateMemory; counted > limit || used > counted+counted/10 {
				t.Errorf("%d bytes are counted, and %d used, limit %d", n.Stats().StateMemory, used, limit)
			}
			exceeded := 0
			for _, e := range append(n.events, n.Events()...) {
				if _, ok := e.(StateMemoryExceeded); ok {
					exceeded++
				}
			}
			if isFull := n.Stats().StateMemory > limit/4; isFull != (exceeded == 1) {
				t.Errorf("%d events", exceeded)
			}
			if test.isHeard {
				return
			}
			// A real member still has room.
			c.write(other, field(1, "", strings.Repeat("y", 1<<20)))
			c.within(300*time.Millisecond, "the state of a real member", func() bool { return len(value(n, other.cfg.ID, 1, "")) == 1<<20 })
		})
	}
}
