package hosts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// programs is the folder of the command hearsay. It is empty until a test needs the command.
var programs string

func TestMain(m *testing.M) {
	m.Run()
	_ = os.RemoveAll(programs)
}

// buildAgent builds the command hearsay, once for all tests.
var buildAgent = sync.OnceValue(func() (err error) {
	if programs, err = os.MkdirTemp("", "hearsay-net-test"); err != nil {
		return err
	}
	if err := os.Chmod(programs, 0o755); err != nil { // for the user of a service
		return err
	}
	if output, err := exec.Command("go", "build", "-o", filepath.Join(programs, "hearsay"), "../../../../cmd/hearsay").CombinedOutput(); err != nil {
		return fmt.Errorf("build the command hearsay: %w\n%s", err, output)
	}
	return nil
})
