package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"
)

const (
	// rounds is the number of kills, and of leaves. It is odd, for the median.
	rounds = 5
	// cycle is the longest period of a provider. The rounds spread their faults evenly over it.
	cycle = 2 * time.Second

	pause = 12 * time.Second
	// soon and late are the times after the pause at which the experiment counts actors.
	soon = 2 * time.Second
	late = 20 * time.Second
	// recent is the time before late in which an actor must have answered.
	recent = 5 * time.Second

	never time.Duration = math.MaxInt64
)

// experiment measures one provider. Each fault hits the last member of a new group.
type experiment struct {
	provider string
	// etcd is the address of the server.
	etcd string
}

type result struct {
	// kills, leaves and pauseSeen are times until both other members have removed the member from their lists.
	kills, leaves []time.Duration
	pauseSeen     time.Duration
	// returned is the time from the end of the pause until all three lists have all members and no longer change.
	returned time.Duration
	// The others are numbers of actors.
	paused, twiceSoon, twiceLate, answering int
}

const victim = members - 1

func (e experiment) run(ctx context.Context) (*result, error) {
	var r result
	for round := range rounds {
		delay := cycle * time.Duration(round) / rounds
		kill, err := e.remove(ctx, delay, func(p *child) error { return p.Signal(syscall.SIGKILL) })
		if err != nil {
			return nil, fmt.Errorf("kill: %w", err)
		}
		left, err := e.remove(ctx, delay, func(p *child) error { return p.orders.Encode(leave) })
		if err != nil {
			return nil, fmt.Errorf("leave: %w", err)
		}
		r.kills, r.leaves = append(r.kills, kill), append(r.leaves, left)
	}
	if err := e.pause(ctx, &r); err != nil {
		return nil, fmt.Errorf("pause: %w", err)
	}
	return &r, nil
}

// remove ends a member after a delay, and returns the time until the others have seen it.
func (e experiment) remove(ctx context.Context, delay time.Duration, end func(*child) error) (seen time.Duration, err error) {
	g, err := startGroup(ctx, e.provider, e.etcd)
	if err != nil {
		return 0, err
	}
	defer g.stop()
	begin, err := strike(g, delay, end)
	if err != nil {
		return 0, err
	}
	err = g.await("the others remove the member", func(s states) bool {
		seen = s[:victim].seen(members-1, begin)
		return seen != never
	})
	return seen, err
}

// pause stops a member and lets it continue, while all send requests.
func (e experiment) pause(ctx context.Context, r *result) error {
	g, err := startGroup(ctx, e.provider, e.etcd)
	if err != nil {
		return err
	}
	defer g.stop()
	begin, err := strike(g, cycle/2, func(p *child) error { return p.Signal(syscall.SIGSTOP) })
	if err != nil {
		return err
	}
	if err := g.sleep(pause); err != nil {
		return err
	}
	g.read(func(s states) { r.pauseSeen, r.paused = s[:victim].seen(members-1, begin), len(s[victim].active) })
	end := time.Now()
	if err := errors.Join(g.processes[victim].Signal(syscall.SIGCONT), g.sleep(soon)); err != nil {
		return err
	}
	g.read(func(s states) { r.twiceSoon = s.activeTwice() })
	if err := g.sleep(late - soon); err != nil {
		return err
	}
	g.read(func(s states) {
		r.returned, r.twiceLate, r.answering = s.seen(members, end), s.activeTwice(), s.answering(time.Now().Add(-recent))
	})
	return nil
}

// strike applies a fault after a delay, and returns its time.
func strike(g *group, delay time.Duration, fault func(*child) error) (begin time.Time, err error) {
	if err := g.sleep(delay); err != nil {
		return begin, err
	}
	var isWhole bool
	g.read(func(s states) { isWhole = s.all(func(m state) bool { return m.members == members }) })
	if !isWhole {
		return begin, errors.New("a member was removed before the fault: the machine may be too busy")
	}
	begin = time.Now()
	return begin, fault(g.processes[victim])
}
