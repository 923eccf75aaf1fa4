package main

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// cluster starts nodes in a bubble and waits until they have the same view.
func cluster(t *testing.T, open func(id string) transport.Opener, ids ...string) []*gossip.Node {
	t.Helper()
	ctx := testenv.Context(t)
	var nodes []*gossip.Node
	for _, id := range ids {
		cfg := gossip.Config{NodeID: id, Cluster: "test", Transport: open(id), Zone: "eu"}
		if len(nodes) > 0 {
			cfg.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		node, err := startInMemory(ctx, t, cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		if err := node.WaitJoined(ctx); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, node)
	}
	if seen, err := nodes[len(nodes)-1].WaitConverged(ctx); err != nil || seen.Members != len(ids) {
		t.Fatal(seen, err)
	}
	return nodes
}

func plain(string) transport.Opener { return udp.Config{Listen: loopback, Insecure: true} }

// configure writes the configuration file of a node and returns its name.
func configure(t *testing.T, format string, args ...any) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "cluster: test\nnode_id: a\n"+format, args...), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestObserverConfigOmitsNodeSettings(t *testing.T) {
	file := configure(t, `
transport: udp
zone: eu
roles: [db]
labels: {shard: "7"}
services: {http: 8080}
agent: {checks: ["web=tcp://127.0.0.1:8080"]}
app_version: "1"
advertise: 192.0.2.1:0
state_file: no/such/folder/{node_id}
seeds: [seed.example.com:7946]
probe_interval: 2s
udp:
  listen: 127.0.0.1:7946
  insecure: true
`)
	o := clusterFlags{host: host{canBind: netip.Addr.IsLoopback}, file: file, seeds: []string{"192.0.2.2:1"}}
	cfg, err := o.configuration(nil)
	if err != nil {
		t.Fatal(err)
	}
	if !cfg.Observer || !strings.HasPrefix(cfg.NodeID, "observer-") || cfg.StateFile != "" || cfg.Advertise.IsValid() ||
		cfg.Cluster != "test" || cfg.ProbeInterval != 2*time.Second {
		t.Errorf("%+v", cfg)
	}
	if listen := cfg.Transport.(udp.Config).Listen; listen != loopback {
		t.Errorf("it listens on %v", listen)
	}
	want := []string{"seed.example.com:7946", "192.0.2.2:1", "127.0.0.1:7946", "192.0.2.1:7946"}
	if !slices.Equal(cfg.Seeds, want) {
		t.Errorf("seeds %v, want %v", cfg.Seeds, want)
	}
	again := clusterFlags{host: host{canBind: netip.Addr.IsLoopback}, file: file}
	if other, err := again.configuration(nil); err != nil || other.NodeID == cfg.NodeID {
		t.Errorf("two observers have the id %s (%v)", cfg.NodeID, err)
	}
}

func TestObserverUsesConfiguredNodeAsSeed(t *testing.T) {
	for _, test := range []struct {
		name, config string
		want         []string
	}{
		{"one address", "transport: udp\nudp: {listen: '192.0.2.1:7946', insecure: true}", []string{"192.0.2.1:7946"}},
		{"all IPv4 addresses", "transport: udp\nudp: {listen: '0.0.0.0:7946', insecure: true}", []string{"127.0.0.1:7946"}},
		{"all IPv4 and IPv6 addresses", "transport: udp\nudp: {listen: '[::]:7946', insecure: true}", []string{"127.0.0.1:7946", "[::1]:7946"}},
		{"another advertised address", "transport: udp\nadvertise: 192.0.2.1:80\nudp: {listen: '0.0.0.0:7946', insecure: true}",
			[]string{"127.0.0.1:7946", "192.0.2.1:80"}},
		{"two transports", "transport: udp\nadditional_transports: [quic]\nadvertise: 192.0.2.1:80\n" +
			"udp: {listen: '0.0.0.0:7946', insecure: true}\n" +
			"quic: {listen: '0.0.0.0:7947', advertise: '192.0.2.3:0', cert_file: a, key_file: b, ca_file: c}",
			[]string{"127.0.0.1:7946", "127.0.0.1:7947", "192.0.2.1:80", "192.0.2.3:7947"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := clusterFlags{host: host{canBind: netip.Addr.IsLoopback}, file: configure(t, "%s\n", test.config), id: "ops"}
			cfg, err := o.configuration(nil)
			if err != nil || !slices.Equal(cfg.Seeds, test.want) {
				t.Errorf("seeds %v, want %v (%v)", cfg.Seeds, test.want, err)
			}
		})
	}
}

// The file may come from another host. An observer on this host cannot bind
// that host's address.
func TestObserverAddress(t *testing.T) {
	testenv.Kernel(t)
	for listen, want := range map[string]string{
		"127.0.0.1:7946":      "127.0.0.1:0",
		"192.0.2.1:7946":      "0.0.0.0:0",
		"[2001:db8::1]:7946":  "[::]:0",
		"0.0.0.0:7946":        "0.0.0.0:0",
		"198.51.100.254:7946": "0.0.0.0:0",
	} {
		if got := thisHost().observerAddress(netip.MustParseAddrPort(listen)); got.String() != want {
			t.Errorf("for %s: %v, want %s", listen, got, want)
		}
	}
}

func TestJoinHints(t *testing.T) {
	drop := func(cause transport.DropCause) (s transport.Stats) {
		s.Dropped[cause] = 1
		return s
	}
	for want, stats := range map[string]transport.Stats{
		"the same keys and cluster name": {},
		"another cluster":                drop(transport.DropWrongCluster),
		"with a different key":           drop(transport.DropUnauthenticated),
		"different protocol version":     drop(transport.DropVersion),
		"allow and deny":                 drop(transport.DropFiltered),
		"2 handshakes have failed":       {HandshakesFailed: 2, Notices: 2},
		"the port is closed":             {Notices: 1},
	} {
		if got := joinHints(stats); !strings.Contains(got, want) || strings.Count(got, "; ") > 2 {
			t.Errorf("%+v: %q, want %q in it", stats, got, want)
		}
	}
}

// authorized creates certificates in dir. It returns a function that opens the
// transport of a node.
func (h host) authorized(t *testing.T, dir string) func(id string) transport.Opener {
	t.Helper()
	if code, _, errs := h.invoke(t, "cert", "ca", "-cluster", "test", "-dir", dir); code != exitDone {
		t.Fatal(errs)
	}
	ca, err := devca.Read("test", dir)
	if err != nil {
		t.Fatal(err)
	}
	return func(id string) transport.Opener {
		if code, _, errs := h.invoke(t, "cert", "node", "-cluster", "test", "-id", id, "-dir", dir); code != exitDone {
			t.Fatal(errs)
		}
		return quic.Config{Listen: loopback, CAFile: ca.Pair.CertFile(dir),
			CertFile: filepath.Join(dir, id+".pem"), KeyFile: filepath.Join(dir, id+".key")}
	}
}
