//go:build unix

package compat

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// version is a folder with the programs of a release, or of today.
type version struct{ name, folder string }

func (v version) program(name string) string { return filepath.Join(v.folder, name) }

// The programs of a version, relative to the root of the module.
const (
	commandPackage = "./cmd/hearsay"
	echoPackage    = "./internal/test/compat/testdata/echo"
	notesPackage   = "./internal/test/compat/testdata/notes"
	mapPackage     = "./internal/test/compat/testdata/map"
	servicePackage = "./internal/test/compat/testdata/service"
)

// build builds the programs that the scenarios need, from the module in the folder source. A program that an upgrade step changes has
// files for the build tag "previous".
func build(t *testing.T, name, source string, tags ...string) version {
	t.Helper()
	v := version{name, t.TempDir()}
	must(t, process.Build(source, v.folder, commandPackage, mapPackage, servicePackage))
	if isFull() {
		must(t, process.Build(source, v.folder, "-tags="+strings.Join(tags, ","), echoPackage, notesPackage))
		v.buildBridge(t, source)
	}
	return v
}

// buildPrevious builds today's test programs with the library and the generator of the previous release, and its own command.
func buildPrevious(t *testing.T) version {
	t.Helper()
	source := previous.checkOut(t)
	for _, program := range []string{echoPackage, notesPackage, mapPackage, servicePackage} {
		must(t, os.RemoveAll(filepath.Join(source, program)))
		must(t, os.CopyFS(filepath.Join(source, program), os.DirFS(filepath.Join("../../..", program))))
	}
	must(t, os.RemoveAll(filepath.Join(source, servicePackage, "gen")))
	run(t, "go", "-C", source, "run", "./cmd/hearsay-gen", "-schema", servicePackage+"/schema", "-out", servicePackage+"/gen", "-tests=false")
	return build(t, string(previous), source, "previous")
}

// checkOut returns a folder with the source of a release, from the history of git.
func (r release) checkOut(t *testing.T) string {
	t.Helper()
	source, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	if output, err := exec.Command("git", "-C", "../../..", "archive", "-o", archive, string(r)).CombinedOutput(); err != nil {
		testenv.Unavailable(t, `git has no commit %s (%v: %s). To get it:
    git fetch --unshallow      in a shallow clone
    git fetch --tags origin    in another clone
    git clone                  if this folder is no clone`, r, err, bytes.TrimSpace(output))
	}
	run(t, "tar", "-x", "-f", archive, "-C", source)
	return source
}

// child is a running program. A test that fails shows its output.
type child struct {
	*process.Process
	t    *testing.T
	name string
	// running ends when the process has ended.
	running context.Context
}

// String names the process in the messages of the test.
func (p *child) String() string { return p.name }

// start starts a program as the node id.
func (v version) start(t *testing.T, id, program string, args ...string) *child {
	t.Helper()
	return v.startCommand(t, id, append([]string{v.program(program)}, args...))
}

// startCommand starts a command line as the node id.
func (v version) startCommand(t *testing.T, id string, line []string) *child {
	t.Helper()
	name := id + " (" + v.name + ")"
	p := process.StartIn(t, name, exec.Command(line[0], line[1:]...))
	running, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		_ = p.Wait() // checkExit reads the result
	}()
	return &child{Process: p, t: t, name: name, running: running}
}

// hasLostPort reports whether the process has ended because another one has taken its port.
func (p *child) hasLostPort() bool {
	return strings.Contains(p.Log(), "address already in use")
}

// terminate asks the process to end, like a service manager.
func (p *child) terminate() {
	p.t.Helper()
	p.Send(p.t, syscall.SIGTERM)
}

// checkExit waits for the end of the process, which must be a success.
func (p *child) checkExit() {
	p.t.Helper()
	if err := p.AwaitEnd(p.t); err != nil {
		p.t.Fatalf("%v has ended with %v", p, err)
	}
}
