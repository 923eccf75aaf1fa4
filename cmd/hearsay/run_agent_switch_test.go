package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestPrintedSwitchOfAnAgentWithoutAFile(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/networks.md")
	tls := regexp.MustCompile(`(?m)^export (.*)`).FindSubmatch(page)
	commands := regexp.MustCompile(`(?m)^hearsay ((?:cert|agent) [^#\n]*)`).FindAllSubmatch(page, -1)
	if tls == nil || len(commands) != 5 {
		t.Fatalf("the page has the commands %q and %q: %v", tls, commands, err)
	}
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		for pair := range strings.FieldsSeq(string(tls[1])) {
			name, value, _ := strings.Cut(pair, "=")
			t.Setenv(name, value)
		}
		h.mustRun(t, "keygen", "-file", "keys")
		for _, command := range commands {
			args := strings.Fields(string(command[1]))
			if args[0] == "agent" {
				args = append(args, "-id", "n1", "-admin", anyPort, "-check", "-strict")
			}
			if code, _, errs := h.invoke(t, args...); code != exitDone {
				t.Errorf("%s: exit code %d, %s", command[0], code, errs)
			}
		}
	})
}
