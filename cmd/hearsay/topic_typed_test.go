package main

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	usersv1 "github.com/hearsay-gossip/hearsay/examples/invalidation/gen/users/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestTypedTopicOfAGoServiceIsJSON(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-schema", "../../examples/invalidation/schema", "-set", "cluster=shop")
		untyped := h.startAgent(t, "b", "-join", a.bound, "-set", "cluster=shop")
		service, err := h.Start(t.Context(), gossip.Config{
			NodeID: "web", Cluster: "shop", Seeds: []string{a.bound}, ProbeInterval: 100 * time.Millisecond,
			Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		time.Sleep(5 * time.Second) // a node that is still catching up would begin with a notice
		messages, subscribeErr := usersv1.UserChangedTopic.Subscribe(testenv.Context(t), service)
		publisher, publishErr := usersv1.UserChangedTopic.Publisher(service)
		if err := errors.Join(subscribeErr, publishErr); err != nil {
			t.Fatal(err)
		}
		reader := h.begin(t, "subscribe", "users/changed", "-admin", a.address)
		script := h.begin(t, "subscribe", "users/changed", "-json", "-admin", a.address)
		untypedReader := h.begin(t, "subscribe", "users/changed", "-admin", untyped.address)
		untypedScript := h.begin(t, "subscribe", "users/changed", "-json", "-admin", untyped.address)
		time.Sleep(5 * time.Second)

		h.requireFailure(t, exitFailure, `an empty one is {"name":""}`, "publish", "users/changed", `{"nme": 1}`, "-admin", a.address)
		h.requireFailure(t, exitFailure, "white space", "publish", "users/changed", "\n", "-admin", a.address)
		h.mustRun(t, "publish", "users/changed", `{"name": "alice"}`, "-admin", a.address)
		for m := range messages {
			if m.Missed {
				t.Fatal("the service cannot read the message")
			}
			m.Value.Name += "\u009b"
			if err := errors.Join(publisher.Publish(m.Value), publisher.Flush(t.Context())); err != nil {
				t.Fatal(err)
			}
			break
		}
		h.mustRun(t, "publish", "users/changed", "\xff", "-admin", untyped.address)
		requirePrinted(t, reader, printedNotice+`a: {"name":"alice"}`+"\n"+`web: {"name":"alice\u009b"}`+"\n"+printedNotice)
		requireAll(t, script.printed.String(), `{"sender":"web","json":{"name":"alice\u009b"}}`)

		// Without the schema, JSON is published as plain bytes, whatever types the members have.
		h.mustRun(t, "publish", "users/changed", `{"nme": 1}`, "-admin", untyped.address)
		time.Sleep(time.Second)
		requireAll(t, untypedReader.printed.String(), `a: {"name":"alice"}`, `web: {"name":"alice\u009b"}`, `b: "\xff"`, `b: "{\"nme\": 1}"`)
		requireAll(t, untypedScript.printed.String(), `{"sender":"a","text":"\n\u0005alice","decoded":{"name":"alice"}}`)
	})
}
