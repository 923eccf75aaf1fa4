package pagetest

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/checks"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// window is a size of the browser, in pixels.
type window struct{ width, height int }

var (
	phone  = window{390, 844}
	tablet = window{820, 1180}
	laptop = window{1366, 768}
)

// Conditions on the layout.
const (
	fitsWindow = `[...document.querySelectorAll("html, #list")].every(e => e.scrollWidth <= e.clientWidth + 1)`
	// hasSeparateParts is false if two parts of the page cover each other.
	hasSeparateParts = `(() => {
		const boxes = [...document.querySelectorAll("header, #problems, #changes, #views, #rings, #list, #figures, #quorum, footer")]
			.filter(e => e.checkVisibility()).map(e => e.getBoundingClientRect());
		const overlap = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1;
		return boxes.every(a => boxes.every(b => a === b || !overlap(a, b)));
	})()`
	hasReadableRing = `[...document.querySelectorAll(".label, .zone-name, .summary")]
		.every(text => parseFloat(getComputedStyle(text).fontSize) * text.ownerSVGElement.getScreenCTM().a >= 10.9)`
	showsDetails = `(box => box.height > 50 && box.top >= 0 && box.bottom <= innerHeight)(document.querySelector("#member").getBoundingClientRect())`
	hasNoDetails = `document.querySelector("#member h3") === null`
)

func (b *browser) requireSoundLayout(where string) {
	b.t.Helper()
	b.require(where+" fits the window", fitsWindow)
	b.require("no two parts overlap in "+where, hasSeparateParts)
}

func TestPageFitsEveryWindow(t *testing.T) {
	testenv.Long(t)
	nodes := startNamed(t, 3, "web-%d")
	page := open(t, serve(t, pageOf(nodes[0])), phone.width, phone.height, false)
	page.await(`document.querySelectorAll(".node.up").length === 3`)
	for i := range 8 {
		name := fmt.Sprint("s", i)
		check(t, nodes[1].UpdateServices(map[string]string{name: "[2001:db8:1234:5678:9abc:def0:1234:5678]:8080"}))
		check(t, nodes[1].SetServiceHealth(name, hearsay.HealthDegraded))
	}
	page.await(`document.querySelectorAll("#changes li").length >= 8`)

	for _, w := range []window{phone, tablet, {1280, 800}} {
		page.resize(w.width, w.height)
		page.show("cluster")
		page.resize(w.width, w.height) // the ring was hidden
		page.settle()
		page.requireSoundLayout(fmt.Sprint("the ring at ", w.width))
		page.require(fmt.Sprint("the ring can be read at ", w.width), hasReadableRing)
		if misplaced := page.evaluate(misplacedTexts); misplaced != "" {
			t.Errorf("at %d, these texts cannot be read: %v", w.width, misplaced)
		}
		page.click("[data-id=web-2] .hit")
		page.require(fmt.Sprint("the details of the ring are in view at ", w.width), showsDetails)
		for _, view := range []string{"members", "services"} {
			where := fmt.Sprint("the ", view, " at ", w.width)
			page.show(view)
			page.click("#rows [title=web-2]")
			page.awaitText("#details", "s7")
			page.screenshot(fmt.Sprint("details-", view, "-", w.width))
			page.require("the details are in view beside "+where, showsDetails)
			page.requireSoundLayout(where)
			page.require("no address is cut in "+where, `[...document.querySelectorAll("#rows .soft")].every(e => e.scrollWidth <= e.clientWidth)`)
		}
	}
}

func TestLongNamesLeaveRoomForTheRingOnAPhone(t *testing.T) {
	testenv.Long(t)
	nodes := startNamed(t, 4, "checkout-service-production-%d-7d9f8b6c5")
	page := open(t, serve(t, pageOf(nodes[0])), phone.width, phone.height, false)
	page.await(`document.querySelectorAll(".node.up").length === 4`)
	page.settle()
	page.click(".node .hit")
	page.screenshot("long-names-390")
	page.require("the ring can be read", hasReadableRing)
	page.require("the circle has most of the width", `document.querySelector(".ring").getScreenCTM().a * 620 > innerWidth * 0.6`)
	page.require("the selected name is whole", `(box => box.width > 50 && box.left >= 0 && box.right <= innerWidth)(
		document.querySelector(".selected .label").getBoundingClientRect())`)
}

func TestDetailsOpenAndCloseByKeyboardAndMouse(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 2)
	page := open(t, serve(t, pageOf(nodes[0])), laptop.width, laptop.height, false)
	page.awaitText("#tabs", "Members ?2")
	page.tabTo("[href='#members']")
	page.press("Enter")
	page.awaitText("#rows", "n2")
	page.tabTo("#rows [title=n2]")
	for way, keys := range map[string][]string{"Escape": {"Escape"}, "the button": {"Tab", "Enter"}} {
		page.press("Enter")
		page.require("the details have the focus", `document.activeElement.id === "member" && `+showsDetails)
		for _, key := range keys {
			page.press(key)
		}
		page.require(way+" closes the details", hasNoDetails)
		page.require(way+" returns the focus", `document.activeElement.title === "n2"`)
	}
	page.click("#rows [title=n2]")
	check(t, nodes[1].Leave(t.Context()))
	page.awaitText("#rows", "n2 left")
	page.awaitText("#member h3", "^n2 left$")
	page.click("#rows [title=n2]")
	page.require("a second click closes the details", hasNoDetails)
}

func TestFocusOutlastsChangesOfTheCards(t *testing.T) {
	testenv.Long(t)
	node := startNodes(t, 1)[0]
	report := func(kinds ...string) {
		var findings []hearsay.Finding
		for _, kind := range kinds {
			findings = append(findings, hearsay.Finding{Kind: kind, Problem: "the " + kind + " is broken", Remedy: "mend it"})
		}
		node.Report("shop", hearsay.Report{Findings: findings})
	}
	report("till")
	page := open(t, serve(t, pageOf(node)), laptop.width, laptop.height, false)
	page.awaitText("#findings", "till")
	page.tabTo("#findings summary")
	report("door", "till")
	page.awaitText("#findings", "door")
	page.require("the card keeps the focus", `document.activeElement.matches("summary") && /till/.test(document.activeElement.textContent)`)
	report()
	page.awaitText("#findings", "^$")
	page.require("the focus stays near", `document.activeElement.id === "problems"`)
}

func TestSearchFindsZonesAndOutlastsAReload(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 2)
	for _, node := range nodes {
		check(t, node.UpdateServices(map[string]string{"redis": "6379", "http": "80"}))
	}
	page := open(t, serve(t, pageOf(nodes[0])), laptop.width, laptop.height, false)
	page.awaitText("#tabs", "Services ?4")
	page.search("redis east")
	page.show("services")
	const onlyRow = "^redis n1 127.0.0.1:6379 no health reported$"
	page.awaitText("#rows", onlyRow)
	page.reload()
	page.awaitText("#rows", onlyRow)
}

func TestCardHasTheWholeOutputOfACheck(t *testing.T) {
	testenv.Long(t)
	output := strings.Repeat("the cache is slow; ", 15) + `no value for the key "price"`
	service := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, output, http.StatusInternalServerError) }))
	node := startNodes(t, 1)[0]
	var failing checks.Check
	failing.Name, failing.HTTP, failing.Interval, failing.Timeout, failing.Failures = "cache", service, time.Second, testenv.Hung, 1
	monitor := checks.Start(checks.Config{Node: node, Checks: []checks.Check{failing}, Dial: new(net.Dialer).DialContext})
	t.Cleanup(monitor.Close)

	page := open(t, serve(t, pageOf(node)), laptop.width, laptop.height, false)
	page.awaitText("#findings", `no value for the key "price"`)
}
