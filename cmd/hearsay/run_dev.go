package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// devCluster is the default name of a cluster, so that an agent can join.
	devCluster = "hearsay"
	// maxDevNodes bounds -nodes. All nodes run in one process.
	maxDevNodes = 200
	// maxDevShards bounds -shards, as package placement does.
	maxDevShards = 1 << 20
)

// loopback is an address of this host. The system chooses the port.
var loopback = netip.MustParseAddrPort("127.0.0.1:0")

var devZones = []string{"east", "north", "west"}

// dev contains the host and the flags of "hearsay dev".
type dev struct {
	host      host
	nodes     int
	transport string
	address   string
	// shards is the number of shards that the nodes distribute, or 0.
	shards int
	// simulator is the folder with the files of the simulator, or empty.
	simulator string
}

func devCommand(h host) *cobra.Command {
	d := dev{host: h}
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a local demo cluster with the web UI",
		Long: `Starts several nodes in one process and serves the web UI until interrupted. You can kill and
restart nodes from the UI. No configuration is needed, and all traffic stays on this host.

With -transport udp, a local agent can join the cluster:

  hearsay agent -listen 127.0.0.1:0 -join ADDRESS

You can then call a method through that agent and follow the call in the UI:

  hearsay call dev/wait '"5s"'

With -simulator, the cluster runs inside the browser in virtual time, and you can also partition
the network. Build the simulator's files with "make sim-page" in the hearsay repository.`,
		Example: `  hearsay dev
  hearsay dev -nodes 30 -transport quic`,
		RunE: func(c *cobra.Command, _ []string) error { return d.run(c.Context(), c.OutOrStdout(), c.ErrOrStderr()) },
	}
	d.register(c.Flags())
	return c
}

func (d *dev) register(flags *pflag.FlagSet) {
	flags.IntVar(&d.nodes, "nodes", 8, "`number` of nodes")
	flags.IntVar(&d.shards, "shards", 256, "`number` of shards to distribute among the nodes; 0 for none")
	flags.StringVar(&d.transport, "transport", udp.NetworkName, "`name` of the transport: udp, quic, tcp or memory")
	flags.StringVar(&d.address, "web", pageAddress, "loopback `address` of the web UI")
	flags.StringVar(&d.simulator, "simulator", "", "serve the browser simulator from this `directory`, such as dist/simulator")
}

// run starts the nodes, and serves them until ctx ends.
func (d *dev) run(ctx context.Context, stdout, stderr io.Writer) error {
	if d.nodes < 1 || d.nodes > maxDevNodes {
		return cli.Usagef("-nodes %d: give 1 to %d", d.nodes, maxDevNodes)
	}
	if d.shards < 0 || d.shards > maxDevShards {
		return cli.Usagef("-shards %d: give 0 to %d", d.shards, maxDevShards)
	}
	listener, err := d.host.listenPage(ctx, d.address)
	if err != nil {
		return err
	}
	defer listener.Close()
	if d.simulator != "" {
		page, err := livepage.Simulator(d.simulator)
		if err != nil {
			return fmt.Errorf("-simulator: %w", err)
		}
		fmt.Fprintf(stdout, "simulator: http://%v/#nodes=%d\n", listener.Addr(), d.nodes)
		return admin.Serve(ctx, listener, page)
	}
	open, remove, err := d.opener(ctx)
	if err != nil {
		return err
	}
	defer remove()
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	cluster := devNodes{host: d.host, open: open, log: log, nodes: make([]*hearsay.Node, d.nodes), shards: d.shards}
	defer cluster.close()
	for i := range d.nodes {
		if err := cluster.start(ctx, i); err != nil {
			return err
		}
	}
	link := livepage.NewLink(listener.Addr())
	fmt.Fprintf(stdout, "%d nodes over %s, the first one at %v\nweb UI: %s\n", d.nodes, d.transport, cluster.nodes[0].LocalAddr(), link.URL())
	page := livepage.Handler(cluster.sample, func(action string) error { return cluster.act(ctx, action) })
	return admin.Serve(ctx, listener, link.Guard(page))
}

type devNodes struct {
	host host
	open func(id string) (transport.Opener, error)
	log  *slog.Logger
	// shards is the number of shards, or 0.
	shards int
	owners livepage.ShardSource

	mu sync.Mutex
	// nodes has the latest node of each ID. A killed node has ended.
	nodes []*hearsay.Node
}

func devID(i int) string { return fmt.Sprintf("n%d", i+1) }

func devZone(i int) string { return devZones[i%len(devZones)] }

// start starts a node that joins the running ones.
func (d *devNodes) start(ctx context.Context, i int) error {
	opener, err := d.open(devID(i))
	if err != nil {
		return err
	}
	var seeds []string
	for _, node := range d.nodes {
		if node != nil && node.Err() == nil && len(seeds) < 3 {
			seeds = append(seeds, node.LocalAddr().String())
		}
	}
	d.nodes[i], err = d.host.Start(ctx, hearsay.Config{
		NodeID: devID(i), Cluster: devCluster, Zone: devZone(i), Seeds: seeds, Transport: opener, Logger: d.log,
	})
	if err != nil {
		return err
	}
	if err := d.handleWait(i); err != nil || d.shards == 0 {
		return err
	}
	_, err = placement.Start(d.nodes[i], placement.Config{Shards: d.shards}) // ends with the node
	return err
}

// devWait is the method of the nodes. It waits for a part of a duration, and returns that part. The last node
// waits for all of it, so that the answers come one by one.
var devWait = hearsay.NewMethod[wire.Duration, wire.Duration]("dev/wait")

func (d *devNodes) handleWait(i int) error {
	count := len(d.nodes)
	return devWait.Handle(d.nodes[i], func(ctx context.Context, whole *wire.Duration) (*wire.Duration, error) {
		part := whole.Duration() / time.Duration(count) * time.Duration(i+1)
		select {
		case <-time.After(part):
			return wire.NewDuration(part), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
}

// act kills a node or starts it again.
func (d *devNodes) act(ctx context.Context, action string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, node := range d.nodes {
		switch isRunning := node.Err() == nil; {
		case action == "kill "+devID(i) && isRunning:
			return node.Close() // the node sends nothing, like a killed process
		case action == "start "+devID(i) && !isRunning:
			return d.start(ctx, i)
		}
	}
	return fmt.Errorf("%q: no such node, or it is in this state already", action)
}

// sample implements livepage.Source.
func (d *devNodes) sample(context.Context) (frame.Sample, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var running []*hearsay.Node
	processes := make([]frame.Process, len(d.nodes))
	for i, node := range d.nodes {
		processes[i] = frame.Process{ID: devID(i), Zone: devZone(i), State: frame.ProcessStopped}
		if node.Err() == nil {
			processes[i].State = frame.ProcessRunning
			running = append(running, node)
		}
	}
	s := livepage.SampleOf(running...)
	s.Processes = processes
	if len(running) == 0 {
		return s, nil
	}
	var err error
	s.Placements, err = d.owners.Read(func() ([]frame.Placement, error) { return livepage.PlacementsOf(running[0]) })
	return s, err
}

func (d *devNodes) close() {
	for _, node := range d.nodes {
		if node != nil {
			_ = node.Close()
		}
	}
}

// opener returns a function that returns the transport of each node. The caller calls
// remove at the end.
func (d *dev) opener(ctx context.Context) (open func(id string) (transport.Opener, error), remove func(), err error) {
	remove = func() {}
	switch d.transport {
	case udp.NetworkName:
		return func(string) (transport.Opener, error) { return udp.Config{Listen: loopback}, nil }, remove, nil
	case memory.NetworkName:
		network, err := memory.NewNetwork(memory.NetworkConfig{Link: memory.Link{Latency: time.Millisecond, Spread: time.Millisecond}})
		if err != nil {
			return nil, nil, err
		}
		go func() { _ = memory.Drive(ctx, network, time.Millisecond) }() // ends with ctx
		return func(string) (transport.Opener, error) { return memory.Config{Network: network}, nil }, remove, nil
	case quic.NetworkName, tcp.NetworkName:
		folder, err := os.MkdirTemp("", "hearsay-dev")
		if err != nil {
			return nil, nil, err
		}
		open, err := d.certifiedOpener(folder)
		return open, func() { _ = os.RemoveAll(folder) }, err
	}
	return nil, nil, cli.Usagef("-transport %q: give udp, quic, tcp or memory", d.transport)
}

// certifiedOpener creates an authority in a folder, and returns a function that issues the
// certificate of each node.
func (d *dev) certifiedOpener(folder string) (func(id string) (transport.Opener, error), error) {
	authority, err := devca.New(devCluster, devca.Options{})
	if err != nil {
		return nil, err
	}
	if err := authority.Write(folder, false); err != nil {
		return nil, err
	}
	return func(id string) (transport.Opener, error) {
		certificate, err := authority.Issue(id, devca.Options{})
		if err != nil {
			return nil, err
		}
		if err := certificate.Write(folder, true); err != nil {
			return nil, err
		}
		cert, key, ca := certificate.CertFile(folder), certificate.KeyFile(folder), authority.Pair.CertFile(folder)
		if d.transport == tcp.NetworkName {
			return tcp.Config{Listen: loopback, CertFile: cert, KeyFile: key, CAFile: ca}, nil
		}
		return quic.Config{Listen: loopback, CertFile: cert, KeyFile: key, CAFile: ca}, nil
	}, nil
}
