package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/adminaddr"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// "hearsay dev" serves the admin API of a demo cluster, and in front of that the page of "hearsay ui". The nodes are in
// run_dev_cluster.go.

// maxDevNodes bounds -nodes. All nodes run in one process.
const maxDevNodes = 200

// loopback is an address of this host. The system chooses the port.
var loopback = netip.MustParseAddrPort("127.0.0.1:0")

// dev contains the host and the flags of "hearsay dev".
type dev struct {
	host      host
	nodes     int
	transport string
	web       string
	// admin is the address of the admin API, or empty for the default.
	admin string
	// shards is the number of shards of the map, or 0.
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

The nodes have a quorum, cluster state, the map "greetings", and the job "greet", which writes to
that map every 10 seconds. Their data is deleted at the end.

The other commands find the cluster as they find an agent. One node answers them and shows its
view in the UI, and when it stops, the next one does. Try these in a second terminal:

  hearsay doctor
  hearsay map get greetings n1
  hearsay lock backup -- sleep 60
  hearsay call dev/wait '"5s"'

If an agent runs on this host, the commands still go to that agent, and this command prints
another address for the demo. With -transport udp, a local agent can join the cluster:

  hearsay agent -listen 127.0.0.1:0 -admin unix://agent.sock -join ADDRESS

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
	flags.IntVar(&d.shards, "shards", 256, "`number` of shards of the map; 0 for no map and no job")
	flags.StringVar(&d.transport, "transport", udp.NetworkName, "`name` of the transport: udp, quic, tcp or memory")
	flags.StringVar(&d.web, "web", pageAddress, "loopback `address` of the web UI")
	flags.StringVar(&d.admin, "admin", "", adminHelp)
	flags.StringVar(&d.simulator, "simulator", "", "serve the browser simulator from this `directory`, such as dist/simulator")
}

// run starts the nodes, and serves them until ctx ends.
func (d *dev) run(ctx context.Context, stdout, stderr io.Writer) error {
	if d.nodes < 1 || d.nodes > maxDevNodes {
		return cli.Usagef("-nodes %d: give 1 to %d", d.nodes, maxDevNodes)
	}
	if d.shards < 0 || d.shards > locks.MaxSlots {
		return cli.Usagef("-shards %d: give 0 to %d", d.shards, locks.MaxSlots)
	}
	web, err := d.host.listenPage(ctx, d.web)
	if err != nil {
		return err
	}
	defer web.Close()
	if d.simulator != "" {
		return d.serveSimulator(ctx, web, stdout)
	}
	folder, err := os.MkdirTemp("", "hearsay-dev")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	open, err := d.opener(ctx, folder)
	if err != nil {
		return err
	}
	api, advice, err := d.listenAdmin(ctx)
	if err != nil {
		return err
	}
	defer api.Close()

	cluster := &devCluster{host: d.host, open: open, folder: folder, shards: d.shards, members: make([]*devMember, d.nodes)}
	cluster.level.Set(slog.LevelError)
	cluster.log = slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: &cluster.level}))
	defer cluster.close()
	for i := range d.nodes {
		if err := cluster.start(ctx, i); err != nil {
			return err
		}
	}
	link := livepage.NewLink(web.Addr())
	fmt.Fprintf(stdout, "%d nodes over %s, the first one at %v\n", d.nodes, d.transport, cluster.members[0].node.LocalAddr())
	fmt.Fprintf(stdout, "admin API: %s; %s\nweb UI: %s\n", admin.Address(api), advice, link.URL())
	return d.serve(ctx, cluster, api, web, link)
}

func (d *dev) serveSimulator(ctx context.Context, web net.Listener, stdout io.Writer) error {
	page, err := livepage.Simulator(d.simulator)
	if err != nil {
		return fmt.Errorf("-simulator: %w", err)
	}
	fmt.Fprintf(stdout, "simulator: http://%v/#nodes=%d\n", web.Addr(), d.nodes)
	return admin.Serve(ctx, web, page)
}

// listenAdmin listens where an agent would, or beside it if one does. advice says how a command reaches the listener.
func (d *dev) listenAdmin(ctx context.Context) (_ net.Listener, advice string, err error) {
	const elsewhere = "give it to other commands with -admin, or in " + adminaddr.Variable
	if d.admin != "" {
		listener, err := d.host.ListenLocal(ctx, d.admin)
		if err != nil {
			return nil, "", fmt.Errorf("-admin: %w", err)
		}
		return listener, elsewhere, nil
	}
	usual := os.Getenv(adminaddr.Variable)
	if usual == "" {
		if usual, err = adminaddr.Default(true); err != nil {
			return nil, "", err
		}
	}
	listener, err := d.host.ListenLocal(ctx, usual)
	if errors.Is(err, admin.ErrInUse) {
		listener, err = d.listenBesideAgent(ctx)
		return listener, "another node has the usual address, so " + elsewhere, err
	}
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", adminaddr.Source(usual), err)
	}
	return listener, `try "hearsay doctor" in a second terminal`, nil
}

func (d *dev) listenBesideAgent(ctx context.Context) (net.Listener, error) {
	usual, err := adminaddr.Default(true)
	if err != nil {
		return nil, err
	}
	return d.host.ListenLocal(ctx, adminaddr.Beside(usual, adminaddr.SocketFor(loopback)))
}

// serve serves the admin API and the page until ctx ends, or one of them fails.
func (d *dev) serve(ctx context.Context, cluster *devCluster, api, web net.Listener, link livepage.Link) error {
	client, err := d.host.newClient(admin.Address(api))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	served := make(chan error)
	serve := func(listener net.Listener, handler http.Handler) {
		err := admin.Serve(ctx, listener, handler)
		stop()
		served <- err
	}
	go serve(api, daemon.WithWebLink(cluster, link))
	go serve(web, link.Guard(devPage(ctx, cluster, client)))
	return errors.Join(<-served, <-served)
}

// devPage returns the page of "hearsay ui", with buttons for the nodes.
func devPage(ctx context.Context, cluster *devCluster, client *admin.Client) http.Handler {
	remote := remoteSource(client)
	source := func(ctx context.Context) (frame.Sample, error) {
		sample, err := remote(ctx)
		sample.Processes = cluster.processes()
		return sample, err
	}
	page := statePageOf(client, false).Beside(livepage.Handler(source, inventory.Remote(client)))
	return livepage.WithActions(page, func(action string) error { return cluster.act(ctx, action) })
}

// devOpener returns the transport of a node. address is zero at its first start.
type devOpener func(id string, address netip.AddrPort) (transport.Opener, error)

// opener returns the transports for -transport. Certificates go into a folder.
func (d *dev) opener(ctx context.Context, folder string) (devOpener, error) {
	switch d.transport {
	case udp.NetworkName:
		return func(_ string, at netip.AddrPort) (transport.Opener, error) {
			return udp.Config{Listen: cmp.Or(at, loopback)}, nil
		}, nil
	case memory.NetworkName:
		network, err := memory.NewNetwork(memory.NetworkConfig{Link: memory.Link{Latency: time.Millisecond, Spread: time.Millisecond}})
		if err != nil {
			return nil, err
		}
		go func() { _ = memory.Drive(ctx, network, time.Millisecond) }() // ends with ctx
		return func(_ string, at netip.AddrPort) (transport.Opener, error) {
			return memory.Config{Network: network, Address: at}, nil
		}, nil
	case quic.NetworkName, tcp.NetworkName:
		return d.certifiedOpener(folder)
	}
	return nil, cli.Usagef("-transport %q: give udp, quic, tcp or memory", d.transport)
}

// certifiedOpener creates an authority in a folder, and returns a function that issues the
// certificate of each node.
func (d *dev) certifiedOpener(folder string) (devOpener, error) {
	authority, err := devca.New(devClusterName, devca.Options{})
	if err != nil {
		return nil, err
	}
	if err := authority.Write(folder, false); err != nil {
		return nil, err
	}
	return func(id string, at netip.AddrPort) (transport.Opener, error) {
		certificate, err := authority.Issue(id, devca.Options{})
		if err != nil {
			return nil, err
		}
		if err := certificate.Write(folder, true); err != nil {
			return nil, err
		}
		cert, key, ca := certificate.CertFile(folder), certificate.KeyFile(folder), authority.Pair.CertFile(folder)
		if d.transport == tcp.NetworkName {
			return tcp.Config{Listen: cmp.Or(at, loopback), CertFile: cert, KeyFile: key, CAFile: ca}, nil
		}
		return quic.Config{Listen: cmp.Or(at, loopback), CertFile: cert, KeyFile: key, CAFile: ca}, nil
	}, nil
}
