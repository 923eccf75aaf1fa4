//go:build unix

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const scriptsFolder = "testdata/scripts"

var operatorScripts = []string{"restart", "check", "strict", "calls", "kv", "serial-start", "dead-peer"}

// TestOperatorScripts requires the same exit codes and effects of today's command and, in "make compat", of the previous release.
// They may differ where the changelog has an upgrade step.
func TestOperatorScripts(t *testing.T) {
	testenv.Long(t)
	t.Run("today", func(t *testing.T) { runScripts(t, "today", "../../..") })
	if isFull() {
		t.Run("previous", func(t *testing.T) { runScripts(t, string(previous), previous.checkOut(t)) })
	}
}

// runScripts builds the command in source, and runs the scripts. They mostly wait, so they run at once.
func runScripts(t *testing.T, name, source string) {
	v := version{name, t.TempDir()}
	must(t, process.Build(source, v.folder, commandPackage))
	var running sync.WaitGroup
	defer running.Wait()
	for _, script := range operatorScripts {
		running.Go(func() { t.Run(script, func(t *testing.T) { v.runScript(t, script) }) })
	}
}

func (v version) runScript(t *testing.T, name string) {
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	must(t, os.CopyFS(folder, os.DirFS(scriptsFolder)))

	command := exec.Command("bash", "-c", ". ./lib.sh; . ./"+name+".sh")
	command.Dir = folder
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Env = []string{
		"PATH=" + v.folder + string(filepath.ListSeparator) + os.Getenv("PATH"),
		"RELEASE=" + v.name,
		"UPGRADE_STEPS=" + UpgradeSteps(t),
		"PATIENCE=" + testenv.Hung.String(),
	}
	for n := 1; n <= 3; n++ {
		command.Env = append(command.Env, fmt.Sprintf("PORT%d=%s", n, process.ReservePort(t)))
	}
	script := process.StartIn(t, name+".sh", command)
	defer func() {
		if !script.HasEnded() {
			_ = syscall.Kill(-script.PID(), syscall.SIGKILL) // with its agents
		}
	}()
	must(t, script.AwaitEnd(t))
}
