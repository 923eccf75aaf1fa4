package admin

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

func TestStreamListsMembersAndThenTheirChanges(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		a := start(t, hearsay.Config{NodeID: "a", Roles: []string{"lb"}})
		var b *hearsay.Node
		lines := 0
		for e, err := range readLines[Event](testenv.Context(t), clientOf(t, a), "/v1/events", url.Values{"members": {"true"}}) {
			if lines++; err != nil {
				t.Fatal(err)
			}
			switch e := e.Event.(type) {
			case changes.List:
				if lines != 2 || len(e.Members) != 1 || !slices.Equal(e.Members[0].Roles, []string{"lb"}) {
					t.Errorf("line %d is %+v", lines, e)
				}
				b = start(t, hearsay.Config{NodeID: "b", Seeds: []string{a.LocalAddr().String()}, Labels: map[string]string{"shard": "7"}})
			case MemberChanged:
				switch shard := e.Member.Labels["shard"]; {
				case e.Has("joined") && shard == "7":
					err = b.Metadata().SetLabelsEntry("shard", "8")
				case e.Has("labels") && shard == "8" && e.Before.Labels["shard"] == "7":
					err = b.Leave(testenv.Context(t))
				case e.Has("left") && shard == "8":
					return
				case !e.Has("status"):
					t.Fatalf("%+v", e)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		t.Error("the stream has ended")
	})
}

func TestSlowReaderReceivesNetChanges(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := simulated(t, plain)
		client := piped(t, Handler(node, Config{EventBuffer: 8, RequestTimeout: 24 * time.Hour}))
		isFirst, known, count := true, "", 0
		for e, err := range client.Events(t.Context()) {
			if err != nil {
				t.Fatal(err)
			}
			for i := 0; isFirst && i <= 100; i++ {
				if err := node.Metadata().SetLabelsEntry("n", strconv.Itoa(i)); err != nil {
					t.Fatal(err)
				}
				<-time.After(time.Second)
			}
			isFirst = false
			if c, ok := e.Event.(MemberChanged); ok {
				if count++; c.Before.Labels["n"] != known || count > 3 {
					t.Fatalf("change %d, after %q: %+v", count, known, c)
				}
				if known = c.Member.Labels["n"]; known == "100" {
					return
				}
			}
		}
	})
}

func TestStreamBeginsIfLoopHangs(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		turn := make(chan struct{}, 1)
		node := simulated(t, func(c memory.Config) transport.Opener { return blockable{c, turn} })
		turn <- struct{}{}
		defer func() { <-turn }()
		<-time.After(5 * time.Second)
		if e, err := first(piped(t, Handler(node, Config{})).Events(testenv.Context(t))); err != nil || e.Event == nil {
			t.Error(e, err)
		}
	})
}

func TestStreamRefusesInvalidParameter(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{})
		if code := codeOf(t, request(t, handler, http.MethodGet, "/v1/events?members=1", "", "")); code != CodeBadRequest {
			t.Errorf("code %q", code)
		}
	})
}
