//go:build unix

package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const scriptsFolder = "testdata/scripts"

// operatorScripts maps each script to the releases that cannot run it. The first two lack features, and 0.4 would wait forever.
var operatorScripts = map[string][]release{
	"restart":      nil,
	"check":        {firstRelease},
	"strict":       {firstRelease, firstSharded},
	"calls":        {firstRelease, firstSharded},
	"kv":           {firstRelease, firstSharded},
	"serial-start": {firstRelease, firstWithQuorum}, // takes over a minute on 0.1
	"dead-peer":    {firstRelease, firstSharded, firstWithQuorum},
}

// TestOperatorScripts requires the same exit codes and effects of today's command and, in "make compat", of each release.
func TestOperatorScripts(t *testing.T) {
	testenv.Long(t)
	t.Run("today", func(t *testing.T) { runScripts(t, "today", "../../..") })
	if isFull() {
		eachRelease(t, func(t *testing.T, r release) { runScripts(t, string(r), r.checkOut(t)) })
	}
}

// runScripts builds the command in source, and runs the scripts. They mostly wait, so they run at once.
func runScripts(t *testing.T, name, source string) {
	v := version{name, t.TempDir()}
	must(t, process.Build(source, v.folder, commandPackage))
	var running sync.WaitGroup
	defer running.Wait()
	for script, unable := range operatorScripts {
		if !slices.Contains(unable, release(name)) {
			running.Go(func() { t.Run(script, func(t *testing.T) { v.runScript(t, script) }) })
		}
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
