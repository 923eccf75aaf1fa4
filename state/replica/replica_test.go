package replica_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// host stores the state of the node "me", and feeds one replica.
type host struct {
	store   *state.Store
	replica *hearsayv1.MetadataReplica
	err     error
}

func (h *host) Self() string { return "me" }

func (h *host) Write(changes []state.Change) error {
	if h.err != nil {
		return h.err
	}
	applied, err := h.store.Write(changes, nil)
	h.feed("me", applied...)
	return err
}

// show changes the status of a member in the view.
func (h *host) show(status replica.UpdateKind, member string) {
	h.replica.Feed([]replica.Update{{Kind: status, Member: member}})
}

func (h *host) feed(member string, changes ...state.Change) {
	updates := make([]replica.Update, len(changes))
	for i, ch := range changes {
		updates[i] = replica.Update{Member: member, Change: ch}
	}
	h.replica.Feed(updates)
}

// attached returns a host with an attached replica. Its view has the members "me"
// and "b".
func attached(t *testing.T) *host {
	t.Helper()
	h := &host{store: state.NewStore(state.Config{}), replica: hearsayv1.NewMetadataReplica()}
	if _, err := h.replica.Attach(h); err != nil {
		t.Fatal(err)
	}
	h.show(replica.Alive, "b")
	return h
}

// writtenBy returns the changes that another member sends after a write.
func writtenBy(t *testing.T, write func(*hearsayv1.MetadataReplica) error) []state.Change {
	t.Helper()
	r := hearsayv1.NewMetadataReplica()
	if err := write(r); err != nil {
		t.Fatal(err)
	}
	d, err := r.DeltaSince(0)
	if err != nil {
		t.Fatal(err)
	}
	return d.Changes
}

// line formats a change.
func line(c hearsayv1.MetadataChange) string {
	word := "has"
	if c.Deleted {
		word = "lost"
	}
	return fmt.Sprintf("%s %s %v %v %v%s%v", c.Member, word, c.Field, c.Value.Roles, c.Value.Health, c.Value.Version, c.Value.Labels)
}

// loop is a loop over changes that advances on request.
type loop struct {
	t    *testing.T
	next func() (hearsayv1.MetadataChange, bool)
}

func newLoop(t *testing.T, r *hearsayv1.MetadataReplica) *loop {
	t.Helper()
	next, stop := iter.Pull(r.Changes(t.Context()))
	t.Cleanup(stop)
	return &loop{t, next}
}

// expect reads the wanted changes, which must be pending.
func (l *loop) expect(want ...string) {
	l.t.Helper()
	for _, w := range want {
		c, ok := l.next()
		if !ok || line(c) != w {
			l.t.Fatalf("the change is %q, %v; want %q", line(c), ok, w)
		}
	}
}

func TestChangesBeginsWithPresentState(t *testing.T) {
	h := attached(t)
	h.feed("b", writtenBy(t, func(r *hearsayv1.MetadataReplica) error { return r.SetVersion("2") })...)
	if err := errors.Join(h.replica.SetRoles([]string{"db"}), h.replica.SetLabelsEntry("k", "v")); err != nil {
		t.Fatal(err)
	}
	l := newLoop(t, h.replica)
	l.expect("b has version [] Unspecified2map[]", "me has roles [db] Unspecifiedmap[]", "me has labels [] Unspecifiedmap[k:v]")
	if err := errors.Join(h.replica.RemoveLabelsEntry("k"), h.replica.SetVersion("3")); err != nil {
		t.Fatal(err)
	}
	l.expect("me lost labels [] Unspecifiedmap[k:]", "me has version [] Unspecified3map[]")
}

func TestFollowReturnsSameChangesWithoutBlocking(t *testing.T) {
	h := attached(t)
	h.feed("b", writtenBy(t, func(r *hearsayv1.MetadataReplica) error { return r.SetVersion("2") })...)
	next, stop := h.replica.Follow()
	defer stop()
	expect := func(want string) {
		t.Helper()
		got := "nothing"
		if c, ok := next(); ok {
			got = line(c)
		}
		if got != want {
			t.Errorf("next returns %q, want %q", got, want)
		}
	}
	expect("b has version [] Unspecified2map[]")
	expect("nothing")
	if err := errors.Join(h.replica.SetVersion("3"), h.replica.SetVersion("4")); err != nil {
		t.Fatal(err)
	}
	expect("me has version [] Unspecified4map[]")
	expect("nothing")
	stop()
	if err := h.replica.SetVersion("5"); err != nil {
		t.Fatal(err)
	}
	expect("nothing")
}

func TestSlowLoopReceivesLatestContentOnly(t *testing.T) {
	h := attached(t)
	if err := h.replica.SetLabelsEntry("old", "1"); err != nil {
		t.Fatal(err)
	}
	l := newLoop(t, h.replica)
	l.expect("me has labels [] Unspecifiedmap[old:1]")
	for i := range 1000 {
		if err := h.replica.SetVersion(fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 5000 { // keys that are added and removed
		key := fmt.Sprint("key", i)
		if err := errors.Join(h.replica.SetLabelsEntry(key, "x"), h.replica.SetLabelsEntry(key, "y"), h.replica.RemoveLabelsEntry(key)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(h.replica.RemoveLabelsEntry("old"), h.replica.SetLabelsEntry("new", "1")); err != nil {
		t.Fatal(err)
	}
	if changes, queued := h.replica.Pending(); changes != 3 || queued > 200 {
		t.Errorf("%d changes are pending in a queue of %d", changes, queued)
	}
	l.expect("me has version [] Unspecified999map[]", "me lost labels [] Unspecifiedmap[old:]", "me has labels [] Unspecifiedmap[new:1]")
	if changes, _ := h.replica.Pending(); changes != 0 {
		t.Errorf("%d changes are still pending", changes)
	}
}

func TestFieldsOfDeadMemberAreHiddenOrKept(t *testing.T) {
	h := attached(t)
	l := newLoop(t, h.replica)
	if err := h.replica.SetVersion("1"); err != nil { // the first change starts the loop
		t.Fatal(err)
	}
	l.expect("me has version [] Unspecified1map[]")
	written := writtenBy(t, func(r *hearsayv1.MetadataReplica) error {
		return errors.Join(r.SetHealth(hearsayv1.NodeHealthHealthy), r.SetRoles([]string{"web"}))
	})
	h.feed("b", written...)
	l.expect("b has roles [web] Unspecifiedmap[]", "b has health [] Healthymap[]")
	h.replica.Feed([]replica.Update{{Kind: replica.Died, Member: "b"}, {Kind: replica.Died, Member: "b"}})
	l.expect("b lost health [] Unspecifiedmap[]")
	if m, ok := h.replica.Of("b"); !ok || m.Health != hearsayv1.NodeHealthUnspecified || len(m.Roles) != 1 {
		t.Errorf("the dead member has %+v", m)
	}
	h.replica.Feed([]replica.Update{{Kind: replica.Alive, Member: "b"}})
	l.expect("b has health [] Healthymap[]")
	h.replica.Feed([]replica.Update{{Kind: replica.Reset, Member: "b"}, {Kind: replica.Reset, Member: "c"}})
	l.expect("b lost health [] Unspecifiedmap[]", "b lost roles [] Unspecifiedmap[]")
	if _, ok := h.replica.Of("b"); ok {
		t.Error("the forgotten member has state")
	}
}

func TestAllYieldsLiveMembersAndGoneTheOthers(t *testing.T) {
	h := attached(t)
	written := writtenBy(t, func(r *hearsayv1.MetadataReplica) error { return r.SetVersion("2") })
	if err := h.replica.SetVersion("1"); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name      string
		do        func()
		all, gone string
	}{
		{"live without state", func() {}, "me", ""},
		{"live", func() { h.feed("b", written...) }, "b me", ""},
		{"dead", func() { h.show(replica.Died, "b") }, "me", "b"},
		{"returned", func() { h.show(replica.Alive, "b") }, "b me", ""},
		{"dead again", func() { h.show(replica.Died, "b") }, "me", "b"},
		{"dead, with a new generation", func() { h.show(replica.Reset, "b") }, "me", ""},
		{"restarted, without its new state", func() { h.show(replica.Alive, "b") }, "me", ""},
		{"restarted", func() { h.feed("b", written...) }, "b me", ""},
		{"quarantined", func() { h.show(replica.Hidden, "b") }, "me", ""},
		{"released", func() { h.show(replica.Alive, "b") }, "b me", ""},
		{"live, and this node was removed by others", func() { h.show(replica.Died, "me") }, "b me", ""},
	} {
		step.do()
		all, gone := maps.Collect(h.replica.All()), maps.Collect(h.replica.Gone())
		if got := strings.Join(slices.Sorted(maps.Keys(all)), " "); got != step.all {
			t.Errorf("b is %s: All yields %q, want %q", step.name, got, step.all)
		}
		if got := strings.Join(slices.Sorted(maps.Keys(gone)), " "); got != step.gone {
			t.Errorf("b is %s: Gone yields %q, want %q", step.name, got, step.gone)
		}
		if b := cmp.Or(all["b"], gone["b"]); b != nil && b.Version != "2" {
			t.Errorf("b is %s: its state is %+v", step.name, b)
		}
	}
}

func TestAllSkipsMemberThatDiesDuringTheLoop(t *testing.T) {
	h := attached(t)
	written := writtenBy(t, func(r *hearsayv1.MetadataReplica) error { return r.SetVersion("2") })
	h.show(replica.Alive, "c")
	h.feed("b", written...)
	h.feed("c", written...)
	for id := range h.replica.All() {
		if id != "b" {
			t.Errorf("the loop yields the dead member %s", id)
		}
		h.show(replica.Died, "c")
	}
}

// The state of a new member may arrive before the view has the member. A loop over Changes
// that reads All would otherwise miss the member: no later change reports it.
func TestStateIsHiddenUntilTheViewHasItsMember(t *testing.T) {
	h := attached(t)
	next, stop := h.replica.Follow()
	defer stop()
	h.feed("new", writtenBy(t, func(r *hearsayv1.MetadataReplica) error { return r.SetVersion("2") })...)
	if _, ok := h.replica.Of("new"); ok {
		t.Error("Of returns the state of a member that is not in the view")
	}
	if c, ok := next(); ok {
		t.Errorf("a member that is not in the view causes the change %q", line(c))
	}
	h.show(replica.Alive, "new")
	c, ok := next()
	if all := maps.Collect(h.replica.All()); !ok || line(c) != "new has version [] Unspecified2map[]" || all["new"] == nil {
		t.Errorf("the change is %q, %v; All yields %v", line(c), ok, all)
	}
	h.show(replica.Hidden, "new")
	if c, ok := next(); !ok || line(c) != "new lost version [] Unspecifiedmap[]" {
		t.Errorf("after the quarantine the change is %q, %v", line(c), ok)
	}
}

// A member may be shown as dead while its state still changes: during a
// quarantine, or if the node is isolated and shows all others as dead.
func TestChangesOfDeadMemberAreHidden(t *testing.T) {
	written := writtenBy(t, func(r *hearsayv1.MetadataReplica) error {
		return errors.Join(r.SetHealth(hearsayv1.NodeHealthHealthy), r.SetRoles([]string{"web"}))
	})
	for name, before := range map[string]func(*host){
		"without state":           func(*host) {},
		"before a new generation": func(h *host) { h.feed("b", written...) },
	} {
		h := attached(t)
		before(h)
		h.replica.Feed([]replica.Update{{Kind: replica.Died, Member: "b"}, {Kind: replica.Reset, Member: "b"}})
		if _, known := h.replica.Of("b"); known {
			t.Errorf("died %s: a member without state has a message", name)
		}
		h.feed("b", written...)
		if m, _ := h.replica.Of("b"); m.Health != hearsayv1.NodeHealthUnspecified || len(m.Roles) != 1 {
			t.Errorf("died %s: the dead member has %+v", name, m)
		}
		h.replica.Feed([]replica.Update{{Kind: replica.Alive, Member: "b"}})
		if m, _ := h.replica.Of("b"); m.Health != hearsayv1.NodeHealthHealthy {
			t.Errorf("died %s: the live member has %+v", name, m)
		}
	}
}

func TestUpdateWritesAllDifferencesOrNone(t *testing.T) {
	h := attached(t)
	err := h.replica.Update(func(m *hearsayv1.Metadata) {
		m.Roles, m.Version = []string{"web"}, "1"
		m.Labels = map[string]string{"a": "1", "b": "2"}
	})
	if err != nil {
		t.Fatal(err)
	}
	before := h.replica.Version()
	if before != 4 || h.replica.Own().Version != "1" {
		t.Fatalf("%d writes, %+v", before, h.replica.Own())
	}
	err = h.replica.Update(func(m *hearsayv1.Metadata) {
		m.Labels["b"], m.Version = "3", "1"
		delete(m.Labels, "a")
	})
	if got := h.replica.Own(); err != nil || h.replica.Version() != before+2 || len(got.Labels) != 1 || got.Labels["b"] != "3" {
		t.Errorf("%v after %d writes: %+v", err, h.replica.Version(), got)
	}
	before = h.replica.Version()
	if err := h.replica.Update(func(m *hearsayv1.Metadata) { m.Version, m.Roles = "2", []string{"\xff"} }); !errors.Is(err, replica.ErrInvalid) {
		t.Errorf("invalid UTF-8: %v", err)
	}
	if err := h.replica.SetLabelsEntry(strings.Repeat("k", state.MaxKeyBytes+1), ""); !errors.Is(err, state.ErrFieldTooLarge) {
		t.Errorf("key too long: %v", err)
	}
	h.err = errors.New("the node has ended")
	if err := h.replica.SetVersion("2"); !errors.Is(err, h.err) {
		t.Errorf("the host's error: %v", err)
	}
	if h.replica.Version() != before || h.replica.Own().Version != "1" {
		t.Errorf("the failed writes have changed the message: %+v", h.replica.Own())
	}
}

func TestReturnedMessagesAreCopies(t *testing.T) {
	h := attached(t)
	if err := h.replica.SetLabelsEntry("k", "v"); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*hearsayv1.Metadata{h.replica.Own(), maps.Collect(h.replica.All())["me"]} {
		m.Labels["k"] = "modified"
	}
	found := h.replica.View("me", func(m *hearsayv1.Metadata) {
		if m.Labels["k"] != "v" {
			t.Errorf("changing a returned message changes the replica: %v", m.Labels)
		}
	})
	if !found || h.replica.View("unknown", func(*hearsayv1.Metadata) { t.Error("called") }) {
		t.Error("View must report whether the member has state")
	}
}

func TestAttachedReplicaStoresNothingItself(t *testing.T) {
	r := hearsayv1.NewMetadataReplica()
	if err := r.SetVersion("1"); err != nil {
		t.Fatal(err)
	}
	h := &host{store: state.NewStore(state.Config{}), replica: r}
	written, err := r.Attach(h)
	if err != nil || len(written) != 1 || written[0].Slot.Field != uint32(hearsayv1.MetadataFieldVersion) {
		t.Fatalf("Attach returns %+v, %v", written, err)
	}
	_, again := r.Attach(h)
	_, since := r.DeltaSince(0)
	_, apply := r.Apply("b", &state.Delta{})
	for _, err := range []error{again, since, apply} {
		if !errors.Is(err, replica.ErrAttached) {
			t.Errorf("with a host: %v", err)
		}
	}
	if r.ContiguousVersion("b") != 0 || r.TypeName() != "hearsay.v1.Metadata" || r.TypeID() != state.TypeID("hearsay.v1.Metadata") {
		t.Error("the type or the versions have changed")
	}
	r.Close()
	for range r.Changes(t.Context()) {
		t.Error("a replica without state yields a change")
	}
	h.err = errors.New("the host has ended")
	if err := r.SetVersion("2"); !errors.Is(err, h.err) {
		t.Errorf("after the host's end: %v", err)
	}
}

// Replicas that receive the same changes in any order and any deltas are equal.
func TestReplicasWithoutNodeConverge(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		a, b := hearsayv1.NewMetadataReplica(), hearsayv1.NewMetadataReplica()
		var deltas []state.Delta
		for range rapid.IntRange(1, 20).Draw(t, "writes") {
			key := rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "key")
			var err error
			switch rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0:
				err = a.SetLabelsEntry(key, rapid.String().Draw(t, "value"))
			case 1:
				err = a.RemoveLabelsEntry(key)
			case 2:
				err = a.SetVersion(rapid.String().Draw(t, "version"))
			case 3:
				err = a.SetRoles(rapid.SliceOfN(rapid.String(), 0, 3).Draw(t, "roles"))
			}
			if err != nil {
				t.Fatal(err)
			}
			d, err := a.DeltaSince(rapid.Uint64Range(0, a.Version()).Draw(t, "since"))
			if err != nil {
				t.Fatal(err)
			}
			deltas = append(deltas, d)
		}
		all, err := a.DeltaSince(0)
		if err != nil {
			t.Fatal(err)
		}
		deltas = rapid.Permutation(append(deltas, all)).Draw(t, "order")
		for i := range deltas {
			if _, err := b.Apply("a", &deltas[i]); err != nil {
				t.Fatal(err)
			}
		}
		got, ok := b.Of("a")
		if !ok {
			got = new(hearsayv1.Metadata)
		}
		if want := a.Own(); !got.Equal(want) || b.ContiguousVersion("a") != a.Version() {
			t.Fatalf("%+v at version %d, want %+v at version %d", got, b.ContiguousVersion("a"), want, a.Version())
		}
	})
}

func Example() {
	// Two replicas without a network exchange deltas.
	here, there := hearsayv1.NewMetadataReplica(), hearsayv1.NewMetadataReplica()
	_ = here.SetRoles([]string{"db"})
	_ = here.SetLabelsEntry("shard", "7")
	delta, _ := here.DeltaSince(there.ContiguousVersion("n1"))
	_, _ = there.Apply("n1", &delta)

	_ = here.SetLabelsEntry("shard", "8") // the next delta contains this entry only
	delta, _ = here.DeltaSince(there.ContiguousVersion("n1"))
	fmt.Println(len(delta.Changes), "change")
	changes, _ := there.Apply("n1", &delta)
	for _, change := range changes {
		fmt.Println(change.Member, change.Field, change.Value.Labels)
	}
	n1, _ := there.Of("n1")
	fmt.Println(n1.Roles, n1.Labels)
	// Output:
	// 1 change
	// n1 labels map[shard:8]
	// [db] map[shard:8]
}

func ExampleReplica_Changes() {
	metadata := hearsayv1.NewMetadataReplica()
	_ = metadata.SetVersion("1.4.2")
	_ = metadata.SetLabelsEntry("shard", "7")
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var seen []string
	for change := range metadata.Changes(ctx) { // first the present state, then each change
		seen = append(seen, change.Field.String())
		if len(seen) == 2 {
			stop()
		}
	}
	fmt.Println(slices.Sorted(slices.Values(seen)))
	// Output: [labels version]
}
