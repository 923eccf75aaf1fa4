//go:build unix

package compat

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// version is a folder with the programs of a release, or of today.
type version struct{ name, folder string }

func (v version) program(name string) string { return filepath.Join(v.folder, name) }

// The programs of a version, relative to the root of the module.
const (
	commandPackage = "./cmd/hearsay"
	cachePackage   = "./examples/cache"
	echoPackage    = "./internal/test/compat/testdata/echo"
	notesPackage   = "./internal/test/compat/testdata/notes"
	densePackage   = "./internal/test/compat/testdata/dense"
	disksPackage   = "./internal/test/compat/testdata/disks"
)

func buildToday(t *testing.T) version {
	t.Helper()
	readFolders(t)
	v := version{"today", t.TempDir()}
	run(t, "go", "-C", "../../..", "build", "-buildvcs=false", "-o", v.folder, commandPackage, cachePackage, echoPackage, notesPackage, densePackage)
	if isFull() {
		v.buildBridge(t, "../../..")
		run(t, "go", "-C", "../../..", "build", "-buildvcs=false", "-tags=quorum", "-o", v.folder, disksPackage)
	}
	return v
}

// build builds the programs of a release from the history of git. With -trimpath, the build cache
// does not depend on the temporary folder.
func (r release) build(t *testing.T) version {
	t.Helper()
	v, source, archive := version{string(r), t.TempDir()}, t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	if output, err := exec.Command("git", "-C", "../../..", "archive", "-o", archive, string(r)).CombinedOutput(); err != nil {
		testenv.Unavailable(t, `git has no commit %s (%v: %s). To get it:
    git fetch --unshallow      in a shallow clone
    git fetch --tags origin    in another clone
    git clone                  if this folder is no clone`, r, err, bytes.TrimSpace(output))
	}
	run(t, "tar", "-x", "-f", archive, "-C", source)
	for _, program := range []string{echoPackage, notesPackage, densePackage, disksPackage} {
		must(t, os.RemoveAll(filepath.Join(source, program)))
		must(t, os.CopyFS(filepath.Join(source, program), os.DirFS(filepath.Join("../../..", program))))
	}
	packages := []string{commandPackage, densePackage}
	if r != firstRelease {
		packages = append(packages, cachePackage, echoPackage, notesPackage)
	}
	run(t, "go", append([]string{"-C", source, "build", "-trimpath", "-buildvcs=false", "-o", v.folder}, packages...)...)
	if isFull() && !r.isEarly() {
		v.buildBridge(t, source)
		run(t, "go", "-C", source, "build", "-trimpath", "-buildvcs=false", "-o", v.folder, disksPackage)
	}
	return v
}

// process is a running program. A test that fails shows its output.
type process struct {
	t       *testing.T
	name    string
	command *exec.Cmd
	log     string
	// running ends when the process has ended.
	running context.Context
}

// String names the process in the messages of the test.
func (p *process) String() string { return p.name }

// start starts a program as the node id.
func (v version) start(t *testing.T, id, program string, args ...string) *process {
	t.Helper()
	p := &process{t: t, name: id + " (" + v.name + ")", command: exec.Command(v.program(program), args...), log: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	p.command.Stdout, p.command.Stderr = log, log
	must(t, p.command.Start())
	running, end := context.WithCancel(context.Background())
	p.running = running
	go func() {
		defer end()
		_ = p.command.Wait() // checkExit reads the exit code
	}()
	t.Cleanup(func() {
		_ = p.command.Process.Kill() // it may have ended
		<-running.Done()
		if t.Failed() {
			t.Logf("output of %v:\n%s", p, readFile(t, p.log))
		}
	})
	return p
}

func (p *process) hasEnded() bool { return p.running.Err() != nil }

// hasLostPort reports whether the process has ended because another one has taken its port.
func (p *process) hasLostPort() bool {
	return bytes.Contains(readFile(p.t, p.log), []byte("address already in use"))
}

// terminate asks the process to end, like a service manager.
func (p *process) terminate() {
	p.t.Helper()
	must(p.t, p.command.Process.Signal(syscall.SIGTERM))
}

// checkExit waits for the end of the process, which must be a success.
func (p *process) checkExit() {
	p.t.Helper()
	testenv.Receive(p.t, "the end of "+p.name, p.running.Done())
	if code := p.command.ProcessState.ExitCode(); code != 0 {
		p.t.Fatalf("%v has ended with the exit code %d", p, code)
	}
}
