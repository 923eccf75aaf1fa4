package replicatest

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

const (
	members = 3
	steps   = 60
)

// message is a delta in transit, which may be delayed, repeated or lost.
type message struct {
	owner, to int
	delta     state.Delta
}

// Test checks that replicas of a message type converge. Three replicas write
// random messages and exchange deltas, some of which are lost, repeated or
// reordered. Then each replica fetches its missing changes. All replicas must
// be equal, and their changes must add up to the messages. On a node, All must
// yield the message of a live member and not that of a dead one.
func Test[M any, F ~uint32, PM wiretest.Message[M]](t *testing.T, make func() *replica.Replica[M, F]) {
	source := wiretest.NewSource[M, PM](t)
	rng := source.Rand
	var replicas [members]*replica.Replica[M, F]
	for i := range replicas {
		replicas[i] = make()
	}
	var inTransit []message
	for range steps {
		i := rng.IntN(members)
		write(t, replicas[i], source.Next, func(a, b *M) bool { return PM(a).Equal(b) })
		d, err := replicas[i].DeltaSince(rng.Uint64N(replicas[i].Version() + 1))
		if err != nil {
			t.Fatal(err)
		}
		for to := range replicas {
			inTransit = append(inTransit, message{i, to, d})
		}
		for len(inTransit) > 0 && rng.IntN(4) > 0 {
			n := rng.IntN(len(inTransit))
			f := inTransit[n]
			if rng.IntN(3) > 0 {
				apply(t, replicas[f.to], f.to, f.owner, &f.delta)
			}
			if rng.IntN(4) > 0 {
				inTransit = append(inTransit[:n], inTransit[n+1:]...)
			}
		}
	}
	for owner := range replicas {
		for to := range replicas {
			if owner == to {
				continue
			}
			d, err := replicas[owner].DeltaSince(replicas[to].ContiguousVersion(name(owner)))
			if err != nil {
				t.Fatal(err)
			}
			apply(t, replicas[to], to, owner, &d)
			is := PM(replicas[owner].Own())
			want, ok := replicas[to].Of(name(owner))
			if !ok {
				want = new(M)
			}
			if !is.Equal(want) {
				t.Fatalf("%s has %+v of %s, want %+v", name(to), want, name(owner), is)
			}
		}
	}
	checkChanges[M, F, PM](t, replicas[0])
	checkDeath[M, F, PM](t, replicas[0], make())
}

func name(i int) string { return fmt.Sprintf("member-%d", i) }

// apply merges a delta, unless it is the replica's own.
func apply[M any, F ~uint32](t *testing.T, r *replica.Replica[M, F], to, owner int, d *state.Delta) {
	t.Helper()
	if to == owner {
		return
	}
	if _, err := r.Apply(name(owner), d); err != nil {
		t.Fatal(err)
	}
}

// write sets the replica's own message to a random one. A message with a key
// that is too long is refused and changes nothing.
func write[M any, F ~uint32](t *testing.T, r *replica.Replica[M, F], next func() *M, equal func(*M, *M) bool) {
	t.Helper()
	before, m := r.Own(), next()
	err := r.Set(m)
	if errors.Is(err, state.ErrFieldTooLarge) {
		m, err = before, nil
	}
	if err != nil {
		t.Fatal(err)
	}
	if own := r.Own(); !equal(own, m) {
		t.Fatalf("after writing %+v the message is %+v", m, own)
	}
	version := r.Version()
	if err := r.Set(m); err != nil || r.Version() != version {
		t.Fatalf("writing the same message again increments the version (error %v)", err)
	}
}

// node is the host of a replica that only reads.
type node struct{}

func (node) Self() string               { return "reader" }
func (node) Write([]state.Change) error { return nil }

// checkDeath attaches r to a node that receives the owner's message. It checks
// that All yields the message exactly while the owner is live, and complete after
// the owner's return.
func checkDeath[M any, F ~uint32, PM wiretest.Message[M]](t *testing.T, owner, r *replica.Replica[M, F]) {
	t.Helper()
	written, err := owner.DeltaSince(0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Attach(node{}); err != nil {
		t.Fatal(err)
	}
	var updates []replica.Update
	for _, ch := range written.Changes {
		updates = append(updates, replica.Update{Member: "owner", Change: ch})
	}
	r.Feed(updates)
	for _, status := range []replica.UpdateKind{replica.Alive, replica.Died, replica.Alive} {
		r.Feed([]replica.Update{{Kind: status, Member: "owner"}})
		all, gone := maps.Collect(r.All()), maps.Collect(r.Gone())
		listed, other := all, gone
		if status == replica.Died {
			listed, other = gone, all
		}
		if len(other) > 0 || len(listed) != min(1, len(updates)) {
			t.Fatalf("with status %d of the owner, All yields %+v and Gone yields %+v", status, all, gone)
		}
		if m := listed["owner"]; m != nil && status == replica.Alive && !PM(m).Equal(owner.Own()) {
			t.Fatalf("All yields %+v, want %+v", m, owner.Own())
		}
	}
}

// checkChanges checks that a loop over Changes receives every field and entry
// of every member once: the concatenated values are the encoded message.
func checkChanges[M any, F ~uint32, PM wiretest.Message[M]](t *testing.T, r *replica.Replica[M, F]) {
	t.Helper()
	r.Close() // ends the loop after the pending changes
	encoded := map[string][]byte{}
	for change := range r.Changes(t.Context()) {
		encoded[change.Member] = PM(change.Value).AppendTo(encoded[change.Member])
	}
	for id, want := range r.All() {
		got := PM(new(M))
		if err := got.UnmarshalLimits(encoded[id], wire.Unlimited); err != nil || !got.Equal(want) {
			t.Fatalf("the changes of %q add up to %+v (error %v), want %+v", id, got, err, want)
		}
	}
}
