package membership

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/sortedlist"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestAvailableMemberMayBeGivenWork(t *testing.T) {
	available := map[Status]bool{StatusUp: true, StatusSuspect: true}
	for status := StatusUnknown; status <= StatusRemoved; status++ {
		for health := HealthUnreported; health <= HealthUnhealthy; health++ {
			want := available[status] && health != HealthUnhealthy
			if got := (Member{Status: status, Health: health}).Available(); got != want {
				t.Errorf("a member that is %v and %v: available is %v", status, health, got)
			}
		}
	}
}

// viewFollower derives views and updates from a table, like a coordinator.
type viewFollower struct {
	table   *records.Table
	view    *View
	version uint64
}

// update returns the changes since the last call.
func (f *viewFollower) update() TopologyUpdated {
	isFull := f.view == nil
	if isFull {
		f.view = &View{}
	}
	var changed []viewMember
	for e := range f.table.ChangedSince(f.version) {
		changed = append(changed, newViewMember(f.table, e, e.Status()))
	}
	changed = forgottenIn(f.table, f.view, changed)
	slices.SortFunc(changed, func(a, b viewMember) int { return cmp.Compare(a.ID(), b.ID()) })
	members := make([]Member, len(changed))
	for i := range changed {
		members[i] = changed[i].member()
	}
	number := f.view.Version + 1
	f.view, f.version = f.view.with(changed), f.table.Version()
	f.view.Version, f.view.Hash, f.view.Self = number, f.table.ViewHash(), f.table.Self().ID()
	f.view.ObservedAt = time.Unix(int64(number), 0).UTC()
	return TopologyUpdated{View: f.view, Full: isFull, Changed: members}
}

// completeView returns the view of a table without a previous view. The fields are
// those of like.
func completeView(t *records.Table, like *View) *View {
	v := &View{Version: like.Version, Hash: like.Hash, Self: like.Self, ObservedAt: like.ObservedAt}
	var live, gone []viewMember
	for e := range t.All() {
		if m := newViewMember(t, e, e.Status()); m.status.Live() {
			live = append(live, m)
		} else {
			gone = append(gone, m)
		}
	}
	byID := func(a, b viewMember) int { return cmp.Compare(a.ID(), b.ID()) }
	slices.SortFunc(live, byID)
	slices.SortFunc(gone, byID)
	v.live, v.gone = sortedlist.New(live), sortedlist.New(gone)
	return v
}

func TestViewBuilderComputesTheViewsOfTheNode(t *testing.T) {
	property.Check(t, func(rt *rapid.T) {
		table := tableOf(t)
		f := viewFollower{table: table}
		var builder, lagging ViewBuilder
		var now Instant
		for range rapid.IntRange(1, 20).Draw(rt, "updates") {
			for range rapid.IntRange(0, 4).Draw(rt, "changes") {
				switch rapid.IntRange(0, 2).Draw(rt, "kind") {
				case 0:
					rec := anyRecord("b", "c", "d", "e").Draw(rt, "record")
					_, _, _ = table.Merge(now, &rec)
				case 1:
					if e := table.LookupID(rapid.SampledFrom([]string{"b", "c"}).Draw(rt, "suspect")); e != nil {
						accuse(t, table, e, rapid.Uint64Range(1, 12).Draw(rt, "accuser"))
					}
				case 2:
					now = now.Add(24 * time.Hour)
					table.Expire(now)
				}
			}
			update := f.update()
			if want := completeView(table, update.View); !want.Equal(update.View) {
				rt.Fatalf("view\n%v\nwant\n%v", update.View, want)
			}
			if got := builder.Apply(update); !got.Equal(update.View) {
				rt.Fatalf("built\n%v\nwant\n%v", got, update.View)
			}
			if rapid.Bool().Draw(rt, "lagged") {
				// A slow subscriber lost updates, and receives a full one next.
				update = TopologyUpdated{View: f.view, Full: true, Changed: slices.AppendSeq(slices.Collect(f.view.Members()), f.view.Gone())}
				slices.SortFunc(update.Changed, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
				if got := lagging.Apply(update); !got.Equal(f.view) {
					rt.Fatalf("built from a full update\n%v\nwant\n%v", got, f.view)
				}
			}
		}
	})
}

func TestViewBuilderNeedsAFullUpdateFirst(t *testing.T) {
	var b ViewBuilder
	view := &View{Version: 7}
	m := Member{ID: "x", Status: StatusUp}
	if b.Apply(TopologyUpdated{View: view, Changed: []Member{m}}) != nil || b.View() != nil {
		t.Error("a partial update returned a view")
	}
	if b.Apply(TopologyUpdated{Full: true, Changed: []Member{m}}) != nil {
		t.Error("an update without a view returned one")
	}
	if got := b.Apply(TopologyUpdated{View: view, Full: true, Changed: []Member{m}}); got.Len() != 1 || b.View() != got {
		t.Error("a full update returned no view")
	}
}

func TestPublishedViewDoesNotChange(t *testing.T) {
	table := tableOf(t)
	b := merge(t, table, "b", nil)
	f := viewFollower{table: table}
	before := f.update().View
	text := before.String()
	merge(t, table, "b", func(r *hearsayv1.NodeRecord) { r.Version = 2 })
	accuse(t, table, b, 5)
	f.update()
	if before.String() != text {
		t.Errorf("the view changed from\n%s to\n%s", text, before)
	}
}

// sampleView returns a view that uses every field.
func sampleView(tb testing.TB) *View {
	table, err := records.NewTable(records.TableConfig{Cluster: "test", Self: "node-a"})
	if err != nil {
		tb.Fatal(err)
	}
	part := ownerAt(1, hearsayv1.NodeStatusUp)
	part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{
		Transport: "quic", IP: append([]byte{0xfd}, make([]byte, 15)...), Port: 443, Scope: "lan",
	})
	if err := table.BeginGeneration(0, records.NewGeneration(1<<31, 5), part); err != nil {
		tb.Fatal(err)
	}
	b := merge(tb, table, "node-b", nil)
	merge(tb, table, "node-c", func(r *hearsayv1.NodeRecord) {
		r.Owner, r.Incarnation = ownerAt(3, hearsayv1.NodeStatusJoining).AppendTo(nil), 4
	})
	accuse(tb, table, b, wire.Key("node-c"))
	accuse(tb, table, b, 0xab)
	merge(tb, table, "node-d", func(r *hearsayv1.NodeRecord) {
		r.Owner, r.Verdict = ownerAt(4, hearsayv1.NodeStatusUp).AppendTo(nil), hearsayv1.VerdictDead
	})
	merge(tb, table, "node-e", func(r *hearsayv1.NodeRecord) {
		*r = hearsayv1.NodeRecord{ID: "node-e", Generation: uint64(records.NewGeneration(7, 1)), Verdict: hearsayv1.VerdictRemoved}
	})
	f := viewFollower{table: table}
	view := f.update().View
	view.Quarantines = []Quarantine{
		{QuarantineTarget{Prefix: netip.MustParsePrefix("10.0.0.0/8")}, view.ObservedAt.Add(time.Minute)},
		{QuarantineTarget{Address: netip.MustParseAddrPort("[fd00::9]:7946")}, view.ObservedAt.Add(time.Hour)},
		{QuarantineTarget{ID: "node-x"}, view.ObservedAt.Add(time.Second)},
	}
	return view
}

var updateGolden = flag.Bool("update", false, "write the results to testdata")

func TestTextAndJSONOfAView(t *testing.T) {
	view := sampleView(t)
	text, err := json.MarshalIndent(view, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	got := view.String() + string(text) + "\n"
	path := filepath.Join("testdata", "view.golden")
	if *updateGolden {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("got\n%s\nwant, from %s:\n%s", got, path, want)
	}
}

func TestViewJSONCanBeParsed(t *testing.T) {
	view := sampleView(t)
	text, err := json.Marshal(view)
	if err != nil {
		t.Fatal(err)
	}
	var parsed View
	if err := json.Unmarshal(text, &parsed); err != nil {
		t.Fatal(err)
	}
	if !parsed.Equal(view) {
		t.Errorf("parsed\n%v\nwant\n%v", &parsed, view)
	}
	for name, bad := range map[string]string{
		"invalid JSON":                  `{`,
		"an unknown status":             strings.Replace(string(text), `"up"`, `"fine"`, 1),
		"an invalid hash":               strings.Replace(string(text), `"hash":"`, `"hash":"x`, 1),
		"members out of order":          strings.Replace(string(text), `"id":"node-a"`, `"id":"zz"`, 1),
		"a quarantine without a target": strings.Replace(string(text), `"id":"node-x"`, `"id":""`, 1),
		"a quarantine with two targets": strings.Replace(string(text), `"prefix":`, `"id":"x","prefix":`, 1),
		"a dead member among the live ones": strings.Replace(string(text), `"status":"up"`,
			`"status":"dead"`, 1),
	} {
		before := parsed
		if err := json.Unmarshal([]byte(bad), &parsed); err == nil {
			t.Errorf("%s: no error", name)
		}
		if !parsed.Equal(&before) {
			t.Errorf("%s: the view changed", name)
		}
	}
}

func TestGetReturnsLiveAndGoneMembers(t *testing.T) {
	view := sampleView(t)
	for m := range view.Members() {
		if got, ok := view.Get(m.ID); !ok || !got.Equal(m) {
			t.Errorf("%s: %v %v", m.ID, got, ok)
		}
	}
	for m := range view.Gone() {
		if got, ok := view.Get(m.ID); !ok || got.Status.Live() {
			t.Errorf("%s: %v %v", m.ID, got, ok)
		}
	}
	if _, ok := view.Get("node"); ok {
		t.Error("Get returned an unknown member")
	}
	var first []string
	for m := range view.Members() {
		if first = append(first, m.ID); len(first) == 2 {
			break
		}
	}
	if fmt.Sprint(first) != "[node-a node-b]" || view.Len() != 3 {
		t.Errorf("the first two of %d members are %v", view.Len(), first)
	}
}

// healthChange returns the change of the replicated state that reports a health.
func healthChange(health Health) state.Change {
	value := (&hearsayv1.Metadata{Health: hearsayv1.NodeHealth(health)}).AppendTo(nil)
	return state.Change{Slot: healthSlot, Value: value, Deleted: len(value) == 0, Priority: state.PriorityHigh}
}

// healthOf returns the health of a member in the view of this node.
func (n *testNode) healthOf(member string) Health {
	m, _ := n.View().Get(member)
	return m.Health
}

func TestAllMembersSeeTheHealthOfAMember(t *testing.T) {
	c := formed(t, 331, 16, nil)
	n := c.nodes[3]
	observer := c.observer(100, addressOf(0))
	isVisible := func(want Health) func() bool {
		return func() bool {
			return !slices.ContainsFunc(c.nodes[:16], func(other *testNode) bool { return other.healthOf(n.cfg.ID) != want })
		}
	}
	version := n.table.Self().Version()
	for _, health := range []Health{HealthUnhealthy, HealthDegraded, HealthHealthy, HealthUnreported} {
		c.write(n, healthChange(health))
		c.within(showTime, health.String()+" is visible to all members", isVisible(health))
	}
	c.write(n, healthChange(HealthUnhealthy))
	c.run(20*time.Second, nil)
	if !c.allSee(16, StatusUp) || !isVisible(HealthUnhealthy)() {
		t.Error("the unhealthy member is not up on all members")
	}
	if n.table.Self().Version() != version {
		t.Error("a change of the health changes the record")
	}
	joiner := c.start(c.config(20), addressOf(0))
	c.within(exchangeTime, "a new member and an observer see the health", func() bool {
		return joiner.healthOf(n.cfg.ID) == HealthUnhealthy && observer.healthOf(n.cfg.ID) == HealthUnhealthy
	})
	c.check()
}

func TestDeadMemberHasNoHealth(t *testing.T) {
	c := formed(t, 332, 8, nil)
	watcher, n := c.nodes[0], c.nodes[5]
	c.write(n, healthChange(HealthDegraded))
	c.run(time.Second, nil)
	c.crash(n)
	c.within(detectTime, "the member is dead", func() bool { return watcher.statusOf(n.cfg.ID) == StatusDead })
	if health := watcher.healthOf(n.cfg.ID); health != HealthUnreported {
		t.Errorf("the dead member is %v", health)
	}
	n.cfg.Seed[0]++ // as in a new process
	restarted := c.start(n.cfg, addressOf(0))
	c.write(restarted, healthChange(HealthHealthy))
	c.within(joinTime, "the restarted member is healthy", func() bool { return watcher.healthOf(n.cfg.ID) == HealthHealthy })
	var changes []string
	for _, e := range eventsOf[MemberHealthChanged](watcher) {
		changes = append(changes, fmt.Sprintf("%v to %v", e.From, e.Member.Health))
	}
	if want := []string{"unreported to degraded", "unreported to healthy"}; !slices.Equal(changes, want) {
		t.Errorf("events %q, want %q", changes, want)
	}
	c.check()
}

func TestHealthHasATextForm(t *testing.T) {
	for h := HealthUnreported; h <= HealthUnhealthy; h++ {
		text, err := h.MarshalText()
		var parsed Health
		if err != nil || parsed.UnmarshalText(text) != nil || parsed != h || string(text) != h.String() {
			t.Errorf("%v: text %s, parsed %v", h, text, parsed)
		}
	}
	var h Health
	if h.UnmarshalText([]byte("fine")) == nil || Health(9).String() != "unreported" {
		t.Error("an unknown health is valid")
	}
}

func TestUnknownHealthOfANewerVersionIsUnreported(t *testing.T) {
	for received, want := range map[hearsayv1.NodeHealth]Health{-1: HealthUnreported, 4: HealthUnreported, 3: HealthUnhealthy, 0: HealthUnreported} {
		if got := healthOf(received); got != want {
			t.Errorf("%d: %v, want %v", received, got, want)
		}
	}
}
