package main

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

func TestEventTexts(t *testing.T) {
	view := sampleView(t)
	b, _ := view.Get("b")
	c, _ := view.Get("c")
	address := netip.MustParseAddrPort("10.0.0.9:7946")
	at := time.Date(2026, 11, 22, 10, 0, 0, 250e6, time.UTC)
	plain := members.Describe(gossip.Member{ID: "b", Status: gossip.StatusUp}, nil)
	old := members.Describe(plain.Member, &gossip.Metadata{Roles: []string{"web"}, Labels: map[string]string{"a": "1", "b": "2"}})
	changed := members.Describe(plain.Member, &gossip.Metadata{Labels: map[string]string{"a": "1", "b": "x\n"}, Version: "1.2"})
	changed.Services = []gossip.Service{{Name: "http", Address: address}}
	killed := members.Describe(gossip.Member{ID: "b", Status: gossip.StatusSuspect, Unreachable: true}, nil)
	for _, test := range []struct {
		event gossip.Event
		text  string
	}{
		{gossip.TopologyUpdated{View: view, Full: true}, `live members: "\x1b[31mred" a b c; dead: d`},
		{gossip.MemberStatusChanged{Member: b, From: gossip.StatusUp}, "member b: status suspect, was up; suspected by a c"},
		{gossip.MemberStatusChanged{Member: gossip.Member{ID: "x\n"}, From: gossip.StatusDead}, `member "x\n": status unknown, was dead`},
		{gossip.MemberHealthChanged{Member: c, From: gossip.HealthHealthy}, "member c: health degraded, was healthy"},
		{admin.MemberChanged{Kinds: []string{"joined"}, Member: old}, "member b: roles web; labels a=1 b=2"},
		{admin.MemberChanged{Kinds: []string{"restarted", "labels", "roles"}, Member: plain, Before: &old}, "member b: restarted"},
		{admin.MemberChanged{Kinds: []string{"labels", "roles", "services", "version"}, Member: changed, Before: &old},
			`member b: roles -, was web; labels "b=x\n", was b=2; services http=10.0.0.9:7946, was -; version 1.2, was -`},
		{admin.MemberChanged{Kinds: []string{"status"}, Member: killed, Before: &plain}, "member b: unreachable, so it gets no requests"},
		{admin.MemberChanged{Kinds: []string{"status"}, Member: plain, Before: &killed}, "member b: reachable again"},
		{gossip.Isolated{}, "isolated: no other member answers"},
		{gossip.Isolated{Recovered: true}, "a member answers again: the node is no longer isolated"},
		{gossip.MajorityLost{Live: 2, Known: 5}, "fewer than half of the members are live, probably because of a network partition: 2 of 5"},
		{gossip.MajorityLost{Live: 3, Known: 5, Recovered: true}, "at least half of the members are live again: 3 of 5"},
		{gossip.ReturnDelayed{Until: at}, "declared dead after a silence; this node returns at 10:00:00"},
		{gossip.SeedBusy{}, "many nodes join at once, and are sent to other members"},
		{gossip.Returned{Out: 6520 * time.Millisecond, Reason: gossip.AbsencePause}, "declared dead by other members, and returned after 6.5s (pause)"},
		{gossip.FallbackRouteUsed{Member: "b", Network: "quic", Fallback: "udp"}, "member b: no answer on quic, fallback route udp works"},
		{gossip.FallbackRouteUsed{Member: "b", Network: "quic", Recovered: true}, "member b: answers on quic again"},
		{gossip.SeedUnresponsive{Address: address}, "seed 10.0.0.9:7946: no answer, retrying"},
		{gossip.StateMemoryExceeded{Limit: 1 << 20}, "the state of the other members exceeds 1048576 bytes and is incomplete; raise state_memory"},
		{gossip.Superseded{Generation: 1 << 60, Address: address}, "another process at 10.0.0.9:7946 uses this node's ID"},
		{gossip.Evicted{Old: 1, New: 2}, "removed by another node; rejoined with a new generation"},
		{gossip.Lagged{Missed: 7}, "7 events were missed because the output was too slow"},
		{admin.Ended{Reason: "hearsay: the node has left"}, "the node has stopped: the node has left"},
		{admin.Unknown{Name: "x", Text: []byte(`{"event":"x"}`)}, `unknown event: "{\"event\":\"x\"}"`},
	} {
		var line strings.Builder
		if err := new(changePrinter).print(&line, admin.Event{At: at, Event: test.event}); err != nil {
			t.Fatal(err)
		}
		if want := "10:00:00.250  " + test.text + "\n"; line.String() != want {
			t.Errorf("%T is printed as %q, want %q", test.event, &line, want)
		}
	}
}

// A member that returns has one line, although its status and its health change.
func TestWatchPrintsOneLinePerChange(t *testing.T) {
	member := func(status gossip.Status, health gossip.Health) gossip.Member {
		return gossip.Member{ID: "b", Status: status, Health: health}
	}
	var p changePrinter
	var out strings.Builder
	for _, event := range []gossip.Event{
		gossip.MemberStatusChanged{Member: member(gossip.StatusJoining, gossip.HealthUnreported), From: gossip.StatusDead},
		gossip.MemberStatusChanged{Member: member(gossip.StatusUp, gossip.HealthHealthy), From: gossip.StatusDead},
		gossip.MemberHealthChanged{Member: member(gossip.StatusUp, gossip.HealthHealthy), From: gossip.HealthUnreported},
		gossip.TopologyUpdated{View: sampleView(t)},
		gossip.Converged{},
		gossip.SendFailed{Err: errors.New("queue full")},
		gossip.MemberHealthChanged{Member: member(gossip.StatusUp, gossip.HealthDegraded), From: gossip.HealthHealthy},
		gossip.MemberHealthChanged{Member: member(gossip.StatusUp, gossip.HealthHealthy), From: gossip.HealthDegraded},
		gossip.MemberStatusChanged{Member: member(gossip.StatusLeaving, gossip.HealthHealthy), From: gossip.StatusUp},
		gossip.MemberStatusChanged{Member: member(gossip.StatusRemoved, gossip.HealthUnreported), From: gossip.StatusLeaving},
	} {
		if err := p.print(&out, admin.Event{Event: event}); err != nil {
			t.Fatal(err)
		}
	}
	want := `00:00:00.000  member b: status up, was dead; health healthy
00:00:00.000  member b: health degraded, was healthy
00:00:00.000  member b: health healthy, was degraded
00:00:00.000  member b: status removed, was leaving
`
	if out.String() != want {
		t.Errorf("printed\n%s, want\n%s", &out, want)
	}
}

func TestWatchPrintsEventsUntilInterrupted(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "a", "b", "c")
		file := configure(t, "transport: udp\nudp: {listen: '%v', insecure: true}\n", nodes[0].LocalAddr())
		text, object := h.begin(t, "watch", "-config", file, "-timeout", "1m"), h.begin(t, "watch", "-config", file, "-timeout", "1m", "-json")
		text.await(t, `^\d\d:\d\d:\d\d\.\d{3}  live members: a b c$`)
		var first struct {
			Event   string
			Full    bool
			At      time.Time
			Changed []gossip.Member
		}
		// Before it has joined, the observer can print an empty view.
		if err := json.Unmarshal([]byte(object.await(t, `"topology_updated".*"id":"a"`)), &first); err != nil {
			t.Fatal(err)
		}
		if !first.Full || first.At.IsZero() || len(first.Changed) != 3 || first.Changed[0].ID != "a" {
			t.Errorf("%+v", first)
		}
		if err := nodes[2].Metadata().SetLabelsEntry("shard", "7"); err != nil {
			t.Fatal(err)
		}
		text.await(t, `  member c: labels shard=7, was -$`)
		object.await(t, `"event":"member_changed","changes":\["labels"\],"member":\{"id":"c",.*"labels":\{"shard":"7"\}`)
		if err := nodes[2].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		text.await(t, `  member c: status removed, was `)
		object.await(t, `"event":"member_status_changed","member":\{"id":"c",.*"status":"removed".*"from":"[a-z]+"`)
		for _, w := range []*running{text, object} {
			w.signal(syscall.SIGTERM)
			if w.requireEnd(t, exitDone); w.errs.String() != "" {
				t.Errorf("watch prints the error %s", &w.errs)
			}
		}
	})
}
