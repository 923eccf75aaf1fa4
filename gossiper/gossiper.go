package gossiper

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Gossiper drives one node. It passes received envelopes to the coordinator. It
// passes the coordinator's envelopes to the transport, and its events to the
// publisher.
//
// One goroutine does this work, the driver: the goroutine that Start creates,
// or the caller of Step. All other methods are safe for concurrent use.
type Gossiper struct {
	cfg  Config
	view atomic.Pointer[membership.View]

	// Only the driver uses these fields.
	inbox       []transport.Inbound
	events      []membership.Event // of this step, before those of the coordinator
	errs        []error
	failedSends []membership.Inbound // notices for the next step
	ran         []*waiter            // in this step
	deadline    membership.Instant
	zones       linkZones

	mailbox chan command
	counts  counters

	mu        sync.Mutex
	isStarted bool
	startedAt time.Time // protocol time 0
	stopOnce  sync.Once
	stop      chan struct{}
	done      chan struct{}
	err       error // written before done is closed, read after
}

// New returns a gossiper that is not started. An error joins all problems of
// cfg.
func New(cfg Config) (*Gossiper, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	g := &Gossiper{
		cfg:     cfg,
		inbox:   make([]transport.Inbound, pollBatch),
		mailbox: make(chan command, mailboxSize),
		stop:    make(chan struct{}),
		done:    make(chan struct{}),
	}
	g.view.Store(cfg.Coordinator.View())
	return g, nil
}

// View returns the view as of the last step. It costs one atomic load. The
// change that an event describes is in the view before the event is published.
func (g *Gossiper) View() *membership.View { return g.view.Load() }

// Now returns the protocol time. It may be called after Start. It reads one clock of the system, whereas time.Now reads two.
func (g *Gossiper) Now() membership.Instant { return membership.Instant(time.Since(g.startedAt)) }

// At converts a result of time.Now to protocol time. It may be called after Start.
func (g *Gossiper) At(now time.Time) membership.Instant {
	return membership.Instant(now.Sub(g.startedAt))
}

// Done returns a channel that is closed when the loop has stopped.
func (g *Gossiper) Done() <-chan struct{} { return g.done }

// Err returns the reason for which the loop has stopped by itself: ErrTransportClosed,
// with the cause, or ErrCoordinatorStopped. It returns nil while the loop runs and after
// Stop.
func (g *Gossiper) Err() error {
	select {
	case <-g.done:
		return g.err
	default:
		return nil
	}
}

// Stats are the counters of a gossiper since New.
type Stats struct {
	// Steps counts the calls of Step.
	Steps uint64
	// Handled counts the envelopes and notices that were polled. Notices counts
	// the notices among them.
	Handled, Notices uint64
	// Sent counts the envelopes that the transport accepted. SendsFailed counts
	// the envelopes that it rejected.
	Sent, SendsFailed uint64
	// PollsFailed counts the errors of Poll.
	PollsFailed uint64
	// Overruns counts the steps that stopped polling after 16,384 items. More
	// may have been waiting.
	Overruns uint64
	// Published counts the published events.
	Published uint64
}

// counters are written by the driver and read by any goroutine.
type counters struct {
	steps, handled, notices, sent, sendsFailed, pollsFailed, overruns, published atomic.Uint64
}

// Stats returns the counters. It reads them one by one, so they may include a
// part of the step that is running.
func (g *Gossiper) Stats() Stats {
	c := &g.counts
	return Stats{
		Steps:       c.steps.Load(),
		Handled:     c.handled.Load(),
		Notices:     c.notices.Load(),
		Sent:        c.sent.Load(),
		SendsFailed: c.sendsFailed.Load(),
		PollsFailed: c.pollsFailed.Load(),
		Overruns:    c.overruns.Load(),
		Published:   c.published.Load(),
	}
}
