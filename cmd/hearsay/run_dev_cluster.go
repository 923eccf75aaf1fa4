package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
	"github.com/hearsay-gossip/hearsay/internal/operate/jobs"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the nodes of "hearsay dev". Each has the parts of a service of package app, and keeps its address and its data
// directory when it is killed, as a host would.

const (
	// devClusterName is the default name of a cluster, so that an agent can join.
	devClusterName = "hearsay"
	devMap         = "greetings"
	devJob         = "greet"
	devJobPeriod   = 10 * time.Second
	maxDevSeeds    = 3
)

var devZones = []string{"east", "north", "west"}

func devID(i int) string { return fmt.Sprintf("n%d", i+1) }

func devZone(i int) string { return devZones[i%len(devZones)] }

// devCluster is safe for concurrent use once all members have started.
type devCluster struct {
	host host
	open devOpener
	// folder has the data directories.
	folder string
	// shards is the number of shards of the map, or 0.
	shards int
	log    *slog.Logger
	level  slog.LevelVar

	mu sync.Mutex
	// members has the latest process of each ID.
	members []*devMember
	// answering serves the admin API. It changes only when it has stopped, because it may hold locks for commands.
	answering *devMember
}

// devMember is one process of a member.
type devMember struct {
	node  *hearsay.Node
	state *clusterstate.Store
	// store is nil without a map.
	store *diskstore.Store
	api   http.Handler
}

func (m *devMember) isRunning() bool { return m != nil && m.node.Err() == nil }

// kill ends the node without a word, and frees its files. It may be called again.
func (m *devMember) kill() {
	_ = m.node.Close()
	if m.state != nil {
		_ = m.state.Close(context.Background())
	}
	if m.store != nil {
		_ = m.store.Close()
	}
}

// start starts a member that joins the running ones.
func (d *devCluster) start(ctx context.Context, i int) error {
	var address netip.AddrPort
	if last := d.members[i]; last != nil {
		last.kill() // after "hearsay leave", its stores are open
		address = last.node.LocalAddr()
	}
	opener, err := d.open(devID(i), address)
	if err != nil {
		return err
	}
	node, err := d.host.Start(ctx, hearsay.Config{
		NodeID: devID(i), Cluster: devClusterName, Zone: devZone(i), Seeds: d.seeds(), Transport: opener, Logger: d.log,
		DataDir: filepath.Join(d.folder, devID(i)),
	})
	if err != nil {
		return err
	}
	m := &devMember{node: node}
	d.members[i] = m
	if err := errors.Join(d.handleWait(node, i), d.startParts(m)); err != nil {
		m.kill()
		return err
	}
	m.api = admin.Handler(node, admin.Config{Logger: d.log, LogLevel: &d.level, ClusterState: m.state, Converter: new(messages.Schema)})
	return nil
}

func (d *devCluster) seeds() (seeds []string) {
	for _, m := range d.members {
		if m.isRunning() && len(seeds) < maxDevSeeds {
			seeds = append(seeds, m.node.LocalAddr().String())
		}
	}
	return seeds
}

// startParts starts the cluster state, the quorum, the map and the job.
func (d *devCluster) startParts(m *devMember) (err error) {
	if m.state, err = clusterstate.Open(m.node, clusterstate.Config{}); err != nil {
		return err
	}
	group, err := quorum.Start(m.node, quorum.Config{Expect: len(d.members)})
	if err != nil || d.shards == 0 {
		return err
	}
	if m.store, err = diskstore.OpenIn(m.node, devMap); err != nil {
		return err
	}
	config := sharded.Config{Placement: placement.Config{Name: devMap, Shards: d.shards, Quorum: group}}
	greetings, err := sharded.StartMap[wire.StringValue](m.node, config, m.store)
	if err != nil {
		return err
	}
	greet := func(ctx context.Context, _ time.Time, _ uint64) error {
		for member := range m.node.View().Members() {
			text := fmt.Sprintf("hello from %s at %s", m.node.ID(), m.node.Now().Format(time.TimeOnly))
			if err := greetings.Put(ctx, member.ID, &wire.StringValue{Value: text}, 0); err != nil {
				return err
			}
		}
		return nil
	}
	jobs.Start(m.node, jobs.Config{Name: devJob, Schedule: jobs.Every(devJobPeriod), Run: greet}, m.state.WaitLoaded)
	return nil
}

// devWait is the method of the nodes. It waits for a part of a duration, and returns that part. The last node
// waits for all of it, so that the answers come one by one.
var devWait = hearsay.NewMethod[wire.Duration, wire.Duration]("dev/wait")

func (d *devCluster) handleWait(node *hearsay.Node, i int) error {
	count := len(d.members)
	return devWait.Handle(node, func(ctx context.Context, whole *wire.Duration) (*wire.Duration, error) {
		part := whole.Duration() / time.Duration(count) * time.Duration(i+1)
		select {
		case <-time.After(part):
			return wire.NewDuration(part), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
}

// act kills a member or starts it again.
func (d *devCluster) act(ctx context.Context, action string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, m := range d.members {
		switch {
		case action == "kill "+devID(i) && m.isRunning():
			m.kill()
			return nil
		case action == "start "+devID(i) && !m.isRunning():
			return d.start(ctx, i)
		}
	}
	return fmt.Errorf("%q: no such node, or it is in this state already", action)
}

func (d *devCluster) processes() []frame.Process {
	d.mu.Lock()
	defer d.mu.Unlock()
	processes := make([]frame.Process, len(d.members))
	for i, m := range d.members {
		processes[i] = frame.Process{ID: devID(i), Zone: devZone(i), State: frame.ProcessStopped}
		if m.isRunning() {
			processes[i].State = frame.ProcessRunning
		}
	}
	return processes
}

// ServeHTTP serves the admin API of a running member.
func (d *devCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if m := d.chooseAnswering(); m != nil {
		m.api.ServeHTTP(w, r)
		return
	}
	refusal := admin.Error{Code: admin.CodeEnded, Message: "no node is running: select one in the web UI, and start it"}
	httpserver.WriteJSON(w, http.StatusConflict, refusal)
}

// chooseAnswering returns nil if no member runs.
func (d *devCluster) chooseAnswering() *devMember {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.answering.isRunning() {
		return d.answering
	}
	d.answering = nil
	if i := slices.IndexFunc(d.members, (*devMember).isRunning); i >= 0 {
		d.answering = d.members[i]
	}
	return d.answering
}

func (d *devCluster) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, m := range d.members {
		if m != nil {
			m.kill()
		}
	}
}
