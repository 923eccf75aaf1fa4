package gossiper_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// cluster is a cluster on one goroutine in virtual time.
type cluster struct {
	t       *testing.T
	network *memory.Network
	now     membership.Instant
	nodes   []*virtualNode
	// log holds the events of all nodes, in order.
	log bytes.Buffer
}

// virtualNode is one node of a cluster.
type virtualNode struct {
	*gossiper.Gossiper
	id          string
	cluster     *cluster
	transport   transport.Transport
	coordinator *membership.Coordinator
	isClosed    bool
}

// Publish writes the events to the log.
func (v *virtualNode) Publish(events ...membership.Event) {
	for _, event := range events {
		text, err := json.Marshal(event)
		if err != nil {
			v.cluster.t.Fatal(err)
		}
		fmt.Fprintf(&v.cluster.log, "%v %s %T %s\n", time.Duration(v.cluster.now), v.id, event, text)
	}
}

func newCluster(t *testing.T, seed uint64) *cluster {
	network, err := memory.NewNetwork(memory.NetworkConfig{
		Seed: seed,
		Link: memory.Link{Latency: 300 * time.Microsecond, Spread: 2 * time.Millisecond, Loss: 0.05, Duplicate: 0.02},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &cluster{t: t, network: network}
}

func (c *cluster) start(seed uint64, id string, seeds ...netip.AddrPort) *virtualNode {
	c.t.Helper()
	v := &virtualNode{id: id, cluster: c}
	var err error
	v.transport, err = memory.Config{Network: c.network}.Open(transport.LocalNode{NodeID: id, Cluster: "virtual"})
	if err != nil {
		c.t.Fatal(err)
	}
	v.coordinator, err = membership.New(membership.Config{
		ID: id, Cluster: "virtual", Seed: [2]uint64{seed, uint64(1 + len(c.nodes))},
		Endpoints: []membership.Endpoint{{Network: memory.NetworkName, Address: v.transport.Info().LocalAddr}},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	v.Gossiper, err = gossiper.New(gossiper.Config{
		Transport: v.transport, Coordinator: v.coordinator, Publisher: v,
		TickInterval: gossiper.DefaultTickInterval,
		WallClock:    func() time.Time { return time.Unix(0, int64(c.now)).UTC() },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes = append(c.nodes, v)
	v.coordinator.SetSeeds(c.now, seeds)
	if err := v.coordinator.Join(c.now); err != nil {
		c.t.Fatal(err)
	}
	v.step()
	return v
}

func (v *virtualNode) step() {
	if err := v.Step(v.cluster.now); err != nil {
		v.cluster.t.Errorf("%v: %s: %v", time.Duration(v.cluster.now), v.id, err)
	}
}

// run advances virtual time by d. It jumps to the next arrival or deadline.
func (c *cluster) run(d time.Duration) {
	end := c.now.Add(d)
	for {
		next := end
		if due, ok := c.network.Next(); ok {
			next = min(next, membership.Instant(due))
		}
		for _, v := range c.nodes {
			if !v.isClosed {
				next = min(next, v.Deadline())
			}
		}
		c.now = max(next, c.now)
		c.network.Advance(time.Duration(c.now))
		for _, v := range c.nodes {
			c.stepIfDue(v)
		}
		if c.now >= end {
			return
		}
	}
}

// stepIfDue steps a node if its transport is ready or its deadline has come.
func (c *cluster) stepIfDue(v *virtualNode) {
	isReady := false
	select {
	case <-v.transport.Ready():
		isReady = true
	default:
	}
	if v.isClosed || !isReady && v.Deadline() > c.now {
		return
	}
	v.step()
	if v.coordinator.Stopped() {
		c.kill(v)
	}
}

func (c *cluster) kill(v *virtualNode) {
	v.isClosed = true
	if err := v.transport.Close(); err != nil {
		c.t.Error(err)
	}
}

// live checks that the running nodes have equal views, and returns the number
// of members in them.
func (c *cluster) live() int {
	c.t.Helper()
	var first *membership.View
	for _, v := range c.nodes {
		switch view := v.View(); {
		case v.isClosed:
		case first == nil:
			first = view
		case view.Hash != first.Hash || view.Len() != first.Len():
			c.t.Errorf("%s sees %d members with hash %x, %s sees %d with hash %x",
				v.id, view.Len(), view.Hash, first.Self, first.Len(), first.Hash)
		}
	}
	return first.Len()
}

// history runs a cluster of five nodes for a minute, with a join through one
// seed, a leave, a crash and a restart. It returns the log of events.
func history(t *testing.T, seed uint64) []byte {
	seed = testenv.Seed(seed)
	c := newCluster(t, seed)
	first := c.start(seed, "a")
	address := first.transport.Info().LocalAddr
	for _, id := range []string{"b", "c", "d", "e"} {
		c.start(seed, id, address)
	}
	expect := func(situation string, want int) {
		t.Helper()
		if got := c.live(); got != want {
			t.Errorf("seed %d: %s: %d members, want %d", seed, situation, got, want)
		}
	}
	c.run(10 * time.Second)
	expect("after all joins", 5)
	if err := c.nodes[1].coordinator.Leave(c.now); err != nil {
		t.Error(err)
	}
	c.nodes[1].step()
	c.run(5 * time.Second)
	expect("after a leave", 4)
	c.kill(c.nodes[2])
	c.run(20 * time.Second)
	expect("after a crash", 3)
	c.start(seed, "c", address)
	c.run(25 * time.Second)
	expect("after the restart", 4)
	return c.log.Bytes()
}

func TestEqualSeedsGiveEqualRuns(t *testing.T) {
	for seed := range uint64(5) {
		first, second := history(t, seed), history(t, seed)
		if !bytes.Equal(first, second) {
			at := 0
			for at < min(len(first), len(second)) && first[at] == second[at] {
				at++
			}
			line := bytes.Count(first[:at], []byte("\n")) + 1
			t.Errorf("seed %d: two runs differ in line %d of their logs", testenv.Seed(seed), line)
		}
		if len(first) == 0 {
			t.Errorf("seed %d: the log is empty", testenv.Seed(seed))
		}
	}
	if bytes.Equal(history(t, 1), history(t, 2)) {
		t.Error("two seeds give the same run")
	}
}
