package udp

import (
	"crypto/fips140"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

// The mode applies to a whole process, so the test runs itself in a second one.
func TestStrictFIPSModeIsAnErrorOfOpen(t *testing.T) {
	testenv.Long(t)
	if !fips140.Enforced() {
		again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		again.Env = append(os.Environ(), "GODEBUG=fips140=only")
		out, err := again.CombinedOutput()
		if strings.HasPrefix(string(out), "panic: fips140: ") {
			testenv.Unavailable(t, "this build does not support the mode:\n%s", out)
		}
		if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Errorf("in strict mode: %v\n%s", err, out)
		}
		return
	}
	encrypted := Config{Listen: loopback(false), Keys: keyringOf(testKey(1))}
	if node, err := encrypted.Open(transporttest.LocalNode("a")); !errors.Is(err, errFIPSOnly) {
		t.Errorf("Open returns %v, %v", node, err)
	}
	plain, err := Config{Listen: loopback(false), Insecure: true}.Open(transporttest.LocalNode("a"))
	if err != nil {
		t.Fatalf("without keys: %v", err)
	}
	if err := plain.Close(); err != nil {
		t.Error(err)
	}
}
