package hosts

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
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
	return build("../../../../cmd/hearsay")
})

// buildContender builds the command contender, once for all tests. It follows buildAgent.
var buildContender = sync.OnceValue(func() error { return build("./testdata/contender") })

func build(source string) error {
	return process.Build(".", filepath.Join(programs, filepath.Base(source)), source)
}
