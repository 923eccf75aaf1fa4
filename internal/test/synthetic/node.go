package synthetic

import (
	"context"
	"fmt"
	"iter"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// Node is a real node that is alone, with the ID "self". Its views and replicas show the members of the test.
type Node struct {
	hearsay.AnyNode

	mu       sync.Mutex
	views    hearsay.ViewBuilder
	replicas map[uint32]hearsay.Replica
	// changed is closed at the next change. Of the loops over Views, waiting wait for that, which settled signals.
	changed        chan struct{}
	loops, waiting int
	settled        *sync.Cond
}

// Member returns a member that is up, in one of three zones, with the service "users". The IDs have the order of the numbers.
func Member(number int) hearsay.Member {
	address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(number >> 8), byte(number)}), 80)
	return hearsay.Member{
		ID: fmt.Sprintf("m%05d", number), Generation: 1, Status: hearsay.StatusUp, Zone: fmt.Sprint("z", number%3),
		Services: []hearsay.Service{{Name: "users", Address: address}},
	}
}

// Start returns a node in the zone "z0" that sees itself and the first members of Member.
func Start(tb testing.TB, members int) *Node {
	tb.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		tb.Fatal(err)
	}
	real, err := hearsay.Start(tb.Context(), hearsay.Config{
		NodeID: "self", Cluster: "test", Zone: "z0", Seed: [2]uint64{testenv.Seed(1), 1}, Transport: memory.Config{Network: network},
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = real.Close() })
	if err := real.WaitMembers(tb.Context(), 1, hearsay.Member.Available); err != nil {
		tb.Fatal(err)
	}
	n := &Node{AnyNode: real, replicas: map[uint32]hearsay.Replica{real.Metadata().TypeID(): real.Metadata()}, changed: make(chan struct{})}
	n.settled = sync.NewCond(&n.mu)
	var all []hearsay.Member
	for i := range members {
		all = append(all, Member(i))
	}
	self, _ := real.View().Get(real.ID())
	n.Set(append(all, self)...)
	go func() {
		for range real.Views(context.Background()) { // its own state has changed
			n.mu.Lock()
			n.wake()
			n.mu.Unlock()
		}
	}()
	return n
}

// Set changes members, which must be sorted by ID. The node forgets those with StatusUnknown.
func (n *Node) Set(members ...hearsay.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	before := n.views.View()
	n.views.Apply(hearsay.TopologyUpdated{View: &hearsay.View{Self: n.ID()}, Full: before == nil, Changed: members})
	var updates []replica.Update
	for _, m := range members {
		if before != nil {
			if last, _ := before.Get(m.ID); last.Status == m.Status {
				continue
			}
		}
		updates = append(updates, statusOf(m))
	}
	for _, r := range n.replicas {
		r.Feed(updates)
	}
	n.wake()
}

func statusOf(m hearsay.Member) replica.Update {
	switch {
	case m.Status.Live():
		return replica.Update{Kind: replica.Alive, Member: m.ID}
	case m.Status.IsGone():
		return replica.Update{Kind: replica.Died, Member: m.ID}
	}
	return replica.Update{Kind: replica.Hidden, Member: m.ID}
}

// Publish replaces the state of a member, in its generation, by what was written to a new replica. The node must have a
// replica of that type.
func (n *Node) Publish(m hearsay.Member, written hearsay.Replica) {
	changes, err := written.Attach(noHost{})
	if err != nil {
		panic(err)
	}
	updates := []replica.Update{{Kind: replica.Reset, Member: m.ID}}
	for _, ch := range changes {
		updates = append(updates, replica.Update{Member: m.ID, Generation: uint64(m.Generation), Change: ch})
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replicas[written.TypeID()].Feed(updates)
	n.wake()
}

// noHost takes the state out of a replica.
type noHost struct{}

// Self implements replica.Host.
func (noHost) Self() string { return "" }

// Write implements replica.Host.
func (noHost) Write([]state.Change) error { return nil }

// Restart shows a planned restart of a member in six steps, and calls pause after each. One step is publish, which may be nil.
func (n *Node) Restart(number int, publish func(hearsay.Member), pause func()) {
	m, _ := n.View().Get(Member(number).ID)
	show := func(status hearsay.Status, health hearsay.Health) {
		m.Status, m.Health = status, health
		n.Set(m)
		pause()
	}
	show(hearsay.StatusUp, hearsay.HealthUnhealthy)
	show(hearsay.StatusLeaving, hearsay.HealthUnhealthy)
	show(hearsay.StatusRemoved, hearsay.HealthUnreported)
	m.Generation++
	show(hearsay.StatusJoining, hearsay.HealthUnreported)
	if publish != nil {
		publish(m)
	}
	pause()
	show(hearsay.StatusUp, hearsay.HealthUnreported)
}

// Churn restarts 100 of 10,000 members in a minute of virtual time. It returns what the process has allocated in a second, and
// logs its CPU time. Both include the work of this package.
func (n *Node) Churn(t *testing.T, publish func(hearsay.Member)) (bytes uint64) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	cpu := rusage.CPU()
	for i := range 100 {
		n.Restart(100*i, publish, func() { <-time.After(100 * time.Millisecond) })
	}
	cpu = rusage.CPU() - cpu
	runtime.ReadMemStats(&after)
	bytes = (after.TotalAlloc - before.TotalAlloc) / 60
	t.Logf("each second takes %v of CPU time, and allocates %d KB", cpu/60, bytes/1000)
	return bytes
}

// wake wakes the loops over Views. The caller holds mu.
func (n *Node) wake() {
	close(n.changed)
	n.changed, n.waiting = make(chan struct{}), 0
}

// Settle waits until all loops over Views that have begun have handled the last change. It is for benchmarks, which
// lack synctest.Wait.
func (n *Node) Settle() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.waiting < n.loops {
		n.settled.Wait()
	}
}

// View implements hearsay.AnyNode.
func (n *Node) View() *hearsay.View {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.views.View()
}

// Members implements hearsay.AnyNode.
func (n *Node) Members() iter.Seq[hearsay.Member] { return n.View().Members() }

// Views implements hearsay.AnyNode.
func (n *Node) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	locked := func(f func()) {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
		n.settled.Broadcast()
	}
	return func(yield func(*hearsay.View) bool) {
		locked(func() { n.loops++ })
		defer locked(func() { n.loops-- })
		for ctx.Err() == nil {
			var view *hearsay.View
			var changed chan struct{}
			locked(func() { view, changed = n.views.View(), n.changed })
			if !yield(view) {
				return
			}
			locked(func() {
				if changed == n.changed {
					n.waiting++
				}
			})
			if n.WaitSignal(ctx, changed) != nil {
				return
			}
		}
	}
}

// AttachReplica implements hearsay.AnyNode.
func (n *Node) AttachReplica(r hearsay.Replica) (hearsay.Replica, error) {
	attached, err := n.AnyNode.AttachReplica(r)
	if err != nil {
		return attached, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replicas[r.TypeID()] = r
	for _, m := range n.views.View().Changes(nil) {
		r.Feed([]replica.Update{statusOf(m)})
	}
	return attached, nil
}
