package pagetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestPageOfDev kills all nodes of "hearsay dev" with the buttons of its page, and starts them again.
func TestPageOfDev(t *testing.T) {
	testenv.Long(t)
	folder := t.TempDir()
	program := filepath.Join(folder, "hearsay")
	check(t, process.Build(".", program, "github.com/hearsay-gossip/hearsay/cmd/hearsay"))
	command := exec.Command(program, "dev", "-nodes", "3", "-transport", "memory", "-web", "127.0.0.1:0", "-admin", "tcp://127.0.0.1:0")
	command.Env = append(os.Environ(), "TMPDIR="+folder)
	page := open(t, process.StartIn(t, "hearsay dev", command).Await(t, `http://\S+`), laptop.width, laptop.height, false)
	page.awaitText("#tabs", "Maps ?1 Jobs ?1")
	page.awaitText("#quorum", "ready, 3 of 3 voters")
	page.awaitText("#verdict", "Nothing is wrong")
	page.settle()
	page.screenshot("dev")

	page.click("[data-id=n1] .hit")
	page.tabTo(".process")
	page.press("Enter")
	page.awaitText("#member .process", "Start it again")
	page.require("the button keeps the focus", `document.activeElement.matches(".process")`)
	page.evaluate(`globalThis.actions = 0, globalThis.fetch = (send => (path, options) => (actions += path === "act", send(path, options)))(fetch)`)
	page.clickAs(2, "#member .process")
	page.require("a double click is one action", `actions === 0`)
	page.awaitText("#cluster", "as n2 sees it")
	page.awaitText("#findings", "n1")

	press := func(id, button string) {
		t.Helper()
		page.press("Escape")
		page.click("[data-id=" + id + "] .hit")
		page.awaitText("#member .process", button)
		page.tabTo(".process")
		page.press("Enter")
	}
	press("n2", "Kill")
	press("n3", "Kill")
	page.awaitText("#verdict", "No connection")
	page.await(`/^0 members. no node is running$/.test(document.querySelector(".ring").ariaLabel)`)
	page.settle()
	page.screenshot("dev-all-killed")
	for _, id := range []string{"n1", "n2", "n3"} {
		press(id, "Start")
		page.awaitText("#member .process", "Kill")
	}
	page.awaitText("#banner", "^Nothing is wrong 3 of 3")
}
