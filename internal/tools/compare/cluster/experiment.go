package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// plan describes a cluster and what to measure.
type plan struct {
	Library string
	Size    int
	Sealed  bool
	// Quiet is the time for which the cluster is measured without updates.
	Quiet time.Duration
	// Updates, Leaves and Crashes are the numbers of these events.
	Updates, Leaves, Crashes int
	// SkipWrites omits the large updates that otherwise follow the small ones.
	SkipWrites bool
}

// The maximum times for which an event is awaited.
const (
	joinLimit   = time.Minute
	settleLimit = 15 * time.Second
	updateLimit = 4 * time.Second
	leaveLimit  = 10 * time.Second
	crashLimit  = 40 * time.Second
)

// The default intervals of both libraries. Updates and crashes wait for a random part of one, because the previous
// step tends to finish on a tick, which would give every sample the same phase.
const (
	gossipInterval = 200 * time.Millisecond
	probeInterval  = time.Second
)

// updateBytes is the size of the value in an update, and writeBytes that in a large one.
const (
	updateBytes = 100
	writeBytes  = 1000
)

func nodeID(i int) string { return fmt.Sprintf("node-%03d", i) }

// experiment is one cluster and its measurements.
type experiment struct {
	plan
	library library
	nodes   []node
	results samples
}

// node is a member with its ID.
type node struct {
	id string
	member
}

// runCluster runs a cluster in this process and returns its measurements.
func runCluster(p plan) (samples, error) {
	e := &experiment{plan: p, library: openLibrary(p.Library, p.Sealed), nodes: make([]node, p.Size), results: samples{}}
	if (variant{library: p.Library}).hasCertificates() {
		dir, err := os.MkdirTemp("", "certificates")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		library := tlsLibrary{name: p.Library, dir: dir}
		if err := library.issue(p.Size); err != nil {
			return nil, err
		}
		e.library = library
	}
	idle := currentFootprint()
	if err := e.join(); err != nil {
		return nil, err
	}
	defer func() { crash(e.nodes) }()
	if p.Quiet > 0 {
		e.quiet(idle)
	}
	for i := range p.Updates {
		time.Sleep(rand.N(gossipInterval))
		if err := e.update(i); err != nil {
			return nil, err
		}
	}
	if !p.SkipWrites && p.Library != nameMemberlist { // its metadata has at most 512 bytes
		for i := range min(p.Updates, 3) {
			if err := e.write(i); err != nil {
				return nil, err
			}
		}
	}
	for range p.Leaves {
		var err error
		packets, _ := e.cost(func() { err = e.leave() })
		if err != nil {
			return nil, err
		}
		e.results.add(leavePackets, packets)
	}
	if p.Crashes > 0 {
		time.Sleep(rand.N(probeInterval))
		e.crash()
	}
	if ran, waited := processStarved(); ran > 0 {
		e.results.add(starved, waited.Seconds()/(ran+waited).Seconds())
	}
	return e.results, nil
}

// startNodes starts one node, and then all other nodes with the first one as their seed.
func (e *experiment) startNodes() error {
	failed := make([]error, e.Size)
	start := func(i int, seed string) {
		id := nodeID(i)
		started, err := e.library.start(id, seed)
		e.nodes[i], failed[i] = node{id, started}, err
	}
	start(0, "")
	if failed[0] != nil {
		return failed[0]
	}
	seed := e.nodes[0].address()
	var starting sync.WaitGroup
	for i := 1; i < e.Size; i++ {
		starting.Go(func() { start(i, seed) })
	}
	starting.Wait()
	for i, err := range failed {
		if err != nil {
			crash(slices.DeleteFunc(e.nodes, func(n node) bool { return n.member == nil }))
			return fmt.Errorf("node %d: %w", i, err)
		}
	}
	return nil
}

// join starts the nodes, and returns when the traffic has settled.
func (e *experiment) join() error {
	before, begin := usageOf(nil), time.Now()
	if err := e.startNodes(); err != nil {
		return err
	}
	took := await(begin, joinLimit, conditions(e.nodes, func(m member) bool { return m.seesAll(e.Size) }))
	e.results.addTime(joinTime, benchreport.Percentile(took, 100))
	e.results.add(joinPackets, float64(sent(e.nodes).packetBytes))
	e.settle()
	used := usageOf(e.nodes).minus(before)
	e.results.add(settledPackets, float64(used.packetBytes))
	e.results.add(settledStreams, float64(used.streamBytes))
	e.results.add(settledCPU, used.cpu.Seconds())
	return nil
}

// settle waits for a second in which the nodes send little more than a probe and an ack each.
func (e *experiment) settle() {
	second := time.NewTicker(time.Second)
	defer second.Stop()
	before := sent(e.nodes)
	for begin := time.Now(); time.Since(begin) < settleLimit; {
		<-second.C
		now := sent(e.nodes)
		if float64(now.packets-before.packets) < 2.4*float64(len(e.nodes)) {
			return
		}
		before = now
	}
}

// quiet measures the cluster without updates. idle is the footprint of the process without
// nodes.
func (e *experiment) quiet(idle footprint) {
	window := time.NewTimer(e.Quiet)
	before, begin := usageOf(e.nodes), time.Now()
	<-window.C
	used, took := usageOf(e.nodes).minus(before), time.Since(begin)
	now := currentFootprint()
	each := func(m metric, amount float64) { e.results.add(m, amount/float64(len(e.nodes))) }
	rate := func(m metric, amount float64) { each(m, amount/took.Seconds()) }
	rate(quietPackets, float64(used.packets))
	rate(quietBytes, float64(used.packetBytes))
	rate(quietStreams, float64(used.streamBytes))
	rate(quietCPU, used.cpu.Seconds())
	rate(quietAllocs, float64(used.allocations))
	rate(quietAllocated, float64(used.allocated))
	each(quietGoroutines, float64(now.goroutines-idle.goroutines))
	each(quietHeap, float64(now.heap-idle.heap))
}

// update changes the metadata of one node, a different one each time.
func (e *experiment) update(i int) error {
	updater, others := split(e.nodes, i*len(e.nodes)/e.Updates)
	value := fmt.Sprintf("%0*d", updateBytes, i)
	ctx, cancel := context.WithTimeout(context.Background(), updateLimit)
	defer cancel()
	var updating sync.WaitGroup
	var failed error
	begin := time.Now()
	updating.Go(func() { failed = updater.update(ctx, value) })
	took := await(begin, updateLimit, conditions(others, func(m member) bool { return m.seesMeta(updater.id, value) }))
	updating.Wait()
	e.results.addTime(updateHalf, benchreport.Percentile(took, 50))
	e.results.addTime(updateMost, benchreport.Percentile(took, 99))
	e.results.addTime(updateAll, benchreport.Percentile(took, 100))
	return failed
}

// cost returns the traffic of a change: that from its beginning until the cluster is quiet, less that of a
// quiet cluster in this time.
func (e *experiment) cost(change func()) (packets, bytes float64) {
	nodes := e.nodes
	e.settle()
	before, begin := sent(nodes), time.Now()
	change()
	e.settle()
	used, nodeSeconds := sent(nodes).minus(before), time.Since(begin).Seconds()*float64(len(e.nodes))
	quiet := func(m metric) float64 {
		if e.Quiet == 0 {
			return 0
		}
		return nodeSeconds * e.results[m].median()
	}
	return float64(used.packets) - quiet(quietPackets), float64(used.packetBytes) - quiet(quietBytes)
}

// write measures the traffic of a large update.
func (e *experiment) write(i int) (failed error) {
	writer, others := split(e.nodes, i)
	value := fmt.Sprintf("%0*d", writeBytes, i)
	_, bytes := e.cost(func() {
		begin := time.Now()
		failed = writer.update(context.Background(), value)
		took := await(begin, updateLimit, conditions(others, func(m member) bool { return m.seesMeta(writer.id, value) }))
		e.results.addTime(writeAll, benchreport.Percentile(took, 100))
	})
	e.results.add(writePayload, bytes/float64(len(e.nodes)))
	return failed
}

// leave makes the last node leave and removes it from the experiment.
func (e *experiment) leave() error {
	leaver, others := split(e.nodes, len(e.nodes)-1)
	e.nodes = others
	ctx, cancel := context.WithTimeout(context.Background(), leaveLimit)
	defer cancel()
	var leaving sync.WaitGroup
	var failed error
	begin := time.Now()
	leaving.Go(func() { failed = leaver.leave(ctx) })
	known := await(begin, leaveLimit, conditions(others, func(m member) bool { return m.seesLeave(leaver.id) }))
	gone := await(begin, leaveLimit, conditions(others, func(m member) bool { return m.seesGone(leaver.id) }))
	leaving.Wait()
	e.results.addTime(leaveKnown, benchreport.Percentile(known, 100))
	e.results.addTime(leaveGone, benchreport.Percentile(gone, 100))
	return failed
}

// crash crashes the last nodes at the same time and removes them from the experiment.
func (e *experiment) crash() {
	first := len(e.nodes) - e.Crashes
	crashed, others := e.nodes[first:], e.nodes[:first]
	e.nodes = others
	begin := time.Now()
	crash(crashed)
	times := make([][]time.Duration, len(crashed))
	var watching sync.WaitGroup
	for i, dead := range crashed {
		watching.Go(func() {
			times[i] = await(begin, crashLimit, conditions(others, func(m member) bool { return m.seesGone(dead.id) }))
		})
	}
	watching.Wait()
	for _, took := range times {
		first, last := took[0], benchreport.Percentile(took, 100)
		e.results.addTime(crashFirst, first)
		rest := last
		if last != never {
			rest = max(last-first, pollInterval) // the resolution
		}
		e.results.addTime(crashRest, rest)
	}
}

// crash crashes nodes at the same time and returns when they have ended.
func crash(nodes []node) {
	var closing sync.WaitGroup
	for _, n := range nodes {
		closing.Go(n.crash)
	}
	closing.Wait()
}

// split returns one node and the other nodes.
func split(nodes []node, i int) (node, []node) {
	return nodes[i], slices.Concat(nodes[:i], nodes[i+1:])
}

// conditions returns one condition for each node.
func conditions(nodes []node, condition func(member) bool) []func() bool {
	all := make([]func() bool, len(nodes))
	for i, n := range nodes {
		all[i] = func() bool { return condition(n.member) }
	}
	return all
}
