package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// pageAddress is the usual address of the web UI.
const pageAddress = "127.0.0.1:9747"

func uiCommand(h host) *cobra.Command {
	f := clusterFlags{host: h}
	var address string
	var isEditable bool
	c := &cobra.Command{
		Use:   "ui",
		Short: "Serve the web UI for a running cluster",
		Long: `Serves the web UI until interrupted. It shows what "hearsay doctor" finds in the whole cluster,
the members, services, maps, jobs, topics and locks, and changes as they happen. It asks the members
only while a page is open. The UI is read-only without -edit.

The command prints a link with a secret, which works only on this host and until the command ends.
Whoever has it sees whole errors, and the keys and values of the typed cluster state. If the node
serves the UI itself, the command prints that link and ends, unless you give -web or -edit.` + clusterHelp,
		Example: `  hearsay ui
  hearsay ui -config node.yaml`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.check(); err != nil {
				return err
			}
			if isEditable && f.admin == "" {
				return cli.Usagef("-edit: an observer has no cluster state: use the local agent, or -admin")
			}
			if f.admin != "" && !c.Flags().Changed("web") {
				switch link := h.WebLink(f.admin); {
				case link == "": // the node serves no UI
				case isEditable:
					address = loopback.String() // the node may have the usual port
				default:
					_, err := fmt.Fprintln(c.OutOrStdout(), "web UI:", link)
					return err
				}
			}
			listener, err := h.listenPage(c.Context(), address)
			if err != nil {
				return err
			}
			defer listener.Close()
			source, node, stop, err := f.pageSource(c.Context())
			if err != nil {
				return err
			}
			defer stop()
			page := livepage.Handler(source, node)
			if f.admin != "" {
				client, err := h.newClient(f.admin)
				if err != nil {
					return err
				}
				defer client.Close()
				page = statePageOf(client, isEditable).Beside(page)
			}
			link := livepage.NewLink(listener.Addr())
			fmt.Fprintln(c.OutOrStdout(), "web UI:", link.URL())
			return admin.Serve(c.Context(), listener, link.Guard(page))
		},
	}
	f.register(c.Flags())
	c.Flags().StringVar(&address, "web", pageAddress, "loopback `address` of the web UI")
	c.Flags().BoolVar(&isEditable, "edit", false, "allow changes to the typed cluster state")
	return c
}

// listenPage opens the listener of the web UI. Its address must be a loopback one.
func (h host) listenPage(ctx context.Context, address string) (net.Listener, error) {
	if err := checkPageAddress(address); err != nil {
		return nil, err
	}
	listener, err := h.ListenLocal(ctx, "tcp://"+address)
	if err != nil {
		return nil, fmt.Errorf("-web: %w", err)
	}
	return listener, nil
}

func checkPageAddress(address string) error {
	if parsed, _ := settings.ParseWebAddress(address); parsed == "" {
		return cli.Usagef("-web %q: give a loopback address with its port, such as %s; for remote access, use ssh -L", address, pageAddress)
	}
	return nil
}

// pageSource returns the source of the page, and its node: an observer in this process, or a running
// node with an admin API. The caller calls stop at the end.
func (c *clusterFlags) pageSource(ctx context.Context) (source livepage.Source, _ inventory.Node, stop func(), err error) {
	starting, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no answer within %v", c.timeout))
	defer cancel()
	if c.admin == "" {
		node, err := c.join(starting)
		if err != nil {
			return nil, nil, nil, err
		}
		return livepage.NodeSource(node), inventory.Local(node), func() { _ = node.Close() }, nil
	}
	client, err := c.host.newClient(c.admin)
	if err != nil {
		return nil, nil, nil, err
	}
	source = remoteSource(client)
	if _, err := source(starting); err != nil {
		client.Close()
		return nil, nil, nil, withRemedy(c.admin, err)
	}
	return source, inventory.Remote(client), client.Close, nil
}

// remoteSource returns the source for the node behind an admin API.
func remoteSource(client *admin.Client) livepage.Source {
	var shards livepage.ShardSource
	group := &livepage.QuorumSource{Status: client.QuorumStatus}
	return func(ctx context.Context) (frame.Sample, error) {
		sample, err := sampleOf(ctx, client)
		if err != nil {
			return sample, err
		}
		sample.Quorum = group.Read()
		sample.Placements, err = shards.Read(func() ([]frame.Placement, error) { return placementsOf(ctx, client) })
		return sample, err
	}
}

func statePageOf(client *admin.Client, isEditable bool) livepage.StatePage {
	fields := typedstate.ClientOf(client)
	if isEditable {
		return livepage.StatePage{Reader: fields, Editor: fields}
	}
	return livepage.StatePage{Reader: fields}
}

// placementsOf reads the first owners of all shards through the admin API of a node.
func placementsOf(ctx context.Context, client *admin.Client) ([]frame.Placement, error) {
	placements, err := client.Placements(ctx)
	if isNotYet(err) {
		return nil, nil // the page shows the members and the findings meanwhile
	}
	var all []frame.Placement
	for _, p := range placements {
		first := make([]string, len(p.Owners))
		for shard, owners := range p.Owners {
			if len(owners) > 0 {
				first[shard] = owners[0]
			}
		}
		all = append(all, frame.Placement{Name: p.Name, Owners: first})
	}
	return all, err
}

// metadataByID reads what the members publish through the admin API of a node.
func metadataByID(ctx context.Context, client *admin.Client) (map[string]*hearsay.Metadata, error) {
	byID := map[string]*hearsay.Metadata{}
	members, err := client.FindMembers(ctx, admin.Filter{})
	for _, m := range members {
		byID[m.ID] = &hearsay.Metadata{Roles: m.Roles, Labels: m.Labels, Version: m.AppVersion}
	}
	return byID, err
}

// sampleOf reads the state of a node through its admin API.
func sampleOf(ctx context.Context, client *admin.Client) (frame.Sample, error) {
	status, err := client.Status(ctx)
	if err != nil {
		return frame.Sample{}, err
	}
	if status.Node.Ended != "" {
		return frame.Sample{}, fmt.Errorf("node %s has stopped: %s", status.Node.ID, status.Node.Ended)
	}
	var stats struct {
		Transport  frame.Traffic
		Membership struct {
			RoundTrip float64 `json:"round_trip_seconds"`
		}
	}
	if err := json.Unmarshal(status.Stats, &stats); err != nil {
		return frame.Sample{}, fmt.Errorf("invalid counters: %w", err)
	}
	stats.Transport.RoundTrip = stats.Membership.RoundTrip * 1000
	calls := callCountersOf(status)
	stats.Transport.CallsStarted, stats.Transport.CallsFailed, stats.Transport.CallsHandled = calls.Started, calls.Failed, calls.Handled
	sample := frame.Sample{At: time.Now(), Cluster: status.Node.Cluster, Views: []*hearsay.View{status.View}, Traffic: stats.Transport, Findings: status.Findings}
	sample.ClusterState = clusterStateOf(status)
	sample.Metadata = func(ctx context.Context) (map[string]*hearsay.Metadata, error) { return metadataByID(ctx, client) }
	if status.Agreement != nil {
		sample.Agreement = *status.Agreement
	}
	if calls.Open+calls.Running > 0 {
		sample.Calls, err = client.OpenCalls(ctx)
	}
	return sample, err
}
