package sharded

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The steps are those of "Shrink the cluster" in docs/operate/recovery.md. A simulation cannot change its seeds, so only the last
// member is one.
func TestScaleDownToOneMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, seedNodes: 1}, plain)
	last := d.hosts[0]

	d.copies = 1
	for _, n := range d.hosts {
		d.stop(n)
		n.Start()
		d.run(10 * time.Second)
	}

	d.stop(d.hosts[2])
	d.in(last, func() {
		if err := d.groups["n0"].Remove(last.Context(time.Minute), "n2"); err != nil {
			t.Error(err)
		}
	})
	d.stop(d.hosts[1])
	d.expectAll("old")
	d.putAll("new")

	d.stop(last)
	d.candidates = 1
	last.Start()
	d.settle()
	d.expectAll("new")
	d.putAll("newer")
	d.run(90 * time.Second)
	if findings, _ := last.Findings(); len(findings) > 0 {
		t.Errorf("the last member reports %v", findings)
	}
}
