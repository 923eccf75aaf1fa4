//go:build unix

package app

import (
	"bufio"
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	child "github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// stepFileVariable makes the test program a service. Its step of OnStop creates the file that the variable names.
const stepFileVariable = "TEST_SERVICE_STEP_FILE"

func TestMain(m *testing.M) {
	stepFile := os.Getenv(stepFileVariable)
	if stepFile == "" {
		os.Exit(m.Run())
	}
	Main(func(a *App) (http.Handler, error) {
		a.OnStop(func(context.Context) error { return os.WriteFile(stepFile, nil, 0o600) })
		return nil, nil
	})
}

func TestNoSignalEndsAServiceWithoutItsStop(t *testing.T) {
	testenv.Long(t)
	for name, test := range map[string]struct {
		shell   string
		signals []os.Signal
		// reason is in the log. Without one, the reader of the log ends before the signals.
		reason string
	}{
		"no reader":       {signals: []os.Signal{syscall.SIGTERM}},
		"closed terminal": {signals: []os.Signal{syscall.SIGHUP}},
		"hangup":          {signals: []os.Signal{syscall.SIGHUP}, reason: "hangup"},
		"nohup":           {shell: "trap '' HUP;", signals: []os.Signal{syscall.SIGHUP, syscall.SIGTERM}, reason: "terminated"},
		"nohup no reader": {shell: "trap '' HUP;", signals: []os.Signal{syscall.SIGTERM}},
	} {
		t.Run(name, func(t *testing.T) {
			program, err := os.Executable()
			must(t, err)
			command := exec.Command("sh", "-c", test.shell+`exec "$@" 2>&1`, "sh", program,
				"-listen", "127.0.0.1:0", "-admin", "tcp://127.0.0.1:0", "-leave-timeout", testenv.Hung.String())
			command.Dir = t.TempDir()
			stepFile := filepath.Join(command.Dir, "stopped")
			command.Env = append(os.Environ(), stepFileVariable+"="+stepFile)
			service, err := child.StartPiped(command)
			must(t, err)
			defer service.Kill()
			defer context.AfterFunc(testenv.Context(t), service.Kill)()
			log := bufio.NewScanner(service.Output)
			awaitLine := func(text string) string {
				for log.Scan() {
					if strings.Contains(log.Text(), text) {
						return log.Text()
					}
				}
				t.Fatalf("the log has no line with %q", text)
				return ""
			}
			awaitLine("member ready")
			if test.reason == "" {
				must(t, service.Output.Close())
			}
			for _, signal := range test.signals {
				must(t, service.Signal(signal))
			}
			if test.reason != "" {
				want(t, awaitLine("member leaving"), test.reason)
			}
			must(t, service.Wait())
			_, err = os.Stat(stepFile)
			must(t, err)
		})
	}
}
