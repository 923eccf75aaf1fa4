package pagetest

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var simulator = flag.String("simulator", "", "the `folder` that make sim-page writes")

// maxSeed is the greatest seed that the page accepts.
const maxSeed = 1 << 31

// openSimulator opens the simulator with a seed, and the rest of an address fragment.
func openSimulator(t *testing.T, seed uint64, fragment string, isDark bool) *browser {
	if *simulator == "" {
		testenv.Unavailable(t, "the flag -simulator is missing: run .ci/step page-test")
	}
	handler, err := livepage.Simulator(*simulator)
	check(t, err)
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	fragment = fmt.Sprint("seed=", testenv.Seed(seed)%maxSeed, fragment)
	t.Log("the address ends with #" + fragment)
	page := open(t, server.URL+"/#"+fragment, 1280, 800, isDark)
	page.await(`globalThis.simulator`)
	page.evaluate(`simulator.speed = 8`)
	return page
}

// TestKillByClick kills a node by a click, and starts it by another one.
func TestKillByClick(t *testing.T) {
	testenv.Long(t)
	page := openSimulator(t, 3, "", false)
	page.await(`document.querySelectorAll(".node.up").length === 12`)
	page.click("[data-id=n07] .hit")
	page.await(`document.querySelector("[data-id=n07].suspect.hollow") && document.querySelector(".accusation")`)
	page.await(`document.querySelector("[data-id=n07].dead")`)
	page.click("[data-id=n07] .hit")
	page.await(`document.querySelectorAll(".node.up:not(.hollow)").length === 12`)
}

// TestSplitShowsTwoColours splits the cluster and heals it.
func TestSplitShowsTwoColours(t *testing.T) {
	testenv.Long(t)
	page := openSimulator(t, 5, "&nodes=16", true)
	page.await(`document.querySelectorAll(".node.up").length === 16`)
	page.evaluate(`simulator.act("split")`)
	page.await(`document.querySelectorAll(".node.up.group-0").length === 8 && document.querySelectorAll(".node.up.group-1").length === 8`)
	page.evaluate(`simulator.run(false)`)
	page.settle()
	page.screenshot("simulator-split")
	page.evaluate(`simulator.act("heal"), simulator.run(true)`)
	page.await(`document.querySelectorAll(".node.up.group-0").length === 16`)
}

// TestAddressRepeatsRun opens an address with actions, and compares two rules.
func TestAddressRepeatsRun(t *testing.T) {
	testenv.Long(t)
	page := openSimulator(t, 7, "&nodes=20&compare=partners&actions=3000-loss 15,4000-kill n04", false)
	page.await(`simulator.now > 30000 && document.querySelectorAll(".node.dead[data-id=n04]").length === 2`)
}
