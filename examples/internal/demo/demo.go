package demo

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Cluster is the name of the cluster, which the certificates contain.
const Cluster = "demo"

// timeout bounds the whole run, which takes about 6 seconds.
const timeout = 30 * time.Second

// next is the end of the output.
const next = `
Try next, in this directory:
  go run ./cmd/hearsay dev              kill nodes in the browser
  go test ./examples/testdata/leader    find a bug with a simulated network partition
`

// cluster is the running demonstration.
type cluster struct {
	startedAt time.Time
	nodes     map[string]*hearsay.Node
	// expected is the status that every running node should show for each node.
	expected map[string]hearsay.Status
	// events carries the events of all nodes.
	events chan hearsay.Event
	// views has the latest view of each node.
	views map[string]*hearsay.View
	// suspects has each node that another one has reported as suspect.
	suspects map[string]bool
	// hasMissedEvents is true if suspects may be incomplete.
	hasMissedEvents bool
}

// Run starts the nodes and prints a line for each step. The function open returns
// the transport of the node with the given ID. With the flag -v, n1 also logs the events that it
// sees.
func Run(open func(id string) (transport.Opener, error)) error {
	isVerbose := flag.Bool("v", false, "also print the events that n1 sees")
	flag.Parse()
	var log *slog.Logger
	if *isVerbose {
		log = slog.New(slog.NewTextHandler(os.Stdout, nil))
	}
	return UntilSignal(func(ctx context.Context) error { return run(ctx, open, log) })
}

func run(ctx context.Context, open func(id string) (transport.Opener, error), log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c := &cluster{
		startedAt: time.Now(),
		nodes:     make(map[string]*hearsay.Node),
		expected:  make(map[string]hearsay.Status),
		events:    make(chan hearsay.Event),
		views:     make(map[string]*hearsay.View),
		suspects:  make(map[string]bool),
	}

	var seeds []string // none for n1, which starts the cluster; n1 for all others
	for _, id := range []string{"n1", "n2", "n3", "n4", "n5"} {
		opener, err := open(id)
		if err != nil {
			return err
		}
		node, err := hearsay.Start(ctx, hearsay.Config{NodeID: id, Cluster: Cluster, Seeds: seeds, Transport: opener, Logger: log})
		if err != nil {
			return err
		}
		defer Stop(node)
		log = nil
		c.nodes[id], c.expected[id] = node, hearsay.StatusUp
		go c.follow(ctx, node)
		if err := WaitJoined(ctx, node); err != nil {
			return err
		}
		if seeds == nil {
			c.print("n1 started the cluster at %v", node.LocalAddr())
			seeds = []string{node.LocalAddr().String()}
		} else {
			c.print("%s joined", id)
		}
	}
	if err := c.waitForAgreement(ctx); err != nil {
		return err
	}
	c.print("all 5 nodes agree: 5 members are up")
	if err := c.shrink(ctx); err != nil {
		return err
	}
	fmt.Print(next)
	return nil
}

// shrink removes one node by a leave and one by a crash.
func (c *cluster) shrink(ctx context.Context) error {
	c.print("n2 leaves")
	leftAt := time.Now()
	if err := c.nodes["n2"].Leave(ctx); err != nil {
		return fmt.Errorf("n2 did not leave: %w", err)
	}
	c.expected["n2"] = hearsay.StatusRemoved
	if err := c.waitForAgreement(ctx); err != nil {
		return err
	}
	unsuspected := ""
	if !c.suspects["n2"] && !c.hasMissedEvents {
		unsuspected = ", and no node reported it as suspect"
	}
	c.print("the other 4 nodes agree after %.1fs: n2 has left%s", time.Since(leftAt).Seconds(), unsuspected)

	c.print("n3 crashes, and sends nothing")
	crashedAt := time.Now()
	c.nodes["n3"].Close()
	c.expected["n3"] = hearsay.StatusDead
	if err := c.waitForAgreement(ctx); err != nil {
		return err
	}
	c.print("the other 3 nodes agree after %.1fs: n3 is dead", time.Since(crashedAt).Seconds())
	return nil
}

// print writes a line that starts with the time since the start.
func (c *cluster) print(format string, arguments ...any) {
	fmt.Printf("%5.2fs  %s\n", time.Since(c.startedAt).Seconds(), fmt.Sprintf(format, arguments...))
}

// follow forwards the events of a node until the node or ctx ends.
func (c *cluster) follow(ctx context.Context, node *hearsay.Node) {
	for event := range node.Events(ctx, 64) {
		select {
		case c.events <- event:
		case <-ctx.Done():
		}
	}
}

// handle notes the views and the suspects that an event reports.
func (c *cluster) handle(event hearsay.Event) {
	switch e := event.(type) {
	case hearsay.TopologyUpdated:
		c.views[e.View.Self] = e.View
	case hearsay.MemberStatusChanged:
		if e.Member.Status == hearsay.StatusSuspect {
			c.suspects[e.Member.ID] = true
		}
	case hearsay.Lagged:
		c.hasMissedEvents = true
	}
}

// waitForAgreement returns when agree does, or an error when ctx ends first.
func (c *cluster) waitForAgreement(ctx context.Context) error {
	for !agree(c.views, c.expected) {
		select {
		case event := <-c.events:
			c.handle(event)
		case <-ctx.Done():
			return fmt.Errorf("the nodes do not agree on %v: %w: %v", c.expected, context.Cause(ctx), c.views)
		}
	}
	return nil
}

// agree reports whether the views of all running nodes are equal and show the
// expected status of every node.
func agree(views map[string]*hearsay.View, expected map[string]hearsay.Status) bool {
	hashes := make(map[uint64]bool)
	for id, status := range expected {
		if status != hearsay.StatusUp {
			continue
		}
		view := views[id]
		if view == nil {
			return false
		}
		for member, status := range expected {
			if shown, _ := view.Get(member); shown.Status != status {
				return false
			}
		}
		hashes[view.Hash] = true
	}
	return len(hashes) == 1
}
