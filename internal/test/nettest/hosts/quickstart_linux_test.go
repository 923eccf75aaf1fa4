package hosts

import (
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The commands of the agent's quick start for one machine give the results that it describes, also in a partition and after a restart.
func TestAgentQuickStart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needCommand(t, "dig", "bind9-dnsutils")
	h := newLab(t, 1, lan4).hosts[0]
	h.addUser("ann", home, home, "run/hearsay")
	page, err := manual.Parse(quickStart, documented(t, quickStart, "(?s)## Try it on one machine(.*?)\n## "))
	if err != nil {
		t.Fatal(err)
	}
	blocks := page.BlocksIn("sh")
	startAgents := func() (all []*agent) {
		for command := range strings.Lines(blocks[0].Code) {
			all = append(all, h.start(asUser(command)...))
			awaitLine("agent started", all...)
		}
		// Both read their events from the default socket, so the first one must also stop first.
		t.Cleanup(all[0].kill)
		return all
	}
	awaitResults := func() {
		t.Helper()
		for query, want := range map[string]string{"dig": "8080 n2.", "hearsay members -service": "8080", "hearsay kv get": "enabled"} {
			command := documented(t, quickStart, "(?m)^("+query+" .*)")
			testenv.Eventually(t, command+" prints "+want, func() bool {
				output, _ := h.command(asUser(command)...).Output()
				return strings.Contains(string(output), want)
			})
		}
	}

	all := startAgents()
	for _, block := range blocks[1:] {
		for command := range strings.Lines(block.Code) {
			h.runAsUser(command)
		}
	}
	awaitResults()

	h.closePort(7947)
	all[0].await("a stale view", func() bool { return all[0].view.Freshness == hearsay.FreshnessStale })
	awaitResults()
	h.iptables("-F")
	all[0].await("a current view", func() bool { return all[0].view.Freshness == hearsay.FreshnessCurrent })

	endAll(syscall.SIGTERM, all...)
	startAgents()
	awaitResults()
}

// On the three hosts of the quick start, the value, the DNS answer and the lock are as the page prints them. They stay so
// without any one host, and after a restart of all.
func TestQuickStartOnThreeHosts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 3, lan4)
			needCommand(t, "dig", "bind9-dnsutils")
			r := recipeOfQuickStart(t, transport)
			r.install(l)
			start := func(h *host) *agent { return h.start(asUser(r.command(h))...) }
			all := []*agent{start(l.hosts[0]), start(l.hosts[1]), start(l.hosts[2])}
			awaitLine("agent started", all...)
			for command := range strings.Lines(documented(t, quickStart, "on the first host.*\n\n```sh\n([^`]*)```")) {
				l.hosts[0].runAsUser(command)
			}
			queries := queriesOfQuickStart(t, l.hosts[0])
			for _, h := range l.hosts {
				for command, want := range queries {
					if got := strings.TrimSpace(h.runAsUser(command)); got != want {
						t.Fatalf("%s: %s prints %q, want %q", h.name, command, got, want)
					}
				}
			}

			for i, failed := range l.hosts {
				endAll(syscall.SIGKILL, all[i])
				survivor, offered := l.hosts[(i+1)%len(all)], maps.Clone(queries)
				if i == 0 { // its service ends with it
					maps.DeleteFunc(offered, func(command, _ string) bool { return strings.HasPrefix(command, "dig") })
				}
				survivor.awaitPrinted(offered)
				all[i] = start(failed)
				awaitCurrent(t, all...)
				failed.runAsUser("hearsay wait -members 3 -ready -timeout " + testenv.Hung.String())
			}

			endAll(syscall.SIGTERM, all...)
			for _, h := range l.hosts {
				start(h)
			}
			l.hosts[1].awaitPrinted(queries)
		})
	}
}

// queriesOfQuickStart returns the commands that end the quick start, and what each must print.
func queriesOfQuickStart(t *testing.T, first *host) map[string]string {
	t.Helper()
	session := documented(t, quickStart, "```console\n\\$ ([^`]*)```")
	queries := make(map[string]string)
	for query := range strings.SplitSeq(strings.ReplaceAll(session, "10.0.0.1", fmt.Sprint(first.addresses[0])), "$ ") {
		command, output, _ := strings.Cut(query, "\n")
		queries[command] = strings.TrimSpace(output)
	}
	for _, command := range []string{"hearsay kv get", "dig", "hearsay lock"} {
		if !strings.Contains("$ "+session, "$ "+command) {
			t.Fatalf("%s does not end with %s", quickStart, command)
		}
	}
	return queries
}

// awaitPrinted repeats each command of the user until it succeeds with exactly its output.
func (h *host) awaitPrinted(outputs map[string]string) {
	h.lab.t.Helper()
	for command, want := range outputs {
		testenv.Eventually(h.lab.t, want+" from "+command+" on "+h.name, func() bool {
			got, err := h.command(asUser(command)...).Output()
			return err == nil && strings.TrimSpace(string(got)) == want
		})
	}
}
