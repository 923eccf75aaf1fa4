package testnode

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestEachTestHasItsOwnNetworkAndSeeds(t *testing.T) {
	t.Setenv(testenv.ShiftVariable, "1000")
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			if a, b := Seed(t), Seed(t); a != [2]uint64{1001, 1} || b != [2]uint64{1001, 2} {
				t.Errorf("the seeds are %v and %v", a, b)
			}
			if a, b := Socket(t).AddrPort(), Socket(t).AddrPort(); a.Port() != 32768 || b.Port() != 32769 {
				t.Errorf("the sockets are at %v and %v", a, b)
			}
		})
	}
}
