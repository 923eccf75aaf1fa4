package nettest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var loopback = netip.MustParseAddrPort("127.0.0.1:0")

const clusterName = "nettest"

// testNode is a node in this process. It records the members that it has reported as
// suspect or dead.
type testNode struct {
	*hearsay.Node
	box  *middlebox // nil if the node has no middlebox
	keys *udp.Keyring

	watching  sync.WaitGroup
	mu        sync.Mutex
	suspected []string // such as "n1 dead"
}

// startUDPNode starts a node over UDP. If keys is nil, it uses plaintext.
func startUDPNode(t *lab, id string, keys *udp.Keyring, box *middlebox, seeds ...*testNode) *testNode {
	t.Helper()
	b := startNode(t, id, udp.Config{Conn: listen(t), Keys: keys, Insecure: keys == nil}, box, seeds...)
	b.keys = keys
	return b
}

// startNode starts a node and waits until it has joined. If box is not nil, the other nodes
// reach it only through box.
func startNode(t *lab, id string, opener transport.Opener, box *middlebox, seeds ...*testNode) *testNode {
	t.Helper()
	config := hearsay.Config{
		NodeID: id, Cluster: clusterName, ProbeInterval: probeInterval, PauseTolerance: pauseTolerance,
		Transport: opener, Seed: [2]uint64{t.random.Uint64(), t.random.Uint64()},
	}
	if box != nil {
		config.Advertise = box.address()
	}
	for _, seed := range seeds {
		config.Seeds = append(config.Seeds, seed.publicAddress().String())
	}
	node, err := hearsay.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	b := &testNode{Node: node, box: box}
	if box != nil {
		box.setNode(node.LocalAddr())
	}
	b.watching.Go(b.watch)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s has generation %v: %.2000s", id, node.Generation(), node.View())
		}
		_ = node.Close()
		b.watching.Wait()
	})
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := node.WaitJoined(ctx); err != nil {
		t.Fatalf("%s: %v", id, err)
	}
	return b
}

// publicAddress returns the address at which other nodes reach b.
func (b *testNode) publicAddress() netip.AddrPort {
	if b.box != nil {
		return b.box.address()
	}
	return b.LocalAddr()
}

// leave ends the node. A member must confirm the leave.
func (b *testNode) leave(t *lab) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := b.Leave(ctx); err != nil {
		t.Fatal(err)
	}
}

// watch records status changes until the node ends.
func (b *testNode) watch() {
	for event := range b.Events(context.Background(), 1024) {
		if e, ok := event.(hearsay.MemberStatusChanged); ok && (e.Member.Status == hearsay.StatusSuspect || e.Member.Status == hearsay.StatusDead) {
			b.mu.Lock()
			b.suspected = append(b.suspected, fmt.Sprintf("%s %v", e.Member.ID, e.Member.Status))
			b.mu.Unlock()
		}
	}
}

// suspicions returns the members that b has reported as suspect or dead.
func (b *testNode) suspicions() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.suspected)
}

// wantNoSuspicion waits until the nodes would have detected a failure. It fails the test if their
// views differ then, or if a node has ever reported a member as suspect or dead.
func wantNoSuspicion(t *lab, nodes ...*testNode) {
	t.Helper()
	time.Sleep(detectionTime)
	synctest.Wait()
	for _, b := range nodes {
		if reported := b.suspicions(); len(reported) > 0 {
			t.Errorf("%s has reported %v", b.ID(), reported)
		}
		if !hasView(b, nodes) {
			t.Errorf("the view of %s differs from the others: %v", b.ID(), members(b.View()))
		}
	}
}

// wantNoSuspicion can fail only if it waits as long as this takes.
func TestSilentMemberIsSuspectedWithinDetectionTime(t *testing.T) {
	inMemory(t, func(t *lab) {
		nodes := startCluster(t, maxMembers)
		if err := nodes[0].Close(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(detectionTime)
		for _, b := range nodes[1:] {
			if len(b.suspicions()) == 0 {
				t.Errorf("%s has reported nothing within %v", b.ID(), detectionTime)
			}
		}
	})
}

// startCluster starts sealed nodes, each behind a middlebox, and waits until their views
// agree.
func startCluster(t *lab, count int) []*testNode {
	t.Helper()
	key := udp.NewKey()
	var nodes []*testNode
	for i := range count {
		keys, err := udp.NewKeyring(key)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, startUDPNode(t, fmt.Sprintf("n%d", i+1), keys, newMiddlebox(t), nodes...))
	}
	nodesAgree(t, nodes...)
	return nodes
}

// nodesAgree waits until the view of each node contains exactly these nodes, all with the
// status up and the right generation.
func nodesAgree(t *lab, nodes ...*testNode) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for _, b := range nodes {
		done := false
		for range b.Events(ctx, 64) {
			if done = hasView(b, nodes); done {
				break
			}
		}
		if !done {
			t.Fatalf("the view of %s differs from the others: %v", b.ID(), members(b.View()))
		}
	}
}

// hasView reports whether the view of b contains exactly these nodes.
func hasView(b *testNode, nodes []*testNode) bool {
	view := b.View()
	if view.Len() != len(nodes) {
		return false
	}
	for _, other := range nodes {
		m, ok := view.Get(other.ID())
		if !ok || m.Status != hearsay.StatusUp || m.Generation != other.Generation() {
			return false
		}
	}
	return true
}

func members(view *hearsay.View) (all []string) {
	for m := range view.Members() {
		all = append(all, fmt.Sprintf("%s %v", m.ID, m.Status))
	}
	return all
}

// dropped returns the number of datagrams that the node has dropped for a cause.
func (b *testNode) dropped(cause transport.DropCause) uint64 {
	return b.Stats().Transport.Dropped[cause]
}
