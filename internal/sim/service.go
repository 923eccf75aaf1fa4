package sim

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Service is application code in a simulated process.
type Service interface {
	// Started is called when the process has begun to join. An error ends the run.
	Started() error
	// Published receives the events of the node. It is called during a step, and
	// must not call the node.
	Published(membership.Event)
	// Called is called during a step for each call of the node. The service runs the job after the step,
	// and then calls answer.
	Called(job *methods.Job, now membership.Instant, answer func())
	// WaitSignal is that of hearsay.AnyNode.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
	// Timeout returns the virtual time that is left of a context, or NoTimeout.
	Timeout(ctx context.Context) time.Duration
	// Ended is called at the end of the process.
	Ended(how Ending)
}

func (p *process) startService() error {
	if p.service == nil {
		return nil
	}
	return p.service.Started()
}

// The methods from here on make a process a nodecore.Driver. Those for events and calls have files of their own.

// Do calls f at once, and wakes the node.
func (p *process) Do(_ context.Context, f func(now membership.Instant) error) error {
	if err := p.machine.Err(); err != nil {
		return err
	}
	p.node.cluster.wake(p.node)
	err := f(p.node.local())
	if errors.Is(err, membership.ErrStopped) { // the process ends with its next step
		return nodecore.ErrClosed
	}
	return err
}

// sendQueued sends the datagrams that the functions of Do have built since the last step. A real node sends them before Do
// returns, so a crash right afterwards must not lose them.
func (p *process) sendQueued() {
	for _, out := range p.coordinator.Outbound() {
		_ = p.transport.Send(transport.Outbound(out)) // the process ends, and cannot try again
	}
}

// Post is Do, which never waits.
func (p *process) Post(ctx context.Context, f func(now membership.Instant)) error {
	return p.Do(ctx, func(now membership.Instant) error { f(now); return nil })
}

// WaitSignal lets a function of the service wait. Only such functions call it.
func (p *process) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	return p.service.WaitSignal(ctx, signal)
}

// Now reads the wall clock of the node.
func (p *process) Now() time.Time { return p.node.Wall() }

// Elapsed implements nodecore.Driver.
func (p *process) Elapsed() membership.Instant { return p.node.Elapsed() }

// Save writes the state file at once, and without a fault.
func (p *process) Save(file nodecore.StateFile) { p.node.File = file }

// Log adds a line to the event log.
func (p *process) Log(level slog.Level, message string, args ...any) {
	p.node.Logger().Log(context.Background(), level, message, args...)
}

// AddFacts adds nothing, because a simulated node has no names, keys or disk.
func (p *process) AddFacts(*diagnosis.Facts) {}

// noteWrite records a change of the node's state for the checkers.
func (p *process) noteWrite(changes []state.Change) {
	if p.written == nil {
		p.written = make(map[state.Slot]string)
	}
	for _, ch := range changes {
		if ch.Deleted {
			delete(p.written, ch.Slot)
		} else {
			p.written[ch.Slot] = string(ch.Value)
		}
	}
	c := p.node.cluster
	c.log.begin(c.now, p.node.id).word("writes").number("slots", uint64(len(changes))).
		number("version", p.coordinator.OwnState().LatestVersion()).end()
}
