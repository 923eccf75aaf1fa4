package sharded

import (
	"crypto/fips140"
	"os"
	"os/exec"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Only the start of a process can select a mode for FIPS 140.
func TestIdentityWithoutX25519IsAnError(t *testing.T) {
	testenv.Long(t)
	if fips140.Enabled() {
		cluster, err := sim.New(sim.Options{Nodes: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer cluster.Close()
		if _, err := newIdentity(cluster.Nodes()[0]); (err != nil) != fips140.Enforced() {
			t.Errorf("the error is %v", err)
		}
		return
	}
	for _, mode := range []string{"only", "on"} {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "GODEBUG=fips140="+mode)
		if output, err := child.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", mode, err, output)
		}
	}
}
