package hearsay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/discard"
	"github.com/hearsay-gossip/hearsay/internal/node/eventlog"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/node/nodefiles"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Start opens the transport and starts to join the cluster. It does not wait until the
// node has joined; see [Node.WaitJoined]. Cancelling ctx aborts Start, but does not affect
// a running node.
//
// Start a node with the addresses of some other nodes. All nodes can use the same list:
//
//	node, err := hearsay.Start(ctx, hearsay.Config{
//		NodeID:    "node-1", // unique in the cluster, and the same after a restart
//		Cluster:   "prod",
//		Transport: udp.Config{Listen: netip.MustParseAddrPort("[::]:7946"), Insecure: true},
//		Seeds:     []string{"gossip.example.com:7946"},
//		DataDir:   "/var/lib/shop", // for the files of the node and its libraries
//	})
//	if err != nil {
//		return err
//	}
//	defer node.Close()
//	if err := node.WaitJoined(ctx); err != nil {
//		return err
//	}
//	for member := range node.Members() {
//		fmt.Println(member.ID, member.Status, member.Endpoints)
//	}
//
// The node contacts its seeds until one of them answers. A node without seeds, or with its own address as the only
// seed, starts a new cluster. Insecure allows plaintext; use a key or certificates in production.
//
// An error names the invalid field and the remedy. No goroutine or socket remains after an
// error. Seeds that do not answer and names that do not resolve are not errors, because
// the node tries again. Meanwhile it contacts the members in its state file.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("hearsay: start: %w", context.Cause(ctx))
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	if cfg.Seed == ([2]uint64{}) {
		cfg.Seed = [2]uint64{secureRand.Uint64(), secureRand.Uint64()}
	}
	log := logqueue.Wrap(cfg.Logger)
	resolver, err := cfg.resolver()
	if err != nil {
		return nil, err
	}
	file, err := nodefiles.OpenState(cfg.files(), log)
	if err != nil {
		return nil, err
	}
	var advertised address.Advertised
	t, err := cfg.opener().Open(transport.LocalNode{
		NodeID:     cfg.NodeID,
		Cluster:    cfg.Cluster,
		WireMin:    transport.MinWireVersion,
		WireMax:    transport.MaxWireVersion,
		Logger:     log,
		Advertised: advertised.On,
		FilePrefix: cfg.filePrefix(),
	})
	if err != nil {
		file.Release()
		return nil, cfg.openError(err)
	}
	n, err := newNode(ctx, cfg, resolver, file, t, log)
	if err != nil {
		file.Release()
		return nil, errors.Join(err, t.Close())
	}
	if !cfg.Observer {
		advertised.Follow(n.core.Addresses)
	}
	if err := n.begin(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("hearsay: start: %w", errortext.Cause(err)), n.Close())
	}
	return n, nil
}

// openError makes the error from opening a transport say where it comes from. The prefix of a built-in transport
// already does, and tells which of several has failed.
func (c Config) openError(err error) error {
	if _, isBuiltIn := errors.AsType[*setting.TransportError](err); isBuiltIn {
		return err
	}
	field := "Transport"
	if len(c.AdditionalTransports) > 0 {
		field = "Transport and AdditionalTransports"
	}
	return fmt.Errorf("hearsay: %s: %w", field, errortext.Cause(err))
}

// CheckFiles returns the errors that Start would return for files: the state file, and the keys and certificates of
// the transports. It opens no socket and changes no file, so it works while the node runs. Call Validate first.
// It accepts a missing DataDir, and does not find out whether Start may create it.
func (c Config) CheckFiles() error {
	c = c.withDefaults()
	err := nodefiles.CheckState(c.files(), c.Logger)
	for _, opener := range append([]transport.Opener{c.Transport}, c.AdditionalTransports...) {
		if files, ok := opener.(interface {
			CheckFiles(transport.LocalNode) error
		}); ok {
			err = errors.Join(err, files.CheckFiles(transport.LocalNode{NodeID: c.NodeID, Cluster: c.Cluster, Logger: c.Logger, FilePrefix: c.filePrefix()}))
		}
	}
	return err
}

func (c Config) files() nodefiles.Config {
	return nodefiles.Config{StateFile: c.StateFile, DataDir: c.DataDir, Cluster: c.Cluster, NodeID: c.NodeID}
}

// filePrefix puts the files of the transports beside the state file.
func (c Config) filePrefix() string {
	if c.StateFile == "" {
		return ""
	}
	return c.StateFile + "."
}

// resolver combines Seeds and Resolver.
func (c Config) resolver() (discovery.Resolver, error) {
	seeds, err := discovery.Seeds(c.Seeds...)
	switch {
	case err != nil:
		return nil, fmt.Errorf("hearsay: %w", setting.Errorf("{Seeds}: %w", errortext.Cause(err)))
	case c.Resolver == nil:
		return seeds, nil
	case len(c.Seeds) == 0:
		return c.Resolver, nil
	}
	return discovery.Join(seeds, c.Resolver), nil
}

// newNode creates a node with an open transport. It starts no goroutine.
func newNode(ctx context.Context, cfg Config, resolver discovery.Resolver, file *nodefiles.State, t transport.Transport, log *slog.Logger) (*Node, error) {
	info := t.Info()
	n := &Node{
		cfg:       cfg,
		transport: t,
		file:      file,
		log:       log,
		done:      make(chan struct{}),
	}
	n.running, n.stopRunning = context.WithCancel(context.Background())
	n.seeds = n.newSeedWatch(resolver)

	networks, err := cfg.networks(info)
	if err != nil {
		return nil, err
	}
	var targets []netip.AddrPort
	if slices.ContainsFunc(networks, address.Network.IsGuess) {
		targets = n.seeds.RouteTargets(ctx, file.Peers)
	}
	addresses := address.New(address.System{}, networks, targets)
	core := nodecore.Config{Config: cfg.coordinator(info, addresses.Endpoints()), File: file.AtStart(), LogsFindings: cfg.hasLog()}
	core.StartAloneAfter = cfg.StartAloneAfter
	if n.core, err = nodecore.New(core, n.driver()); err != nil {
		return nil, fmt.Errorf("hearsay: %w", errortext.Cause(err))
	}
	n.core.Addresses = addresses
	n.core.SetScheduler(n)
	n.core.SetClocks(n.clocks)
	n.quarantines.Restore(cfg.files(), log, n.core.Coordinator)
	if n.metadata, err = cfg.metadata(); err != nil {
		return nil, fmt.Errorf("hearsay: %w", setting.Errorf("{Roles}, {Labels} and {AppVersion}: %w", errortext.Cause(err)))
	}
	n.events = gossiper.NewStream(n.core.Coordinator.View())
	n.gossiper, err = gossiper.New(gossiper.Config{
		Transport:    t,
		Coordinator:  n.core.Ticker(),
		Publisher:    (*publisher)(n),
		TickInterval: cfg.TickInterval,
		OnEnd:        n.end,
		// There is no Logger, because a slow logger would delay the protocol. The node
		// logs events instead.
	})
	return n, err
}

// begin starts the goroutines of the node. When it returns, the node has sent its first requests to join to its saved
// members, and to its seeds if they are IP addresses.
func (n *Node) begin(ctx context.Context) error {
	if n.cfg.hasLog() {
		n.startLog()
	}
	if n.file.HasPath() {
		n.helpers.Go(func() { n.file.Keep(n.running, n.log) })
	}
	if n.quarantines.HasPath() {
		n.helpers.Go(func() { n.quarantines.Keep(n.running, n.View) })
	}
	if err := n.gossiper.Start(); err != nil {
		return err
	}
	if _, err := n.AttachReplica(n.metadata); err != nil {
		return err
	}
	n.core.AdvertiseStoredGroup(n.cfg.DataDir, nil)
	if !n.cfg.Observer {
		discard.Serve(n.core)
	}
	if err := n.seeds.Begin(ctx); err != nil {
		return err
	}
	if !n.cfg.Observer && (len(n.cfg.Seeds) > 0 || n.cfg.Resolver != nil) {
		n.goWhileRunning(n.watchJoin)
	}
	return nil
}

// logBuffer is the number of events that may wait for the logger.
const logBuffer = 1024

// startLog logs events on a separate goroutine, because a slow logger must not
// delay the protocol. It returns when the subscription has started, so that no
// later event is missing.
func (n *Node) startLog() {
	subscribed := make(chan struct{})
	n.helpers.Go(func() {
		begin := sync.OnceFunc(func() { close(subscribed) }) // every subscription receives a first event at once
		node := eventlog.Node{Logger: n.Logger(), ProbeInterval: n.core.ProbeInterval(), View: n.View, ExplainsSilence: n.seeds.Explains}
		eventlog.Write(node, n.events.Subscribe(context.Background(), logBuffer), begin)
	})
	<-subscribed
}

// goWhileRunning starts a helper after the loop has begun. The node may have ended by then, for example because
// its ID is in use. It then starts none: end may already be waiting for the helpers.
func (n *Node) goWhileRunning(helper func()) {
	n.starting.Lock()
	defer n.starting.Unlock()
	if n.running.Err() == nil {
		n.helpers.Go(helper)
	}
}

// configuredAddress returns the address to advertise for a network that is bound to
// bound. The zero value means that the configuration has none. Config.Advertise has the
// port of the preferred transport, so other networks use only its host.
func (c Config) configuredAddress(network string, bound, preferred netip.AddrPort) netip.AddrPort {
	if address, ok := c.AdvertiseBy[network]; ok {
		return address
	}
	if c.Advertise.IsValid() && bound != preferred {
		return netip.AddrPortFrom(c.Advertise.Addr(), 0)
	}
	return c.Advertise
}

// networks returns the networks on which a transport listens.
func (c Config) networks(info transport.Info) ([]address.Network, error) {
	for _, network := range slices.Sorted(maps.Keys(c.AdvertiseBy)) {
		if !slices.Contains(info.Networks, network) {
			return nil, fmt.Errorf("hearsay: AdvertiseBy has an address for %q, but the node listens on %s: remove it",
				network, strings.Join(info.Networks, " and "))
		}
	}
	var networks []address.Network
	for name, described := range info.ByNetwork() {
		bound := described.LocalAddr
		networks = append(networks, address.Network{
			Name: name, Bound: bound, Configured: c.configuredAddress(name, bound, info.LocalAddr), DialsFromOtherPorts: described.Reliable,
		})
	}
	return networks, nil
}

// isAdvertisable reports whether other nodes can use an address.
func isAdvertisable(a netip.AddrPort) bool {
	ip := a.Addr()
	return ip.IsValid() && !ip.IsUnspecified() && !ip.IsMulticast() && ip.Zone() == ""
}

// AddressUnreachable reports that members answer this node, but that none of them reaches it at the
// addresses that it advertises, and that the node knows no better one. All other members show it as
// dead until one reaches it. When one does, or the node has found another address, a second event
// has Recovered set.
//
// The usual causes are a firewall, a wrong Config.Advertise, and an address translation, such as that
// of a container, without Config.Advertise.
//
//	type AddressUnreachable struct {
//		Advertised []Endpoint     // the addresses that the node advertises
//		Observed   netip.AddrPort // the address from which members receive its messages; zero if none has answered
//		SharedWith string         // ID of another member that advertises the same address, or empty
//		Recovered  bool           // the addresses are right again
//	}
type AddressUnreachable = nodecore.AddressUnreachable

// AddressProblem returns the last [AddressUnreachable] event until the node has recovered from it. ok
// is false if there is none.
func (n *Node) AddressProblem() (problem AddressUnreachable, ok bool) { return n.core.AddressProblem() }
