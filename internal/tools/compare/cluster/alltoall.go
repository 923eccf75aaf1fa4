package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// This file compares many nodes over QUIC with as many that use quic-go alone (baregroup.go): their heap when idle, and their cost when
// all call all. That needs a connection for each pair, so it is the worst case of the transport.

// callsOfEach is the number of calls to all members that each node makes at the same time.
const callsOfEach = 3

// allToAllLimit is the maximum time of all these calls.
const allToAllLimit = 2 * time.Minute

var allToAllRows = []row{
	{quietConnections, "idle, per node: connections", 1},
	{quietHeap, "heap, KB (target: 1.25 ×)", 1e3},
	{quietGoroutines, "goroutines", 1},
	{allToAllTime, "all call all, three times at once: all are answered after, s", 1},
	{allToAllCPU, "CPU per node, ms (target: 1.3 ×)", milli},
	{allToAllHeap, "heap per node afterwards, KB", 1e3},
}

// group is a cluster of connected nodes in this process.
type group interface {
	// callAll sends a small request from one node to each node, and waits for all responses.
	callAll(ctx context.Context, from int) error
	// connections returns the sum of the connections of all nodes.
	connections() int
	close()
}

// compareAllToAll prints a table for each size. If it fails or is interrupted, it prints the results so far.
func (c *comparison) compareAllToAll(ctx context.Context) error {
	defer fmt.Println(benchreport.Environment(moduleQUIC))
	for _, size := range c.sizes {
		results := allToAllResults{own: samples{}, bare: samples{}}
		var err error
		for round := 0; round < c.rounds && err == nil; round++ {
			fmt.Fprintf(os.Stderr, "%d nodes: round %d of %d\n", size, round+1, c.rounds)
			err = results.addRound(size, c.full.Quiet, func(p plan) (samples, error) { return runChild(ctx, p) })
		}
		fmt.Printf("### %d nodes\n\n%s\n", size, results.table())
		if err != nil {
			return err
		}
	}
	return nil
}

// allToAllResults has the measurements of all rounds at one size.
type allToAllResults struct {
	own, bare samples
}

// addRound runs hearsay, and then bare quic-go with as many connections at the start.
func (r allToAllResults) addRound(size int, quiet time.Duration, run func(plan) (samples, error)) error {
	p := plan{Library: nameQUIC, Size: size, Quiet: quiet, AllToAll: true}
	own, err := run(p)
	if err != nil {
		return fmt.Errorf("%d nodes, %s: %w", size, p.Library, err)
	}
	r.own.merge(own)
	p.Library = nameBare
	p.BareConnections = int(math.Round(own[quietConnections].median() * float64(size)))
	bare, err := run(p)
	if err != nil {
		return fmt.Errorf("%d nodes, %s: %w", size, p.Library, err)
	}
	r.bare.merge(bare)
	return nil
}

// table returns the medians. The column × contains hearsay's value divided by that of bare quic-go.
func (r allToAllResults) table() string {
	var b strings.Builder
	b.WriteString(benchreport.Header("", nameBare, nameQUIC, "×"))
	for _, line := range allToAllRows {
		bare, own := r.bare[line.metric], r.own[line.metric]
		b.WriteString(benchreport.Row(line.label, line.cell(bare), line.cell(own), preciseRatio(own, bare)))
	}
	return b.String()
}

// runAllToAll starts the nodes of an experiment, with the certificates in a folder, and measures them.
func runAllToAll(e *experiment, dir string) error {
	empty := currentFootprint()
	g, err := startGroup(e, dir)
	if err != nil {
		return err
	}
	defer g.close()
	each := func(m metric, amount float64) { e.results.add(m, amount/float64(e.Size)) }

	time.Sleep(e.Quiet)
	idle := currentFootprint()
	each(quietConnections, float64(g.connections()))
	each(quietHeap, float64(idle.heap-empty.heap))
	each(quietGoroutines, float64(idle.goroutines-empty.goroutines))

	before, begin := rusage.CPU(), time.Now()
	if err := callAllToAll(g, e.Size); err != nil {
		return err
	}
	e.results.addTime(allToAllTime, time.Since(begin))
	each(allToAllCPU, (rusage.CPU() - before).Seconds())
	each(allToAllHeap, float64(currentFootprint().heap-empty.heap))
	return nil
}

func callAllToAll(g group, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), allToAllLimit)
	defer cancel()
	failed := make([]error, callsOfEach*size)
	var calling sync.WaitGroup
	for i := range failed {
		calling.Go(func() { failed[i] = g.callAll(ctx, i%size) })
	}
	calling.Wait()
	return cmp.Or(failed...)
}

func startGroup(e *experiment, dir string) (group, error) {
	if e.Library == nameBare {
		ctx, cancel := context.WithTimeout(context.Background(), joinLimit)
		defer cancel()
		return startBareGroup(ctx, dir, e.Size, e.BareConnections)
	}
	if err := e.startNodes(); err != nil {
		return nil, err
	}
	g := hearsayGroup(e.nodes)
	if err := (&callExperiment{experiment: e}).listen(); err != nil {
		g.close()
		return nil, err
	}
	return g, nil
}

// hearsayGroup implements group. Its members are of the type *hearsayMember.
type hearsayGroup []node

func (g hearsayGroup) callAll(ctx context.Context, from int) error {
	answers := 0
	err := g[from].member.(broadcaster).askAll(ctx, randomBytes(smallBytes), func() { answers++ })
	if answers < len(g) {
		return errors.Join(fmt.Errorf("%s has %d of %d answers", g[from].id, answers, len(g)), err)
	}
	return err
}

func (g hearsayGroup) connections() (sum int) {
	for _, n := range g {
		sum += n.member.(*hearsayMember).node.Stats().Transport.Connections
	}
	return sum
}

func (g hearsayGroup) close() { crash(g) }
