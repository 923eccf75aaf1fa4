//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// members plays the synthetic members of one library. They are numbered from 0, which is the seed.
type members interface {
	// receive handles a datagram of the node to a member.
	receive(member int, datagram []byte)
	// probe lets a member probe the node.
	probe()
	// leave ends a run of a member, and start begins one. Runs are numbered from 1.
	leave(member, run int) error
	start(member, run int) error
}

const (
	// downtime is the time between the leave and the start of a member.
	downtime = 2 * time.Second
	// warmUp is the time before a phase, in which the traffic reaches its level.
	warmUp = 4 * time.Second
)

// experiment is the phases of one library.
type experiment struct {
	*plan
	library string
	results results
	network *network
	members members
}

// outcome is what the node and the network have measured in a phase.
type outcome struct {
	report
	traffic
}

// results has the outcomes by phase.
type results map[string]outcome

func (e *experiment) run(ctx context.Context) error {
	if e.has("far") {
		if err := e.withNode(ctx, "far", e.roundTrip, nil); err != nil {
			return err
		}
		if len(e.phases) == 1 {
			return nil
		}
	}
	return e.withNode(ctx, "join", 0, e.afterJoin)
}

// withNode creates the members, lets a node join them, and calls then, unless it is nil.
func (e *experiment) withNode(ctx context.Context, phase string, roundTrip time.Duration, then func(context.Context, *child) error) (err error) {
	if e.network, err = listen(e.size, roundTrip); err != nil {
		return err
	}
	defer e.network.close()
	if e.library == nameHearsay {
		e.members, err = newHearsayMembers(e.network)
	} else {
		e.members, err = newMemberlistMembers(e.network)
	}
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go e.network.deliver(e.members.receive)
	running.Go(func() { every(ctx, time.Second, e.members.probe) })
	node, err := startChild(ctx, nodePlan{Library: e.library, Size: e.size, Seed: e.network.address(0), Profiles: e.profiles})
	if err != nil {
		return err
	}
	defer node.stop()
	if err := e.measure(node, order{Action: actionJoin, Phase: phase, For: e.joinLimit}); err != nil || then == nil {
		return err
	}
	return then(ctx, node)
}

// afterJoin runs the phases of a node that has joined.
func (e *experiment) afterJoin(ctx context.Context, node *child) error {
	if !e.has("quiet") && !e.has("restarts") {
		return nil
	}
	if e.results["join"].Complete == 0 {
		return fmt.Errorf("the node does not have all members after %v; raise -join-limit", e.joinLimit)
	}
	if err := e.drain(node); err != nil {
		return err
	}
	if e.has("quiet") {
		if err := e.watch(ctx, node, "quiet"); err != nil {
			return err
		}
	}
	if !e.has("restarts") {
		return nil
	}
	stop := e.restartMembers(ctx)
	err := e.watch(ctx, node, "restarts")
	return errors.Join(err, stop())
}

// drain lets a node of memberlist send its gossip about the join. Its pings carry that gossip, until they are small.
func (e *experiment) drain(node *child) error {
	const smallPing = 100
	for e.library == nameMemberlist {
		e.network.takeTraffic()
		if _, err := node.ask(order{Action: actionPing}); err != nil {
			return err
		}
		if sent := e.network.takeTraffic(); sent.sentBytes <= smallPing*sent.datagrams {
			break
		}
	}
	return nil
}

// watch measures a phase in which the node gets no further order.
func (e *experiment) watch(ctx context.Context, node *child, phase string) error {
	select {
	case <-time.After(warmUp):
	case <-ctx.Done():
		return ctx.Err()
	}
	return e.measure(node, order{Action: actionWait, Phase: phase, For: e.length})
}

func (e *experiment) measure(node *child, o order) error {
	fmt.Fprintf(os.Stderr, "%s: %s\n", e.library, o.Phase)
	e.network.takeTraffic()
	r, err := node.ask(o)
	sent := e.network.takeTraffic()
	if err != nil {
		return err
	}
	heap, err := node.ask(order{Action: actionHeap, Phase: o.Phase})
	r.Heap = heap.Heap
	e.results[o.Phase] = outcome{r, sent}
	return err
}

// restartMembers restarts 1 % of the members each minute, until stop is called. Those of the lower half take turns,
// except the seed.
func (e *experiment) restartMembers(ctx context.Context) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	var once sync.Once
	var failed error
	count, candidates := 0, e.size/2-1
	running.Go(func() {
		every(ctx, 100*time.Minute/time.Duration(e.size), func() {
			member, run := 1+count%candidates, 1+count/candidates
			count++
			running.Go(func() {
				err := e.members.leave(member, run)
				time.Sleep(downtime)
				if err := errors.Join(err, e.members.start(member, run+1)); err != nil {
					once.Do(func() { failed = fmt.Errorf("restart of %s: %w", memberID(member), err) })
				}
			})
		})
	})
	return func() error {
		cancel()
		running.Wait()
		return failed
	}
}

// every calls f after each interval, until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	for ticks := time.Tick(interval); ; {
		select {
		case <-ticks:
			f()
		case <-ctx.Done():
			return
		}
	}
}
