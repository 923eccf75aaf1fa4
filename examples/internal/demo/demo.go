package demo

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	pb "github.com/hearsay-gossip/hearsay/examples/workers/gen"
	"github.com/hearsay-gossip/hearsay/examples/workers/worker"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

var nodeIDs = []string{"n1", "n2", "n3", "n4", "n5"}

// timeout bounds the whole run, which takes about 6 seconds.
const timeout = 30 * time.Second

// next is the end of the output.
const next = `
The program, its schema and its tests are in examples/workers. Try next:
  go test ./examples/workers/...        see its deltas at a mock transport
  go run ./cmd/hearsay dev              kill nodes in the browser
  go test ./examples/testdata/leader    find a bug with a simulated network partition
`

// cluster is the running demonstration.
type cluster struct {
	startedAt time.Time
	nodes     map[string]*hearsay.Node
	workers   map[string]*pb.WorkerReplica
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

// silent is the log of the nodes. The demonstration lets one crash on purpose, and prints what the others see.
var silent = slog.New(slog.DiscardHandler)

// Main is the main function of a demonstration with the contents of a configuration file. It prints a line for each step, and
// what the worker n1 prints.
func Main(configuration []byte) {
	isVerbose := flag.Bool("v", false, "also print the log of n1")
	flag.Parse()
	logger := silent
	if *isVerbose {
		logger = slog.New(slog.NewTextHandler(os.Stdout, nil))
	}
	if err := UntilSignal(func(ctx context.Context) error { return run(ctx, configuration, logger) }); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, configuration []byte, logger *slog.Logger) error {
	dir, err := os.MkdirTemp("", "hearsay-demo")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	settings, err := prepare(configuration, dir)
	if err != nil {
		return err
	}
	settings.Node.Logger = logger
	network, err := settings.Network()
	if err != nil {
		return err
	}
	if network != nil {
		driving, stop := context.WithCancel(context.Background()) // the nodes need their network until they have left
		defer stop()
		go memory.Drive(driving, network, settings.Memory.Interval)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c := &cluster{
		startedAt: time.Now(),
		nodes:     make(map[string]*hearsay.Node),
		workers:   make(map[string]*pb.WorkerReplica),
		expected:  make(map[string]hearsay.Status),
		events:    make(chan hearsay.Event),
		views:     make(map[string]*hearsay.View),
		suspects:  make(map[string]bool),
	}
	defer c.stop()
	if err := c.grow(ctx, settings); err != nil {
		return err
	}
	if err := c.spread(ctx); err != nil {
		return err
	}
	if err := c.shrink(ctx); err != nil {
		return err
	}
	fmt.Print(next)
	return nil
}

// grow starts the nodes one after the other. n1 starts the cluster, and is the seed of the others.
func (c *cluster) grow(ctx context.Context, settings *config.Settings) error {
	var out io.Writer = outputOfFirst{c}
	for i, id := range nodeIDs {
		settings.Node.NodeID = id
		if err := c.start(ctx, settings, uint64(2*(i+1)), out); err != nil {
			return err
		}
		if i == 0 {
			address := c.nodes[id].LocalAddr().String()
			c.print("n1 started the cluster at %s, over %s", address, settings.Transport)
			settings.Node.Seeds, settings.Node.Logger, out = []string{address}, silent, io.Discard
		} else {
			c.print("%s joined", id)
		}
	}
	if err := c.waitForAgreement(ctx); err != nil {
		return err
	}
	c.print("all 5 nodes agree: 5 members are up")
	return nil
}

// start does for one node what the command workers does.
func (c *cluster) start(ctx context.Context, settings *config.Settings, capacity uint64, out io.Writer) error {
	cfg, err := settings.Config()
	if err != nil {
		return err
	}
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return err
	}
	c.nodes[node.ID()], c.expected[node.ID()] = node, hearsay.StatusUp
	go c.follow(ctx, node)
	if err := WaitJoined(ctx, node); err != nil {
		return err
	}
	c.workers[node.ID()], err = worker.Start(node, capacity, out)
	return err
}

// spread changes a map entry of one worker, and waits until each has the values of all.
func (c *cluster) spread(ctx context.Context) error {
	c.print("n4 begins a job")
	begunAt := time.Now()
	if err := c.workers["n4"].SetJobsEntry("backup", "running"); err != nil {
		return err
	}
	for _, node := range c.nodes {
		if _, err := node.WaitConverged(ctx); err != nil {
			return fmt.Errorf("the values of %s have not spread: %w", node.ID(), err)
		}
	}
	c.print("all 5 nodes have all values after %.2fs", time.Since(begunAt).Seconds())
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

// stop stops the nodes that still run, the seed last.
func (c *cluster) stop() {
	for _, id := range slices.Backward(nodeIDs) {
		if node := c.nodes[id]; node != nil {
			Stop(node)
		}
	}
}

// outputOfFirst puts the lines that the worker n1 prints among those of the demonstration.
type outputOfFirst struct{ *cluster }

// Write implements io.Writer.
func (o outputOfFirst) Write(lines []byte) (int, error) {
	for line := range strings.Lines(string(lines)) {
		o.print("    n1 prints: %s", strings.TrimSuffix(line, "\n"))
	}
	return len(lines), nil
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
