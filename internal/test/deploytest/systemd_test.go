package deploytest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestSystemdUnitsAreValid(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		testenv.Unavailable(t, "the command systemd-analyze is not installed: install the package systemd")
	}
	installed, err := os.Executable() // systemd-analyze checks that the program exists
	if err != nil {
		t.Fatal(err)
	}
	for name, program := range map[string]string{"hearsay.service": "hearsay", "app.service": "shortener"} {
		unit := strings.ReplaceAll(read(t, name), "/usr/local/bin/"+program, installed)
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(unit), 0o600); err != nil {
			t.Fatal(err)
		}
		if output, err := exec.Command("systemd-analyze", "verify", "--man=no", file).CombinedOutput(); err != nil || len(output) > 0 {
			t.Errorf("systemd-analyze verify %s: %v\n%s", name, err, output)
		}
	}
}
