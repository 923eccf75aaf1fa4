package main

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Bytes that a datagram adds to its envelope (docs/internals/formats.md). The counters of a transport do not
// include them.
const (
	plainFraming  = 5
	sealedFraming = 38
)

// clusterName is the cluster of all nodes.
const clusterName = "compare"

// label is the entry of a member's Metadata that an update changes.
const label = "meta"

// askMethod is the method of the comparison with gRPC.
var askMethod = hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("compare/ask")

// hearsayLibrary starts nodes over UDP. If key is nil, they use plaintext.
type hearsayLibrary struct {
	key        []byte
	jumboBytes int
}

func (l hearsayLibrary) start(id, seed string) (member, error) {
	transport, framing, err := l.transport()
	if err != nil {
		return nil, err
	}
	m, err := startHearsay(hearsay.Config{NodeID: id, Transport: transport}, seed, framing)
	if err != nil {
		return nil, err
	}
	return m, nil
}

func startHearsay(cfg hearsay.Config, seed string, framing uint64) (*hearsayMember, error) {
	cfg.Cluster = clusterName
	if seed != "" {
		cfg.Seeds = []string{seed}
	}
	cfg.Logger = slog.New(slog.DiscardHandler)
	node, err := hearsay.Start(context.Background(), cfg)
	if err != nil {
		return nil, err
	}
	return &hearsayMember{node: node, framing: framing}, nil
}

// transport returns the configuration of a transport and its framing in bytes.
func (l hearsayLibrary) transport() (udp.Config, uint64, error) {
	loopback := netip.MustParseAddrPort("127.0.0.1:0")
	if l.key == nil {
		return udp.Config{Listen: loopback, Insecure: true}, plainFraming, nil
	}
	keys, err := udp.NewKeyring(udp.Key(l.key))
	return udp.Config{Listen: loopback, Keys: keys, JumboBytes: l.jumboBytes}, sealedFraming, err
}

// tlsLibrary starts nodes over QUIC or TCP, with the certificates in a folder. Their traffic is that of the envelopes alone,
// without the headers, acknowledgements and handshakes of the transport.
type tlsLibrary struct {
	name string // nameQUIC or nameTCP
	dir  string
}

// issue writes the certificates of a cluster.
func (l tlsLibrary) issue(size int) error {
	ca, err := devca.New(clusterName, devca.Options{})
	if err != nil {
		return err
	}
	for i := range size {
		pair, err := ca.Issue(nodeID(i), devca.Options{})
		if err != nil {
			return err
		}
		if err := pair.Write(l.dir, false); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(l.dir, "ca.pem"), ca.Pair.CertPEM(), 0o600)
}

// files returns the paths of a node's certificate and key, and of the authority's certificate.
func (l tlsLibrary) files(id string) (cert, key, ca string) {
	return filepath.Join(l.dir, id+".pem"), filepath.Join(l.dir, id+".key"), filepath.Join(l.dir, "ca.pem")
}

func (l tlsLibrary) start(id, seed string) (member, error) {
	if l.name == nameQUIC {
		return l.startQUIC(id, seed)
	}
	cfg := tcp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")}
	cfg.CertFile, cfg.KeyFile, cfg.CAFile = l.files(id)
	m, err := startHearsay(hearsay.Config{NodeID: id, Transport: cfg}, seed, 0)
	if err != nil {
		return nil, err
	}
	m.isStream = true
	return m, nil
}

func (l tlsLibrary) startQUIC(id, seed string) (member, error) {
	cfg := quic.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")}
	cfg.CertFile, cfg.KeyFile, cfg.CAFile = l.files(id)
	m, err := startHearsay(hearsay.Config{NodeID: id, Transport: cfg}, seed, 0)
	if err != nil {
		return nil, err
	}
	return m, nil
}

type hearsayMember struct {
	node     *hearsay.Node
	framing  uint64
	isStream bool // the envelopes count as TCP payload
	// partial is the last view that has all members but does not show all of them as up.
	partial *hearsay.View
}

func (m *hearsayMember) address() string { return m.node.LocalAddr().String() }

func (m *hearsayMember) seesAll(n int) bool {
	view := m.node.View()
	if view.Len() != n || view == m.partial {
		return false
	}
	for member := range view.Members() {
		if member.Status != hearsay.StatusUp {
			m.partial = view
			return false
		}
	}
	m.partial = nil // it would count as heap of the node
	return true
}

func (m *hearsayMember) seesMeta(id, value string) (isSeen bool) {
	m.node.Metadata().View(id, func(metadata *hearsay.Metadata) { isSeen = metadata.Labels[label] == value })
	return isSeen
}

func (m *hearsayMember) seesLeave(id string) bool {
	other, _ := m.node.View().Get(id)
	return other.Status == hearsay.StatusLeaving || !other.Status.Live()
}

func (m *hearsayMember) seesGone(id string) bool {
	other, _ := m.node.View().Get(id)
	return !other.Status.Live()
}

func (m *hearsayMember) update(_ context.Context, value string) error {
	return m.node.Metadata().SetLabelsEntry(label, value)
}

func (m *hearsayMember) leave(ctx context.Context) error {
	return ignoreTimeout(ctx, m.node.Leave(ctx))
}

func (m *hearsayMember) crash() { _ = m.node.Close() }

func (m *hearsayMember) sent() traffic {
	stats := m.node.Stats().Transport
	if m.isStream {
		return traffic{packets: stats.Sent, streamBytes: stats.SentBytes}
	}
	return traffic{packets: stats.Sent, packetBytes: stats.SentBytes + stats.Sent*m.framing}
}
