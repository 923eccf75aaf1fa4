package hearsaymemberlist

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func read(t *testing.T, name string) string {
	t.Helper()
	testenv.Uncached() // the manual is outside this module
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestCommandOfTheManualWritesTheKeyOfTheNode(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("openssl"); err != nil {
		testenv.Unavailable(t, "openssl is not installed")
	}
	cmd := exec.Command("sh", "-c", regexp.MustCompile(`(?m)^ *\(umask.*`).FindString(read(t, "../docs/migrate/memberlist.md")))
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "KEY="+base64.StdEncoding.EncodeToString(secret))
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	keys, err := udp.ReadKeyFile(filepath.Join(cmd.Dir, "keys"))
	if used := onLoopback(t, "n1", Alone).bridge().Node().Keys(); err != nil || len(keys) != 1 || keys[0].ID().String() != used[0].Fingerprint {
		t.Errorf("the file has %v, %v; the node uses %v", keys, err, used)
	}
}
