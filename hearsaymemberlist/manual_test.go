package hearsaymemberlist

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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

func TestManualShowsTheExamples(t *testing.T) {
	examples := strings.ReplaceAll(read(t, "example_test.go"), "\n\t", "\n")
	for _, page := range []string{"memberlist.md", "remove-memberlist.md"} {
		blocks := strings.Split(read(t, "../docs/migrate/"+page), "```go\n")[1:]
		for _, block := range blocks {
			if code, _, _ := strings.Cut(block, "```"); !strings.Contains(examples, code) {
				t.Errorf("example_test.go does not contain\n%s", code)
			}
		}
		if len(blocks) == 0 {
			t.Errorf("%s has no code", page)
		}
	}
}

func TestCommandOfTheManualWritesTheKeyOfTheNode(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("openssl"); err != nil {
		testenv.Unavailable(t, "openssl is not installed")
	}
	cmd := exec.Command("sh", "-c", regexp.MustCompile(`(?m)^\(umask.*`).FindString(read(t, "../docs/migrate/remove-memberlist.md")))
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "KEY="+base64.StdEncoding.EncodeToString(secret))
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	keys, err := udp.ReadKeyFile(filepath.Join(cmd.Dir, "keys"))
	if used := onLoopback(t, "n1", Alone).bridge().Node().Keys(); err != nil || len(keys) != 1 || keys[0].ID().String() != used[0].Fingerprint {
		t.Errorf("the file has %v, %v; the node uses %v", keys, err, used)
	}
}
