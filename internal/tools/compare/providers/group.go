package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

const (
	members = 3
	// startGap is the time between the starts of two providers. That of etcd misses a member that registers
	// between its first read and its watch.
	startGap = 300 * time.Millisecond
	// patience is the longest wait for a state that every provider must reach.
	patience = 30 * time.Second
)

// group is a cluster of child processes.
type group struct {
	// ctx ends with the group, and if a process fails.
	ctx       context.Context
	cancel    context.CancelCauseFunc
	processes []*child
	running   sync.WaitGroup

	mu     sync.Mutex
	states states
}

type child struct {
	*process.Process
	orders *json.Encoder
}

// startGroup returns a group in which each member sees all, and has had an answer from each actor.
func startGroup(ctx context.Context, provider, etcd string) (*group, error) {
	g := &group{states: make(states, members)}
	g.ctx, g.cancel = context.WithCancelCause(ctx)
	if err := g.start(provider, etcd); err != nil {
		g.stop()
		return nil, err
	}
	return g, nil
}

func (g *group) start(provider, etcd string) error {
	for i := range members {
		if err := g.spawn(provider, &g.states[i]); err != nil {
			return err
		}
	}
	if err := g.await("all members listen", func(s states) bool { return s.all(func(m state) bool { return m.isListening }) }); err != nil {
		return err
	}
	p := plan{Cluster: rand.Text(), Etcd: etcd}
	g.read(func(s states) {
		for _, m := range s {
			p.Addresses = append(p.Addresses, m.address)
		}
	})
	for _, c := range g.processes {
		if err := errors.Join(c.orders.Encode(p), g.sleep(startGap)); err != nil {
			return err
		}
	}
	if err := g.await("all members see each other", func(s states) bool {
		return s.all(func(m state) bool { return m.isStarted && m.members == members })
	}); err != nil {
		return err
	}
	for _, c := range g.processes {
		if err := c.orders.Encode(request); err != nil {
			return err
		}
	}
	return g.await("all actors answer", func(s states) bool { return s.answering(time.Time{}) == actors })
}

// spawn starts a process, and applies its events to a state.
func (g *group) spawn(provider string, s *state) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	events, childEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer childEnd.Close()
	cmd := exec.CommandContext(g.ctx, self, "-member", provider)
	cmd.ExtraFiles = []*os.File{childEnd}
	orders, err := cmd.StdinPipe()
	if err != nil {
		return errors.Join(err, events.Close())
	}
	p, err := process.Start(cmd)
	if err != nil {
		return errors.Join(err, events.Close())
	}
	g.processes = append(g.processes, &child{p, json.NewEncoder(orders)})
	g.running.Go(func() {
		defer events.Close()
		for decoder := json.NewDecoder(events); ; {
			var e event
			if decoder.Decode(&e) != nil {
				break
			}
			g.mu.Lock()
			s.apply(e)
			g.mu.Unlock()
		}
		if err := p.Wait(); p.ExitCode() > 0 { // -1 after a signal
			g.cancel(fmt.Errorf("a member has failed: %w\n%.2000s", err, p.Log()))
		}
	})
	return nil
}

// stop kills the processes, and waits for their end.
func (g *group) stop() {
	g.cancel(nil)
	g.running.Wait()
}

// read calls f with the states, which f must not keep.
func (g *group) read(f func(states)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f(g.states)
}

// await waits until a condition holds. Events have their own times, so the polling adds nothing to a result.
func (g *group) await(what string, holds func(states) bool) error {
	for begin := time.Now(); time.Since(begin) < patience; {
		var ok bool
		g.read(func(s states) { ok = holds(s) })
		if ok {
			return nil
		}
		if err := g.sleep(20 * time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("waited %v in vain until %s", patience, what)
}

func (g *group) sleep(d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-g.ctx.Done():
		return context.Cause(g.ctx)
	}
}
