package gossiper

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

const (
	// pollBatch is the number of items in one Poll. A larger batch takes more memory and is not faster.
	pollBatch = 16
	// maxPollsPerStep lets a step handle several times the capacity of a transport's inbox. Only a flood that arrives faster than it
	// is handled reaches this bound.
	maxPollsPerStep = 1024
)

// Step does all work that is due at now. In this order, it
//
//  1. runs the functions that callers passed to Do;
//  2. polls the transport and passes everything to the coordinator, so that an
//     ack that has arrived counts before its deadline expires;
//  3. ticks the coordinator;
//  4. sends;
//  5. stores the new view;
//  6. publishes the events.
//
// Step returns the errors of Poll and Send, joined. Each error of Send is also
// a SendFailed event and a counter, and the coordinator receives it in the next
// step; a full queue for a call is only counted. An error does not stop the rest
// of the work. The exception is ErrTransportClosed: Step then returns after
// polling, without a tick.
//
// Tests and simulators call Step directly. Step is not safe for concurrent use,
// and must not be called after Start. now must not decrease between calls.
func (g *Gossiper) Step(now membership.Instant) error {
	wall := g.cfg.WallClock() // first, so that both clocks show the same moment
	g.counts.steps.Add(1)
	defer g.releaseCallers()
	g.runMailbox(now)
	g.reportFailedSends(now)
	if err := g.poll(now); err != nil {
		return err
	}
	g.deadline = g.cfg.Coordinator.Tick(now, wall)
	g.send()
	for _, target := range g.cfg.Coordinator.Forgotten() {
		g.cfg.Transport.Forget(g.zones.complete(target))
	}
	g.publish()
	err := errors.Join(g.errs...)
	g.errs = resetSlice(g.errs)
	return err
}

// Deadline returns the time at which the coordinator wants the next step, as of
// the last step. It is 0 before the first step. Only the goroutine that calls
// Step may call it.
func (g *Gossiper) Deadline() membership.Instant { return g.deadline }

// reportFailedSends passes the sends that failed in the previous step to the
// coordinator. It comes before the tick, so that the coordinator discards
// unsent probes before they expire.
func (g *Gossiper) reportFailedSends(now membership.Instant) {
	for i := range g.failedSends {
		g.cfg.Coordinator.Handle(now, g.failedSends[i])
	}
	g.failedSends = resetSlice(g.failedSends)
}

// poll passes everything that has arrived to the coordinator, up to
// maxPollsPerStep batches. The transport stays ready if more is waiting: the
// next step follows at once, after the deadlines of this one.
func (g *Gossiper) poll(now membership.Instant) error {
	for range maxPollsPerStep {
		n, err := g.cfg.Transport.Poll(g.inbox)
		for i := range n {
			g.handle(now, &g.inbox[i])
		}
		clear(g.inbox[:n]) // the envelopes belong to the transport again
		switch {
		case err == transport.ErrClosed:
			return ErrTransportClosed
		case errors.Is(err, transport.ErrClosed):
			return &transportFailure{err}
		case err != nil:
			g.counts.pollsFailed.Add(1)
			g.errs = append(g.errs, fmt.Errorf("gossiper: poll: %w", errortext.Cause(err)))
			return nil
		case n < len(g.inbox):
			return nil
		}
	}
	g.counts.overruns.Add(1)
	return nil
}

func (g *Gossiper) handle(now membership.Instant, in *transport.Inbound) {
	g.counts.handled.Add(1)
	notice := membership.NoticeNone
	if in.Notice != transport.NoticeNone {
		g.counts.notices.Add(1)
		in.Source = g.zones.restore(in.Source)
		g.events = append(g.events, SendFailed{
			Target: in.Source,
			Err:    &NoticeError{Notice: in.Notice, Identity: in.Identity},
		})
		notice = coordinatorNotices[in.Notice]
		if notice == membership.NoticeNone {
			return
		}
	} else if in.Source.Addr().Zone() != "" {
		g.zones.noteSource(in.Source.Addr())
	}
	g.cfg.Coordinator.Handle(now, membership.Inbound{
		Source:   in.Source,
		Network:  in.Network,
		Identity: in.Identity,
		Version:  in.Version,
		Envelope: in.Envelope,
		Notice:   notice,
	})
}

// coordinatorNotices translates the notices of the transport for the coordinator.
// An unknown notice gives NoticeNone: it is published as an event and is no evidence.
var coordinatorNotices = map[transport.Notice]membership.Notice{
	transport.NoticeUnreachable:   membership.NoticeUnreachable,
	transport.NoticeWrongIdentity: membership.NoticeWrongIdentity,
	transport.NoticeRefused:       membership.NoticeRefused,
	transport.NoticeExpired:       membership.NoticeExpired,
}

// noteTooLarge tells the coordinator the size that the transport takes, which a membership.Config may have omitted. What the
// transport has refused counts as lost, and the protocol repeats it.
func (g *Gossiper) noteTooLarge(out membership.Outbound) {
	g.failedSends = append(g.failedSends, membership.Inbound{
		Source: out.Target, Network: out.Network, Notice: membership.NoticeTooLarge, MaxBytes: g.cfg.Transport.Info().MaxEnvelopeBytes,
	})
}

func (g *Gossiper) send() {
	for _, out := range g.cfg.Coordinator.Outbound() {
		completed := transport.Outbound(out)
		completed.Target = g.zones.complete(out.Target)
		err := g.cfg.Transport.Send(completed)
		if err == nil {
			g.counts.sent.Add(1)
			continue
		}
		g.counts.sendsFailed.Add(1)
		if errors.Is(err, transport.ErrTooLarge) {
			g.noteTooLarge(out)
		}
		// Calls are repeated, and can fill a queue many times in a second. That must
		// neither void the probes nor flood the subscribers.
		isCall := out.Class == transport.ClassCall || out.Class == transport.ClassBulk
		if isCall && errors.Is(err, transport.ErrQueueFull) {
			continue
		}
		g.errs = append(g.errs, err)
		g.events = append(g.events, SendFailed{Target: out.Target, Err: err})
		// A failed send is a fault of this node and no evidence against the
		// target, like an envelope that has expired. Backoff is the exception:
		// the transport has just failed to reach the target. An answer that is
		// refused while earlier ones wait says nothing about the probes.
		notice := membership.NoticeExpired
		switch {
		case isCall:
			continue
		case errors.Is(err, transport.ErrBackoff):
			notice = membership.NoticeBackoff
		case out.Class == transport.ClassAnswer:
			continue
		}
		g.failedSends = append(g.failedSends, membership.Inbound{
			Source: out.Target, Network: out.Network, Notice: notice,
		})
	}
}

// publish stores the view before it publishes the events, so that a subscriber
// that receives a change finds it in the view.
func (g *Gossiper) publish() {
	if view := g.cfg.Coordinator.View(); view != g.view.Load() {
		g.view.Store(view)
	}
	events := append(g.events, g.cfg.Coordinator.Events()...)
	g.cfg.Publisher.Publish(events...)
	g.counts.published.Add(uint64(len(events)))
	g.events = resetSlice(events)
}

// maxReusedCap is the capacity up to which resetSlice keeps the memory of a
// slice.
const maxReusedCap = 32

// resetSlice clears s and returns it with length 0, or nil if its capacity
// exceeds maxReusedCap. A burst of failed sends then leaves no memory behind.
func resetSlice[T any](s []T) []T {
	clear(s)
	if cap(s) > maxReusedCap {
		return nil
	}
	return s[:0]
}
