package app

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	child "github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	// stepFileVariable makes the test program a service. Its step of OnStop creates the file that the variable names.
	stepFileVariable = "TEST_SERVICE_STEP_FILE"
	// reloadsVariable makes that service catch SIGHUP, as a program does that reloads its own settings.
	reloadsVariable = "TEST_SERVICE_RELOADS"
)

func TestMain(m *testing.M) {
	stepFile := os.Getenv(stepFileVariable)
	if stepFile == "" {
		os.Exit(m.Run())
	}
	if os.Getenv(reloadsVariable) != "" {
		reloads := make(chan os.Signal, 1)
		signal.Notify(reloads, syscall.SIGHUP)
		go func() {
			for range reloads {
				time.Sleep(3 * daemon.TerminalCloseTime) // so that a wrong stop begins before the next line
				fmt.Println("reloaded")
			}
		}()
	}
	Main(func(a *App) (http.Handler, error) {
		a.OnStop(func(context.Context) error {
			if signal.Ignored(syscall.SIGHUP) {
				fmt.Println("SIGHUP is ignored")
			}
			return os.WriteFile(stepFile, nil, 0o600)
		})
		return nil, nil
	})
}

// signalledService is a process of the test program.
type signalledService struct {
	*child.Process
	t   *testing.T
	log *bufio.Scanner
	// keyboard closes the terminal of the process. It is nil if that has none.
	keyboard *os.File
}

func (s *signalledService) awaitLine(text string) string {
	s.t.Helper()
	for s.log.Scan() {
		if strings.Contains(s.log.Text(), text) {
			return s.log.Text()
		}
	}
	s.t.Fatalf("the log has no line with %q", text)
	return ""
}

// terminate requires that nothing else has begun the stop.
func (s *signalledService) terminate() {
	s.t.Helper()
	must(s.t, s.Signal(syscall.SIGTERM))
	want(s.t, s.awaitLine("member leaving"), "terminated")
}

func TestNoSignalEndsAServiceWithoutItsStop(t *testing.T) {
	testenv.Long(t)
	reload := func(s *signalledService) {
		must(s.t, s.Signal(syscall.SIGHUP))
		s.awaitLine("reloaded")
		s.terminate()
	}
	for name, test := range map[string]struct {
		shell       string
		hasTerminal bool
		// stop must end the service.
		stop func(*signalledService)
	}{
		"no reader": {stop: func(s *signalledService) {
			must(s.t, s.Output.Close())
			must(s.t, s.Signal(syscall.SIGTERM))
		}},
		"closed terminal": {hasTerminal: true, stop: func(s *signalledService) {
			must(s.t, s.keyboard.Close())
			want(s.t, s.awaitLine("member leaving"), "terminal")
		}},
		"closed terminal and no reader": {hasTerminal: true, stop: func(s *signalledService) {
			must(s.t, s.Output.Close())
			must(s.t, s.keyboard.Close())
		}},
		"nohup": {shell: "trap '' HUP;", hasTerminal: true, stop: func(s *signalledService) {
			must(s.t, s.keyboard.Close())
			s.terminate()
			s.awaitLine("SIGHUP is ignored")
		}},
		"nohup and no reader": {shell: "trap '' HUP;", stop: func(s *signalledService) {
			must(s.t, s.Output.Close())
			must(s.t, s.Signal(syscall.SIGTERM))
		}},
		"SIGHUP that nobody wants": {stop: func(s *signalledService) {
			must(s.t, s.Signal(syscall.SIGHUP))
			s.terminate()
		}},
		"reload":               {shell: "export " + reloadsVariable + "=1;", stop: reload},
		"reload in a terminal": {shell: "export " + reloadsVariable + "=1;", hasTerminal: true, stop: reload},
	} {
		t.Run(name, func(t *testing.T) {
			program, err := os.Executable()
			must(t, err)
			command := exec.Command("sh", "-c", test.shell+`exec "$@" 2>&1`, "sh", program,
				"-listen", "127.0.0.1:0", "-admin", "tcp://127.0.0.1:0", "-leave-timeout", testenv.Hung.String())
			command.Dir = t.TempDir()
			stepFile := filepath.Join(command.Dir, "stopped")
			command.Env = append(os.Environ(), stepFileVariable+"="+stepFile)
			// A session of its own keeps the service from the terminal of whoever runs the test.
			command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			s := &signalledService{t: t}
			if test.hasTerminal {
				var terminal *os.File
				s.keyboard, terminal = child.OpenTerminal(t)
				command.ExtraFiles = []*os.File{terminal}
				command.SysProcAttr.Setctty, command.SysProcAttr.Ctty = true, 3
			}
			s.Process, err = child.StartPiped(command)
			must(t, err)
			defer s.Kill()
			defer context.AfterFunc(testenv.Context(t), s.Kill)()
			s.log = bufio.NewScanner(s.Output)
			s.awaitLine("member ready")

			test.stop(s)
			must(t, s.Wait())
			_, err = os.Stat(stepFile)
			must(t, err)
		})
	}
}
