package sharded

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The sender has 9 changes. The receiver has restarted, and its copy 2 has replaced its copy 1.
func TestReplyProvesOnlyWhatItsCopyHasGot(t *testing.T) {
	for _, test := range []struct {
		name                string
		known               peer
		pushedTo, upTo, got uint64
		isEqual             bool
		want                peer
	}{
		{"first push", peer{}, 0, 9, 2, false, peer{copy: 2}},
		{"first push to an equal copy", peer{}, 0, 9, 2, true, peer{copy: 2, sent: 9, isFollowing: true}},
		{"two first pushes", peer{copy: 2}, 0, 9, 2, false, peer{copy: 2}},
		{"entries", peer{copy: 2}, 2, 9, 2, false, peer{copy: 2, sent: 9, isFollowing: true}},
		{"restart", peer{copy: 1, sent: 8, isFollowing: true}, 1, 9, 2, false, peer{copy: 2}},
		{"two pushes for the old copy", peer{copy: 2}, 1, 9, 2, false, peer{copy: 2}},
		{"the new copy was equal earlier", peer{copy: 1, sent: 9}, 1, 5, 2, true, peer{copy: 2, sent: 5, isFollowing: true}},
		{"late reply", peer{copy: 2, sent: 8}, 2, 5, 2, false, peer{copy: 2, sent: 8, isFollowing: true}},
		{"late reply of the old copy", peer{copy: 2}, 1, 9, 1, true, peer{copy: 2}},
		{"late reply of a forgotten copy", peer{}, 1, 9, 1, true, peer{}},
	} {
		sh := &shard{entries: entries{changes: 9}, copy: 7, peers: map[string]peer{"b": test.known}}
		m := &batch{ShardPush: &shardedv1.ShardPush{Copy: 7, ReceiverCopy: test.pushedTo}, upTo: test.upTo, hasRest: true}
		isSent := sh.noteReply("b", m, &shardedv1.ShardReply{Copy: test.got, IsEqual: test.isEqual})
		if got := sh.peer("b"); !got.equals(test.want) || isSent != (test.want.sent == 9) {
			t.Errorf("%s: got %+v and isSent %v, want %+v", test.name, got, isSent, test.want)
		}
	}
}

// tap sees the pushes of a cluster with one shard.
type tap struct {
	*cluster
	// before and after run in the sender, and can wait. An error of before fails the push. Both may be nil.
	before func(from, to *sim.Node, m *shardedv1.ShardPush) error
	after  func(from, to *sim.Node, m *shardedv1.ShardPush)
}

const tappedKeys = 5

// startTap starts a cluster with some keys, and returns its members in the order of cluster.roles.
func startTap(t *testing.T, nodes, copies int) (*tap, []*sim.Node) {
	p := &tap{}
	p.cluster = simulate(t, setup{seed: testenv.Seed(1), nodes: nodes, copies: copies, shards: 1, change: func(n *sim.Node, config *Config) Node {
		config.Client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) { return p.send(n, r) })
		return n
	}})
	for i := range tappedKeys {
		p.must(http.MethodPut, p.Node("n0"), fmt.Sprint(i), "x")
	}
	return p, p.roles("")
}

func (p *tap) send(from *sim.Node, r *http.Request) (*http.Response, error) {
	transport := from.Client().Transport
	if r.URL.Path != Path || p.cluster == nil {
		return transport.RoundTrip(r)
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	m := &shardedv1.ShardPush{}
	if err := m.Unmarshal(body); err != nil {
		return nil, err
	}
	var to *sim.Node
	for member := range from.Members() {
		if address, _ := member.Service("http"); address.String() == r.URL.Host {
			to = p.Node(member.ID)
		}
	}
	if p.before != nil {
		if err := p.before(from, to, m); err != nil {
			return nil, err
		}
	}
	response, err := transport.RoundTrip(r)
	if p.after != nil {
		p.after(from, to, m)
	}
	return response, err
}

// wantKeys checks that some members have all keys of startTap.
func (p *tap) wantKeys(nodes ...*sim.Node) {
	p.t.Helper()
	for _, n := range nodes {
		if got := len(p.stores[n.ID()]); got < tappedKeys {
			p.t.Errorf("%v: %v has %d of %d keys", p.Now(), n, got, tappedKeys)
		}
	}
}

// The holder asks the new second owner for its copy. A change that waits for the old one asks, too.
func TestOverlappingFirstPushesFillTheCopy(t *testing.T) {
	p, nodes := startTap(t, 3, 2)
	holder, third := nodes[0], nodes[2]
	p.SetLink(holder, third, sim.Link{Latency: 2 * retryInterval})
	nodes[1].Crash()
	p.until(func() bool { return p.services[holder.ID()].shards.Owners(nil)[1] == third.ID() })
	p.must(http.MethodPut, holder, "other", "x")
	p.until(p.isSettled)
	p.checkCopies()
}

// The second owner stops, and is still the only follower. While the holder sends a change to it in vain, a reply of
// the new second owner arrives, which is older than the change.
func TestLateFollowerDoesNotConfirmAChange(t *testing.T) {
	p, nodes := startTap(t, 3, 2)
	holder, second, third := nodes[0], nodes[1], nodes[2]
	sh, isFilled, isChanged := p.services[holder.ID()].all[0], false, false
	p.after = func(from, to *sim.Node, m *shardedv1.ShardPush) {
		if from == holder && to == third && len(m.Entries) == tappedKeys {
			isFilled = true
			_ = from.Await(t.Context(), func() bool { return isChanged })
		}
	}
	_ = second.SetHealth(hearsay.HealthUnhealthy)
	p.until(func() bool { return isFilled })
	p.before = func(from, to *sim.Node, _ *shardedv1.ShardPush) error {
		if from != holder || to != second {
			return nil
		}
		isChanged = true
		_ = from.Await(t.Context(), func() bool { return sh.peer(third.ID()).isFollowing })
		return io.ErrUnexpectedEOF
	}
	p.in(holder, func() {
		err := p.services[holder.ID()].Do(t.Context(), "other", func(uint64) { p.stores[holder.ID()]["other"] = []byte("x") })
		if err != nil || p.stores[third.ID()]["other"] == nil {
			t.Errorf("Do returns %v, and the other copy has %q", err, p.stores[third.ID()])
		}
	})
}

// The next holder loses its copy just before it gets the shard.
func TestEmptyCopyDoesNotTakeTheShard(t *testing.T) {
	p, nodes := startTap(t, 2, 1)
	next, isLost := nodes[1], false
	p.before = func(_, _ *sim.Node, m *shardedv1.ShardPush) error {
		if m.Take > 0 && !isLost {
			p.loseCopy(next, 0)
			isLost = true
			p.client.Pause(takeTimeout)    // without its answer, no member takes the shard by time
			sleep(nodes[0], takeTimeout/2) // the next holder has claimed the shard then
		}
		return nil
	}
	_ = nodes[0].SetHealth(hearsay.HealthUnhealthy)
	p.until(func() bool { return isLost && p.services[next.ID()].shards.HoldsShard(0) })
	p.wantKeys(next)
}

// The holder loses its copy just before the previous one asks whether it may drop its data.
func TestEmptyHolderLetsNobodyDropData(t *testing.T) {
	p, nodes := startTap(t, 2, 1)
	next, isLost := nodes[1], false
	p.before = func(from, _ *sim.Node, m *shardedv1.ShardPush) error {
		if s := p.services[from.ID()]; from == nodes[0] && m.Take == 0 && !s.all[0].wasFirst && !isLost {
			_ = from.Await(t.Context(), func() bool { return p.services[next.ID()].shards.HoldsShard(0) })
			p.loseCopy(next, 0)
			isLost = true
		}
		return nil
	}
	if err := p.stop(nodes[0]); err != nil || !isLost {
		t.Fatalf("Stop returns %v, and the copy was lost: %v", err, isLost)
	}
	p.wantKeys(next)
}

func TestMemberKeepsItsDataUntilAllOwnersHaveIt(t *testing.T) {
	p, nodes := startTap(t, 3, 2)
	s := p.services[nodes[0].ID()]
	if !s.mayDrop(s.all[0], nodes[2].ID()) {
		t.Error("all owners have all changes, and the third member may not drop its data")
	}
	s.record(s.all[0], "other", s.shards.Fence(0))
	if s.mayDrop(s.all[0], nodes[2].ID()) {
		t.Error("the second owner lacks a change, and the third member may drop its data")
	}
}
