package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// recipeOfPair returns the commands of the manual for two hosts, and the programs by their names.
func recipeOfPair(t *testing.T) (recipe, map[string]string) {
	t.Helper()
	blockAfter := func(text string) string {
		return documented(t, "docs/operate/production.md", text+"(?s:.*?)```sh\n(?s:(.*?))\n```")
	}
	r := recipeOfQuickStart(t, "udp")
	r.startFirst = strings.ReplaceAll(blockAfter("the same command on both hosts"), "HOST", "n")
	r.startOther = r.startFirst
	return r, map[string]string{
		"failover": blockAfter("as `failover`"), "alert": blockAfter("as `alert`"),
		"activate": "#!/bin/sh\necho active >role", "deactivate": "#!/bin/sh\necho standby >role", "page": "#!/bin/sh\necho $1 >>pages",
	}
}

func TestPairFailsOverAsTheManualSays(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	l := newLab(t, 2, lan4)
	needCommand(t, "dig", "bind9-dnsutils")
	r, programs := recipeOfPair(t)
	r.install(l)
	start := func(h *host) *agent {
		for name, text := range programs {
			h.giveUser(name, text, 0o700)
		}
		h.giveUser("role", "", 0o600)
		return h.start(asUser(r.command(h))...)
	}
	n1, n2 := l.hosts[0], l.hosts[1]
	first, second := start(n1), start(n2)
	awaitPair := func() {
		t.Helper()
		awaitCurrent(t, first, second)
		n1.awaitWords("role", "active")
		n2.awaitWords("role", "standby")
	}
	awaitSurvivor := func() {
		t.Helper()
		n2.awaitWords("role", "active")
		n2.awaitOutput("dig -p 8600 @127.0.0.1 http.service.hearsay.internal", "ANSWER: 1,")
		n2.runAsUser("hearsay wait")
	}
	awaitPair()

	l.split(n1) // with the kill, a power cut
	endAll(syscall.SIGKILL, first)
	awaitSurvivor()
	endAll(syscall.SIGKILL, second)
	second = start(n2)
	awaitSurvivor()
	l.heal()
	first = start(n1)
	awaitPair()
	n2.awaitWords("pages", "n1")

	l.split(n1)
	awaitSurvivor()
	n1.awaitWords("role", "active")
	l.heal()
	awaitPair()

	endAll(syscall.SIGTERM, first)
	awaitSurvivor()
	n1.awaitWords("pages", "n2")
	n2.awaitWords("pages", "n1 n1")
}

// awaitWords waits until a file of the user has exactly some words.
func (h *host) awaitWords(name, want string) {
	h.lab.t.Helper()
	testenv.Eventually(h.lab.t, want+" in the file "+name+" of "+h.name, func() bool {
		content, _ := os.ReadFile(filepath.Join(h.dir, home, name))
		return strings.Join(strings.Fields(string(content)), " ") == want
	})
}

func TestAgentsStartOneByOneAfterACleanStop(t *testing.T) {
	testenv.Long(t)
	onEachRecipe(t, func(t *testing.T, r recipe) {
		l := newLab(t, 3, lan4)
		r.install(l)
		all := make([]*agent, len(l.hosts))
		startInTurn := func() {
			for i, h := range l.hosts {
				all[i] = h.start(asUser(r.command(h))...)
				awaitCurrent(t, all[:i+1]...)
				h.runAsUser("hearsay wait")
			}
		}
		startInTurn()
		for _, a := range all {
			endAll(syscall.SIGTERM, a)
		}
		startInTurn()
		endAll(syscall.SIGTERM, all...)
		startInTurn()
	})
}
