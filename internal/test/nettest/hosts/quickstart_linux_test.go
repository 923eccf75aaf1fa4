package hosts

import (
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The commands of the agent's quick start give the results that it describes, also in a partition and after a restart.
func TestAgentQuickStart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	needCommand(t, "dig", "bind9-dnsutils")
	h := newLab(t, 1, lan4).hosts[0]
	h.addUser("ann", home, home, "run/hearsay")
	// The rest of the page is for several hosts: see recipeOfQuickStart.
	text, _, _ := strings.Cut(manual.ReadFile(t, "docs/start/agent.md"), "## Run on several hosts")
	page, err := manual.Parse("docs/start/agent.md", text)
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
			command := documented(t, "docs/start/agent.md", "(?m)^("+query+" .*)")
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
