package sim_test

import (
	"os"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

type wrappedNode struct{ hearsay.AnyNode }

func TestRuntimeSurvivesAWrapperAndTheEnd(t *testing.T) {
	dir := t.TempDir()
	draw := func() uint64 {
		c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1), Config: func(int) hearsay.Config {
			return hearsay.Config{ProbeInterval: 2 * time.Second, DataDir: dir}
		}})
		n := c.Nodes()[0]
		for range 2 {
			n.Restart()
			if err := c.Run(time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		if n.Generation().Counter() < 2 {
			t.Errorf("the node has kept no state file: its generation is %v", n.Generation())
		}
		number := hearsay.RuntimeOf(wrappedNode{n}).Rand().Uint64()
		n.Crash()
		if r := hearsay.RuntimeOf(wrappedNode{n}); !r.Simulated() || r.ProbeInterval() != 2*time.Second || r.DataDir() != "" || r.Encrypted() {
			t.Errorf("got %+v", r)
		}
		return number
	}
	if first, second := draw(), draw(); first != second {
		t.Errorf("one seed gives %d and %d", first, second)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the real directory has %v, %v", files, err)
	}
}
