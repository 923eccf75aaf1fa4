//go:build unix

package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// checkedHost is the working directory of an agent that runs beside some checks. They only try to bind 192.0.2.1, and send it nothing.
type checkedHost struct {
	t *testing.T
	// fill replaces TAKEN with a port of another program.
	fill *strings.Replacer
}

func newCheckedHost(t *testing.T) checkedHost {
	t.Chdir(t.TempDir())
	t.Setenv(adminVariable, socketIn(t, "a"))
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = taken.Close() })
	h := checkedHost{t, strings.NewReplacer("TAKEN", taken.Addr().String())}
	h.write("script", "#!/usr/bin/env absent-interpreter\n")
	h.write("text", strings.Repeat("some text\n", 50))
	h.link("missing", "link")
	return h
}

func (h checkedHost) write(name, content string) {
	h.t.Helper()
	if err := os.WriteFile(name, []byte(h.fill.Replace(content)), 0o700); err != nil {
		h.t.Fatal(err)
	}
}

func (h checkedHost) link(target, name string) {
	h.t.Helper()
	if err := os.Symlink(target, name); err != nil {
		h.t.Fatal(err)
	}
}

// start runs an agent until the test ends.
func (h checkedHost) start(flags string) {
	h.t.Helper()
	var agent sync.WaitGroup
	agent.Go(func() {
		if code, _, log := thisHost().invoke(h.t, strings.Fields("agent "+flags)...); code != exitDone {
			h.t.Errorf("the agent has ended with code %d:\n%s", code, log)
		}
	})
	h.t.Cleanup(agent.Wait)
	testenv.Eventually(h.t, "the agent answers", func() bool {
		code, _, _ := thisHost().invoke(h.t, "status")
		return code == exitDone
	})
}

// check runs -check -strict, which must end with an exit code and log a text.
func (h checkedHost) check(flags string, want int, text string) {
	h.t.Helper()
	code, _, log := thisHost().invoke(h.t, strings.Fields(h.fill.Replace("agent -check -strict "+flags))...)
	if code != want || !strings.Contains(log, text) {
		h.t.Errorf("%s: exit code %d, want %d and %q in:\n%s", flags, code, want, text, log)
	}
}

func TestCheckBesideItsAgentRefusesChangesThatCannotStart(t *testing.T) {
	testenv.Kernel(t)
	h := newCheckedHost(t)
	const usual = "-id n1 -insecure "
	t.Setenv("HEARSAY_UDP_LISTEN", "127.0.0.1:0")
	h.start(usual)
	h.check(usual, exitDone, "")
	h.check(usual+"-metrics 127.0.0.1:0 -kv -data-dir new", exitDone, "")
	for change, text := range map[string]string{
		"-listen 192.0.2.1:7946":                 "192.0.2.1",
		"-metrics 192.0.2.1:9746":                "-metrics",
		"-metrics TAKEN":                         "-metrics",
		"-web TAKEN":                             "-web",
		"-dns TAKEN":                             "-dns",
		"-read-only tcp://TAKEN":                 "-read-only",
		"-data-dir link/data":                    "is a link to missing",
		"-kv -kv-file text":                      "text",
		"-on-event ./script":                     "absent-interpreter",
		"-on-message t=./script":                 "absent-interpreter",
		"-kv -kv-file new.db -on-key k=./script": "absent-interpreter",
		"-handle a=./script":                     "absent-interpreter",
		"-health-check a=./script":               "absent-interpreter",

		"-expect 1 -set agent.quorum.dir=link/vote": "is a link to missing",
	} {
		flags := usual + change
		h.check(flags, daemon.ExitConfig, text)
		h.check(strings.Replace(flags, "n1", "n2", 1), exitDone, "")
	}
}

func TestCheckKnowsItsAgentByTheConfiguration(t *testing.T) {
	testenv.Kernel(t)
	h := newCheckedHost(t)
	const file = "{node_id: %s, udp: {listen: '127.0.0.1:0'}, agent: {metrics: '%s'}}"
	h.write("node.yaml", fmt.Sprintf(file, "n1", "127.0.0.1:0"))
	h.start("-config node.yaml")
	for _, name := range []string{"node.yaml", "copy.yaml"} {
		h.write(name, fmt.Sprintf(file, "n1", "TAKEN"))
	}
	h.link("node.yaml", "link.yaml")
	const refused, warned = "address already in use", "192.0.2.1"
	h.check("-config node.yaml", daemon.ExitConfig, refused)
	h.check("-config link.yaml -id n1", daemon.ExitConfig, refused)
	for _, other := range []string{
		"-config copy.yaml", "-config node.yaml -id n2", "-config node.yaml -set cluster=other", "-id n1 -listen 127.0.0.1:0",
	} {
		h.check(other+" -metrics 192.0.2.1:9746", exitDone, warned)
	}
	h.write("node.yaml", fmt.Sprintf(file, "renamed", "TAKEN"))
	h.check("-config node.yaml", daemon.ExitConfig, refused)
	t.Setenv("HEARSAY_NODE_ID", "n2")
	h.check("-config node.yaml -metrics 192.0.2.1:9746", exitDone, warned)
}

func TestCheckForThisHostTakesNoOtherProgramForTheAgent(t *testing.T) {
	testenv.Kernel(t)
	h := newCheckedHost(t)
	const file = "{node_id: n1, udp: {listen: '127.0.0.1:0'}, agent: {metrics: '%s'}}"
	h.write("node.yaml", fmt.Sprintf(file, "127.0.0.1:0"))
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	h.check("-this-host -config node.yaml -admin tcp://"+other.Listener.Addr().String(), daemon.ExitConfig, "in use")

	h.start("-config node.yaml")
	h.write("copy.yaml", fmt.Sprintf(file, "TAKEN"))
	h.check("-this-host -config copy.yaml", daemon.ExitConfig, "in use")
	h.check("-config copy.yaml", exitDone, "")
}

// A service can have another PATH than its user has in a shell.
func TestCheckOnlyWarnsAboutSettingsThatItsAgentRunsWith(t *testing.T) {
	testenv.Long(t)
	h := newCheckedHost(t)
	const file = "{node_id: n1, zone: %s, udp: {listen: '127.0.0.1:0'}, agent: {on_message: [%s]}}"
	interpreter := filepath.Join(t.TempDir(), "absent-interpreter")
	t.Setenv("PATH", filepath.Dir(interpreter))
	h.write(interpreter, "")
	h.write("node.yaml", fmt.Sprintf(file, "a", "first=./script"))
	h.start("-config node.yaml")
	checkWithoutInterpreter := func(flags string, want int) {
		t.Helper()
		if err := os.Remove(interpreter); err != nil {
			t.Fatal(err)
		}
		h.check("-config node.yaml "+flags, want, "absent-interpreter")
		h.write(interpreter, "")
	}

	h.write("node.yaml", fmt.Sprintf(file, "b", "first=./script"))
	checkWithoutInterpreter("", exitDone)
	checkWithoutInterpreter("-this-host", daemon.ExitConfig)
	h.write("node.yaml", fmt.Sprintf(file, "b", "second=./script"))
	checkWithoutInterpreter("", daemon.ExitConfig)
	thisHost().mustRun(t, "reload", "-timeout", hung)
	checkWithoutInterpreter("", exitDone)
}
