package main

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

const printedNotice = "(earlier messages may have been missed)\n"

// topicsBlock returns the block of the page about topics that begins with a text.
func topicsBlock(t *testing.T, start string) string {
	t.Helper()
	_, rest, ok := strings.Cut(strings.ReplaceAll(manual.ReadFile(t, "docs/agent/handlers.md"), "\r", ""), "\n"+start)
	if !ok {
		t.Fatalf("the page lacks %q", start)
	}
	block, _, _ := strings.Cut(rest, "```")
	return start + block
}

// topicsCommands returns the arguments of the two commands in a block.
func topicsCommands(t *testing.T, start string) (first, second []string) {
	t.Helper()
	lines := strings.Split(topicsBlock(t, start), "\n")
	return strings.Fields(lines[0])[1:], strings.Fields(lines[1])[1:]
}

func requirePrinted(t *testing.T, r *running, want string) {
	t.Helper()
	time.Sleep(time.Second)
	if got := r.printed.String(); got != want {
		t.Errorf("the command has printed\n%swant\n%s", got, want)
	}
}

func TestTopicCommands(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		n1 := h.startAgent(t, "n1")
		n2 := h.startAgent(t, "n2", "-join", n1.bound)
		subscribe, publish := topicsCommands(t, "hearsay subscribe deploy")
		reader := h.begin(t, append(subscribe, "-admin", n2.address)...)
		time.Sleep(2 * defaultTimeout)
		h.mustRun(t, append(publish, "-admin", n1.address)...)
		shown := topicsBlock(t, printedNotice)
		requirePrinted(t, reader, shown)

		script := h.begin(t, "subscribe", "deploy", "-json", "-admin", n2.address)
		for _, payload := range []string{"\x1b[2J\u009b\n", "\xff\x00"} {
			h.stdin = strings.NewReader(payload)
			h.mustRun(t, "publish", "deploy", "-", "-wait", "-admin", n1.address)
		}
		requirePrinted(t, reader, shown+`n1: "\x1b[2J\u009b\n"`+"\n"+`n1: "\xff\x00"`+"\n")
		requirePrinted(t, script, `{"missed":true}
{"sender":"n1","text":"\u001b[2J\u009b\n"}
{"sender":"n1","base64":"/wA="}
`)
		script.signal(syscall.SIGTERM)
		script.requireEnd(t, exitDone)

		n2.kill(t)
		h.requireFailure(t, exitNotConverged, "n2", "publish", "deploy", "-wait", "-admin", n1.address)
		reader.requireEnd(t, exitFailure)
		requireAll(t, reader.printed.String(), printedNotice+"hearsay subscribe: the subscription has ended")

		h.requireFailure(t, exitUsage, "payload is empty", "publish", "deploy", "-", "-admin", n1.address)
		h.requireFailure(t, exitUsage, "UTF-8", "publish", "\xff", "-admin", n1.address)
		h.requireFailure(t, exitFailure, "invalid name", "subscribe", strings.Repeat("x", 91), "-admin", n1.address)
	})
}

func TestAgentThatIsAnnouncedAtItsStartIsMissed(t *testing.T) {
	setting := strings.NewReplacer(":\n  ", ".", ": ", "=", "\n", "").Replace(topicsBlock(t, "agent:\n  publisher"))
	inBubble(t, func(t *testing.T, h host) {
		n1 := h.startAgent(t, "n1")
		h.startAgent(t, "n2", "-join", n1.bound) // so that n1 is never isolated
		h.startAgent(t, "n3", "-join", n1.bound)
		quiet := h.startAgent(t, "quiet", "-join", n1.bound)
		announced := h.startAgent(t, "announced", "-join", n1.bound, "-set", setting)
		time.Sleep(10 * time.Second)
		reader := h.begin(t, "subscribe", "deploy", "-admin", n1.address)
		time.Sleep(10 * time.Second)
		quiet.kill(t)
		time.Sleep(30 * time.Second)
		requirePrinted(t, reader, printedNotice)
		announced.kill(t)
		time.Sleep(30 * time.Second)
		requireAll(t, reader.printed.String(), printedNotice+printedNotice)

		observer := h.begin(t, agentArgs(t, "o", anyPort, []string{"-set", setting, "-set", "observer=true", "-join", n1.bound})...)
		observer.requireEnd(t, daemon.ExitConfig)
	})
}

func TestPublishFailsOnAnAgentThatHasNotJoined(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		alone := h.begin(t, agentArgs(t, "a", "tcp://127.0.0.1:8001", []string{"-join", "127.0.0.1:1"})...)
		alone.await(t, "agent started")
		code, _, stderr := h.invoke(t, "publish", "deploy", "v1", "-timeout", "500ms", "-admin", "tcp://127.0.0.1:8001")
		if code != exitNotConverged || !strings.Contains(stderr, "without a notice") {
			t.Errorf("exit code %d, %s", code, stderr)
		}
	})
}

func TestAgentRefusesMessageHandlerThatCannotRun(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for want, args := range map[string][]string{
			"does not exist":     {"t=./missing"},
			"lacks a topic":      {"./handler"},
			"control characters": {"a\tb=sh"},
			"plaintext":          {"t=sh", "-listen", "0.0.0.0:7946"},
			"observer":           {"t=sh", "-set", "observer=true", "-join", "127.0.0.1:7946"},
		} {
			r := h.begin(t, agentArgs(t, "a", anyPort, append([]string{"-on-message"}, args...))...)
			r.requireEnd(t, daemon.ExitConfig)
			requireAll(t, r.errs.String(), want)
		}
	})
}
