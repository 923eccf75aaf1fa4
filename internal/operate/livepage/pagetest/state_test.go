package pagetest

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

// serveTypedState serves the page for a node with a map of flags, a counter and a dropped field.
func serveTypedState(t *testing.T) (url string, flags *clusterstate.Map[string, bool]) {
	node := startNodes(t, 1)[0]
	store, err := clusterstate.Open(node, clusterstate.Config{})
	check(t, err)
	check(t, store.WaitLoaded(t.Context()))
	b := clusterstate.Bind(store, testproto.ControlName).Describe(testproto.Control(t,
		"map<string, bool> flags = 1; int64 signups = 3 [(hearsay.v1.field).merge = MERGE_SUM];"))
	check(t, clusterstate.NewValue(b, clusterstate.Field[bool]{Number: 4}).Set(true))

	api := httptest.NewServer(admin.Handler(node, admin.Config{ClusterState: store}))
	t.Cleanup(api.Close)
	client, err := admin.NewClient("tcp://" + api.Listener.Addr().String())
	check(t, err)
	fields := typedstate.ClientOf(client)
	state := livepage.StatePage{Reader: fields, Editor: fields}
	server := httptest.NewUnstartedServer(nil)
	link := livepage.NewLink(server.Listener.Addr())
	server.Config.Handler = link.Guard(state.Beside(pageOf(node)))
	server.Start()
	t.Cleanup(server.Close) // after the browser
	return link.URL() + "state/", clusterstate.NewMap[string](b, clusterstate.Field[bool]{Number: 1})
}

func TestPageEditsTypedState(t *testing.T) {
	testenv.Long(t)
	url, flags := serveTypedState(t)
	for i, name := range []string{"checkout", "dark-mode", "new-search", "recommendations"} {
		check(t, flags.Set(name, i != 1))
	}
	page := open(t, url, 1280, 460, false)
	awaitText := func(selector, text string) {
		page.await(fmt.Sprintf(`document.querySelector(%q)?.textContent === %q && !document.querySelector("#submit").disabled`, selector, text))
	}
	submit := func(text string) {
		page.evaluate(fmt.Sprintf(`document.querySelector("#text").value = %q`, text))
		page.click("#submit")
	}
	awaitText("#keys th", "checkout")
	page.screenshot("live-page-state")
	page.evaluate(`window.confirm = () => true; 0`)

	const odd = "<b>\u202e\n"
	check(t, flags.Set(odd, false))
	awaitText("#keys th", `"<b>\u202e\n"`)
	page.click("#keys button")
	submit("true")
	awaitText("#keys code", "true")
	if isOn, _ := flags.Get(odd); !isOn {
		t.Error("the page has written another key")
	}
	page.click("#keys button:last-child")
	awaitText("#keys th", "checkout")

	for i := range 60 {
		check(t, flags.Set(fmt.Sprintf("a%02d", i), true))
	}
	awaitText("#keys tr:last-child th", "a49")
	page.awaitText("#fields li", `flags ?64$`)
	page.click("#next")
	awaitText("#keys th", "a50")

	page.click("#fields li:nth-child(2) button")
	submit("9007199254740993")
	awaitText("#keys code", "9007199254740993")

	page.click("#fields li:nth-child(3) button")
	page.click("#clear")
	page.await(`document.querySelectorAll("#fields li").length === 2`)
}

func TestTypedStateOnAPhone(t *testing.T) {
	testenv.Long(t)
	url, flags := serveTypedState(t)
	check(t, flags.Set("checkout", true))
	page := open(t, url, phone.width, phone.height, false)
	page.awaitText("#keys th", "checkout")
	page.require("a value can be typed", `document.querySelector("#text").offsetWidth >= 180`)
	page.require("the page fits", fitsWindow)

	page.evaluate(`document.querySelector("#key").value = '"open', document.querySelector("#text").value = "true"`)
	page.tabTo("#submit")
	page.press("Enter")
	page.awaitText("#note", "^invalid key: it begins with a quote, so end it with one")
	page.require("the button keeps the focus", `document.activeElement.id === "submit"`)
	page.screenshot("state-390")
}
