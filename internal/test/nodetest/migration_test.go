package nodetest_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// migration is a cluster that moves from one network to another.
type migration struct {
	t        *testing.T
	udp      *memory.Network
	quic     *memory.Network
	nodes    []*hearsay.Node
	watchers sync.WaitGroup

	mu sync.Mutex
	// unexpected has the events that must not occur, and fallbacks those of fallback
	// routes.
	unexpected []string
	fallbacks  []string
}

const migrationNodes = 5

func newMigration(t *testing.T, link memory.Link) *migration {
	t.Helper()
	m := &migration{t: t, nodes: make([]*hearsay.Node, migrationNodes)}
	for _, network := range []struct {
		name string
		at   **memory.Network
	}{{"udp", &m.udp}, {"quic", &m.quic}} {
		made, err := memory.NewNetwork(memory.NetworkConfig{
			Name: network.name, Seed: testenv.Seed(1), ReportUnreachable: true, VerifyIdentities: network.name == "quic", Link: link,
		})
		if err != nil {
			t.Fatal(err)
		}
		*network.at = made
		go func() { _ = memory.Drive(t.Context(), made, time.Millisecond) }()
	}
	t.Cleanup(m.watchers.Wait)
	return m
}

// address is the address of the i-th node on a network.
func (m *migration) address(network *memory.Network, i int) netip.AddrPort {
	port := uint16(7946)
	if network == m.quic {
		port = 7947
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}), port)
}

// restart ends the i-th node if it runs, and starts it on the given networks. The first
// one is the preferred network.
func (m *migration) restart(i int, seeds *memory.Network, networks ...*memory.Network) *hearsay.Node {
	m.t.Helper()
	if old := m.nodes[i]; old != nil {
		if err := old.Leave(testenv.Context(m.t)); err != nil {
			m.t.Fatal(err)
		}
	}
	var openers []transport.Opener
	for _, network := range networks {
		openers = append(openers, memory.Config{Network: network, Address: m.address(network, i)})
	}
	n := start(m.t, hearsay.Config{
		NodeID: fmt.Sprintf("n%d", i+1), Cluster: cluster,
		Transport: openers[0], AdditionalTransports: openers[1:],
		Labels: map[string]string{"shard": fmt.Sprint(i)},
		Seeds:  []string{m.address(seeds, 0).String(), m.address(seeds, 1).String()},
	})
	m.nodes[i] = n
	m.watchers.Go(func() { m.watch(n) })
	if i > 0 || seeds != m.udp {
		if err := n.WaitJoined(testenv.Context(m.t)); err != nil {
			m.t.Fatalf("%s: %v", n.ID(), err)
		}
	}
	return n
}

// watch records the events of a node that must not occur during a migration, and its
// fallback routes.
func (m *migration) watch(n *hearsay.Node) {
	for event := range n.Events(context.Background(), 1024) {
		unexpected := ""
		switch e := event.(type) {
		case hearsay.MemberStatusChanged:
			if e.Member.Status == hearsay.StatusSuspect || e.Member.Status == hearsay.StatusDead {
				unexpected = fmt.Sprintf("%s %v", e.Member.ID, e.Member.Status)
			}
		case hearsay.Isolated, hearsay.Superseded, hearsay.Evicted:
			unexpected = fmt.Sprintf("%#v", e)
		case hearsay.FallbackRouteUsed:
			m.mu.Lock()
			m.fallbacks = append(m.fallbacks, strings.Join([]string{n.ID(), e.Network, e.Member, e.Fallback}, " "))
			m.mu.Unlock()
		}
		if unexpected != "" {
			m.mu.Lock()
			m.unexpected = append(m.unexpected, n.ID()+": "+unexpected)
			m.mu.Unlock()
		}
	}
}

// check compares the views and the metadata on all nodes, and fails after an unexpected
// event.
func (m *migration) check(step string) {
	m.t.Helper()
	awaitAll(m.t, m.nodes...)
	for _, n := range m.nodes {
		for i, other := range m.nodes {
			awaitShard(m.t, n, other.ID(), fmt.Sprint(i))
		}
	}
	after(10 * time.Second) // long enough for an accusation
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.unexpected) > 0 {
		m.t.Errorf("%s: %v", step, m.unexpected)
	}
}

func TestClusterMigratesToAnotherNetworkByRollingRestarts(t *testing.T) {
	testenv.Slow(t)
	for name, link := range map[string]memory.Link{
		"perfect networks": {},
		"lossy networks":   {Latency: 5 * time.Millisecond, Spread: 20 * time.Millisecond, Loss: 0.1, Duplicate: 0.05},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) { newMigration(t, link).run() })
		})
	}
}

// run restarts all nodes once for each step of a migration.
func (m *migration) run() {
	m.t.Helper()
	for _, step := range []struct {
		name     string
		seeds    *memory.Network
		networks []*memory.Network
	}{
		{"udp", m.udp, []*memory.Network{m.udp}},
		{"udp and quic", m.udp, []*memory.Network{m.udp, m.quic}},
		{"quic and udp, with udp seeds", m.udp, []*memory.Network{m.quic, m.udp}},
		{"quic and udp, with quic seeds", m.quic, []*memory.Network{m.quic, m.udp}},
		{"quic", m.quic, []*memory.Network{m.quic}},
	} {
		for i := range m.nodes {
			m.restart(i, step.seeds, step.networks...)
		}
		m.check(step.name)
	}
	for _, n := range m.nodes {
		for member := range n.Members() {
			if len(member.Endpoints) != 1 || member.Endpoints[0].Network != "quic" {
				m.t.Errorf("%s sees %s at %v", n.ID(), member.ID, member.Endpoints)
			}
		}
		networks := n.Stats().Networks
		if len(networks) != 1 || networks["quic"].Received == 0 {
			m.t.Errorf("%s has the counters %v", n.ID(), networks)
		}
	}
}

// A firewall may still block the port of the preferred network. The member must stay
// up, because the others reach it on the fallback route, and they must report this.
func TestBlockedPortIsReportedAndCausesNoDeath(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		name   string
		others func(*migration) []*memory.Network
	}{
		{"before the others migrate", func(m *migration) []*memory.Network { return []*memory.Network{m.udp, m.quic} }},
		{"after the others have migrated", func(m *migration) []*memory.Network { return []*memory.Network{m.quic, m.udp} }},
	} {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				m := newMigration(t, memory.Link{})
				for i := range m.nodes {
					m.restart(i, m.udp, test.others(m)...)
				}
				closed := m.address(m.quic, 0)
				m.quic.Cut(closed, netip.AddrPort{})
				m.quic.Cut(netip.AddrPort{}, closed)
				first := m.restart(0, m.udp, m.quic, m.udp)
				after(time.Minute)
				m.check("with a blocked port")
				if got := first.Stats().Membership.FallbackAnswers; got < 10 {
					t.Errorf("%d probes used the fallback route, want at least 10", got)
				}
				m.mu.Lock()
				for _, other := range []string{"n2", "n3", "n4", "n5"} {
					if want := "n1 quic " + other + " udp"; !slices.Contains(m.fallbacks, want) {
						t.Errorf("no event %s in %q", want, m.fallbacks)
					}
				}
				m.mu.Unlock()
				// Updates reach the member and leave it.
				for _, n := range []*hearsay.Node{first, m.nodes[2]} {
					if err := n.Metadata().SetLabelsEntry("shard", "moved"); err != nil {
						t.Fatal(err)
					}
					for _, other := range m.nodes {
						awaitShard(t, other, n.ID(), "moved")
					}
				}
			})
		})
	}
}

// awaitShard waits until a node sees the value of another node's label "shard".
func awaitShard(t *testing.T, n *hearsay.Node, id, shard string) {
	t.Helper()
	for range n.Metadata().Changes(testenv.Context(t)) {
		if metadata, ok := n.Metadata().Of(id); ok && metadata.Labels["shard"] == shard {
			return
		}
	}
	t.Errorf("%s does not see the label of %s", n.ID(), id)
}

func TestStartOpensAllTransportsOrNone(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		if err != nil {
			t.Fatal(err)
		}
		address := memory.Config{Network: network, Address: netip.MustParseAddrPort("10.0.0.1:7946")}
		cfg := hearsay.Config{
			NodeID: "a", Cluster: cluster, Transport: address, AdditionalTransports: []transport.Opener{memory.Config{Network: network}},
		}
		if _, err := hearsay.Start(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), `Transport and AdditionalTransports: Transports[1] has the network "memory"`) {
			t.Errorf("two transports of one kind: %v", err)
		}
		cfg.AdditionalTransports, cfg.AdvertiseBy = nil, map[string]netip.AddrPort{"udp": netip.MustParseAddrPort("10.0.0.1:1")}
		if _, err := hearsay.Start(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), `AdvertiseBy has an address for "udp"`) {
			t.Errorf("address for another network: %v", err)
		}
		cfg.AdvertiseBy = nil
		n := start(t, cfg) // the errors above have released the address
		if at, ok := n.LocalAddrOf("memory"); !ok || at != address.Address {
			t.Errorf("LocalAddrOf(memory) is %v, %v", at, ok)
		}
		if at, ok := n.LocalAddrOf("udp"); ok {
			t.Errorf("LocalAddrOf(udp) is %v", at)
		}
	})
}
