package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// clusterFlags is a command that reads the view of a cluster. It either joins
// as an observer, with the configuration file of a node, or uses the admin API
// of a running node.
type clusterFlags struct {
	names             wording.Names
	host              host
	file, id          string
	certFile, keyFile string
	seeds             []string
	// timeout is the default of -timeout before parse, and its value afterwards.
	timeout time.Duration
	// admin is the address of the admin API, or empty for an observer.
	admin string
}

const clusterHelp = `

By default, the command reads a running node's view through its admin API (-admin), and the
observer flags are ignored.

With -config, the command joins the cluster as an observer instead, so no admin API is needed.
Pass the configuration file of any node, even a running one: the observer uses its own node ID
and port, and leaves the node's data untouched. It contacts that node and its seeds. Members
neither list nor probe an observer. HEARSAY_ environment variables override the file as usual.

Over QUIC or TCP with TLS, an observer needs its own certificate, signed by the cluster's CA:

  hearsay cert node -cluster NAME -id ops -dir DIR
  hearsay members -config FILE -id ops -cert DIR/ops.pem -key DIR/ops.key

Observers that run at the same time need different certificates.`

// register adds the flags. The field timeout has the default of -timeout.
func (c *clusterFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.file, "config", "", "join as an observer, using a node's configuration `file` or directory")
	flags.StringVar(&c.admin, "admin", "", adminHelp)
	flags.StringVar(&c.id, "id", "", "unique node `ID` of the observer; with TLS it must match the certificate (default: observer- and a random suffix)")
	flags.StringVar(&c.certFile, "cert", "", "PEM `file` with the observer's certificate (default: cert_file of tls, quic or tcp, with -id as {node_id})")
	flags.StringVar(&c.keyFile, "key", "", "PEM `file` with the observer's private key (default: key_file of tls, quic or tcp, with -id as {node_id})")
	flags.Func("seed", "additional seed for the observer, as `host` or host:port (repeatable)", daemon.AddSeeds(&c.seeds))
	cli.DurationVar(flags, &c.timeout, "timeout", cmp.Or(c.timeout, defaultTimeout), "maximum `time` to wait for the cluster")
}

// check checks the flags, and sets the default of -admin.
func (c *clusterFlags) check() error {
	switch {
	case c.timeout <= 0:
		return cli.Usagef("-timeout %v: give a positive duration", c.timeout)
	case c.file != "" && c.admin != "":
		return cli.Usagef("-config and -admin are both set: give -config to join as an observer, or -admin to use a node's view")
	case c.file != "":
		return nil
	}
	var err error
	c.admin, err = adminaddr.Find(c.admin)
	return err
}

func (c *clusterFlags) configuration(environ []string) (hearsay.Config, error) {
	s, _, err := settings.Load(c.file, environ, nil) // the file may be an agent's
	if err != nil {
		return hearsay.Config{}, err
	}
	networks := daemon.Networks(s)
	usesTLS := slices.Contains(networks, quic.NetworkName) || slices.Contains(networks, tcp.NetworkName) && !s.TCP.Insecure
	switch {
	case s.Transport == "memory":
		return hearsay.Config{}, fmt.Errorf("%s: transport is memory: it connects nodes within one process only", c.file)
	case c.id == s.Node.NodeID:
		return hearsay.Config{}, cli.Usagef("-id %s is the node of %s: give another node ID", c.id, c.file)
	case c.id == "" && usesTLS:
		return hearsay.Config{}, cli.Usagef("with QUIC or TCP, an observer needs its own certificate: create one and give -id, -cert and -key; see \"hearsay members -h\"")
	case c.id == "":
		c.id = randomID()
	}
	c.makeObserver(s, networks)
	if len(s.Node.Seeds) == 0 && s.SeedsFile == "" {
		return hearsay.Config{}, cli.Usagef("%s has no seeds, and its node has no fixed port: give -seed host:port", c.file)
	}
	c.recordFlags()
	c.names.Values = s.Values()
	cfg, err := s.Config()
	return cfg, c.names.Reword(err)
}

// recordFlags notes which settings the observer's flags override.
func (c *clusterFlags) recordFlags() {
	c.names.Record("node_id", "-id")
	if len(c.seeds) > 0 {
		c.names.Record("seeds", "-seed")
	}
	if c.certFile != "" {
		c.names.Record("quic.cert_file", "-cert")
		c.names.Record("tcp.cert_file", "-cert")
	}
	if c.keyFile != "" {
		c.names.Record("quic.key_file", "-key")
		c.names.Record("tcp.key_file", "-key")
	}
}

// makeObserver changes the settings of a node to the settings of an observer
// with the same cluster.
func (c *clusterFlags) makeObserver(s *config.Settings, networks []string) {
	node := &s.Node
	node.Seeds = slices.Concat(node.Seeds, withPorts(c.seeds), nodeAddresses(s, networks))
	node.NodeID, node.Observer, node.StateFile, node.DataDir = c.id, true, "", ""
	node.Roles, node.Labels, node.AppVersion, node.Services = nil, nil, "", nil
	node.Advertise, node.AdvertiseBy = netip.AddrPort{}, nil // they are the addresses of the node
	s.UDP.Listen, s.QUIC.Listen = c.host.observerAddress(s.UDP.Listen), c.host.observerAddress(s.QUIC.Listen)
	s.QUIC.CertFile = cmp.Or(c.certFile, s.QUIC.CertFile)
	s.QUIC.KeyFile = cmp.Or(c.keyFile, s.QUIC.KeyFile)
	s.TCP.Listen = c.host.observerAddress(s.TCP.Listen)
	if !s.TCP.Insecure {
		s.TCP.CertFile = cmp.Or(c.certFile, s.TCP.CertFile)
		s.TCP.KeyFile = cmp.Or(c.keyFile, s.TCP.KeyFile)
	}
}

// nodeAddresses returns the advertised and the bound addresses of the node in
// the settings. If the node is running, the observer can join through it, even
// if the file contains no seeds.
func nodeAddresses(s *config.Settings, networks []string) []string {
	var all []string
	// add adds an address with the first port that is not 0.
	add := func(ip netip.Addr, ports ...uint16) {
		port := slices.IndexFunc(ports, func(port uint16) bool { return port != 0 })
		if ip.IsValid() && ip.Zone() == "" && port >= 0 {
			all = append(all, netip.AddrPortFrom(ip, ports[port]).String())
		}
	}
	for _, network := range networks {
		listen := s.UDP.Listen
		switch network {
		case quic.NetworkName:
			listen = s.QUIC.Listen
		case tcp.NetworkName:
			listen = s.TCP.Listen
		}
		switch byNetwork, advertised := s.Node.AdvertiseBy[network], s.Node.Advertise; {
		case byNetwork.IsValid():
			add(byNetwork.Addr(), byNetwork.Port(), listen.Port())
		case network == s.Transport:
			add(advertised.Addr(), advertised.Port(), listen.Port())
		default:
			add(advertised.Addr(), listen.Port())
		}
		switch ip := listen.Addr(); ip {
		case netip.IPv4Unspecified():
			add(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listen.Port())
		case netip.IPv6Unspecified():
			add(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listen.Port())
			add(netip.IPv6Loopback(), listen.Port())
		default:
			add(ip, listen.Port())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// observerAddress returns the address on which the observer listens: the node's
// IP address if this host has it, else all addresses. The system chooses the
// port.
func (h host) observerAddress(listen netip.AddrPort) netip.AddrPort {
	ip := listen.Addr()
	switch {
	case h.canBind(ip):
	case ip.Is4():
		ip = netip.IPv4Unspecified()
	default:
		ip = netip.IPv6Unspecified()
	}
	return netip.AddrPortFrom(ip, 0)
}

// randomID returns a unique node ID.
func randomID() string {
	var b [6]byte
	_, _ = rand.Read(b[:]) // never returns an error
	return "observer-" + hex.EncodeToString(b[:])
}

// join starts the observer and waits until it has joined, or until ctx ends.
// The caller closes the node.
func (c *clusterFlags) join(ctx context.Context) (*hearsay.Node, error) {
	cfg, err := c.configuration(os.Environ())
	if err != nil {
		return nil, err
	}
	cfg.Logger = slog.New(slog.DiscardHandler) // the command reports problems itself
	node, err := c.host.Start(ctx, cfg)
	err = c.names.Reword(err)
	if e, ok := errors.AsType[*quic.CertificateError](err); ok && e.Field != "CRLFile" {
		return nil, fmt.Errorf("%w\nan observer needs its own certificate: run hearsay cert node -cluster %q -id %q "+
			"on the host with the CA key, and then give -id %s; give -cert and -key too if cert_file does not contain {node_id}",
			err, cfg.Cluster, cfg.NodeID, cfg.NodeID)
	}
	if err != nil {
		return nil, err
	}
	if err := node.WaitJoined(ctx); err != nil {
		findings, _ := node.Findings() // without them, the counters give hints
		_ = node.Close()               // completes the counters
		if problem := node.SeedError(); problem != nil {
			return nil, fmt.Errorf("%w; %w", err, problem)
		}
		hints := joinHints(node.Stats().Transport)
		for _, f := range findings {
			if f.Kind == diagnosis.PeerRefused {
				hints += "\n" + terminal.Printable(f.String())
			}
		}
		return nil, fmt.Errorf("%w; contacted %s%s", err, strings.Join(cfg.Seeds, ", "), hints)
	}
	return node, nil
}

// joinHints returns the likely reasons why no seed has answered, according to
// the counters of the transport.
func joinHints(s transport.Stats) string {
	var hints []string
	add := func(applies bool, hint string) {
		if applies {
			hints = append(hints, hint)
		}
	}
	dropped := func(cause transport.DropCause) bool { return s.Dropped[cause] > 0 }
	add(dropped(transport.DropWrongCluster), "a node of another cluster answers")
	add(dropped(transport.DropUnauthenticated), "the responses are encrypted with a different key, or the certificate is wrong")
	add(dropped(transport.DropVersion), "the responses use a different protocol version")
	add(dropped(transport.DropFiltered), "the allow and deny settings block the responses")
	add(s.HandshakesFailed > 0, fmt.Sprintf("%d handshakes have failed: no node is running there, or a certificate is wrong", s.HandshakesFailed))
	add(s.Notices > 0 && s.HandshakesFailed == 0, "the port is closed")
	if len(hints) == 0 {
		return "; is a node running there, with the same keys and cluster name, and does the firewall allow this host?"
	}
	return "; " + strings.Join(hints, "; ")
}

// source is the node whose view a command reads: an observer in this process, or a
// running node with an admin API.
type source interface {
	// WaitConvergedApartFromQuarantines waits until all live members have the same view, or with isPartial, until only
	// quarantines make their views differ.
	WaitConvergedApartFromQuarantines(ctx context.Context) (result hearsay.Converged, isPartial bool, err error)
	// Status returns the status of the node and its view.
	Status(ctx context.Context) (*admin.Status, error)
	// Diagnose asks all members what is wrong.
	Diagnose(ctx context.Context) (hearsay.Diagnosis, error)
	Close()
}

// observer is a source in this process.
type observer struct{ *hearsay.Node }

// WaitConvergedApartFromQuarantines implements source.
func (o observer) WaitConvergedApartFromQuarantines(ctx context.Context) (result hearsay.Converged, isPartial bool, err error) {
	return nodecore.Of(o.Node).WaitConvergedApartFromQuarantines(ctx)
}

// Status returns the status without the counters.
func (o observer) Status(context.Context) (*admin.Status, error) {
	agreement, err := o.Agreement()
	if err != nil {
		return nil, err
	}
	findings, err := o.Findings()
	return &admin.Status{
		Node: admin.Identity{ID: o.ID(), Cluster: o.Cluster(), Observer: true, Joined: o.Joined(), Isolated: o.Isolated()},
		View: o.View(), Agreement: &agreement, Findings: findings,
	}, err
}

// Close ends the observer.
func (o observer) Close() { _ = o.Node.Close() }

// connect returns the source for the command line. With -config, it joins the
// cluster before ctx ends. The caller closes the source.
func (c *clusterFlags) connect(ctx context.Context) (source, error) {
	if c.admin != "" {
		client, err := c.host.newClient(c.admin)
		if err != nil {
			return nil, err
		}
		return client, nil
	}
	node, err := c.join(ctx)
	if err != nil {
		return nil, err
	}
	return observer{node}, nil
}

// isInCluster reports whether a node has joined a cluster and has not ended.
func isInCluster(n *admin.Identity) bool { return n.Joined && n.Ended == "" }

// withPorts returns the addresses of seeds. A seed without a port has the default one.
func withPorts(seeds []string) []string {
	all := make([]string, len(seeds))
	for i, seed := range seeds {
		all[i] = discovery.WithPort(seed, config.DefaultPort)
	}
	return all
}
