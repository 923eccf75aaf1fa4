package nodecore

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Driver runs a Machine. The machine calls the methods from Publish on in its loop, so they must not block.
type Driver interface {
	// Do calls f in the loop, and returns its error. If the node or ctx has ended, it returns the reason instead.
	Do(ctx context.Context, f func(now membership.Instant) error) error
	// Post is Do without the wait for f. After an error, or if the node ends first, f is not called.
	Post(ctx context.Context, f func(now membership.Instant)) error
	// WaitSignal is that of hearsay.AnyNode.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
	// Now reads the wall clock.
	Now() time.Time
	// Elapsed reads the monotonic clock of the process.
	Elapsed() membership.Instant
	// Deadline returns the time at which ctx ends, or membership.Never.
	Deadline(ctx context.Context) membership.Instant

	// Publish gets the events of each step, when the view and the replicas have them.
	Publish(events ...membership.Event)
	// StartHandler runs the handler of a call.
	StartHandler(job *methods.Job)
	// Save replaces the state file.
	Save(file StateFile)
	// Log logs a line.
	Log(level slog.Level, message string, args ...any)
	// AddFacts adds what only the driver knows: the problems of seeds, files and transports.
	AddFacts(facts *diagnosis.Facts)
}

// Config configures a Machine.
type Config struct {
	// Config configures the coordinator. The state file can raise its MinCounter.
	membership.Config
	// File is the state file at the start, which New copies. It is nil if the node keeps none.
	File *StateFile
	// LogsFindings: a split is logged when it begins. That takes time in large clusters.
	LogsFindings bool
	// StartAloneAfter limits each wait of the view for members. With 0, there is no limit.
	StartAloneAfter time.Duration
}

// Machine is one process of a node.
type Machine struct {
	// Pipeline is for all goroutines.
	Pipeline *methods.Pipeline

	// Only the loop uses the fields up to view.
	Coordinator *membership.Coordinator
	Replicas    *replicas.Set
	Methods     *methods.Set
	// Addresses chooses the advertised addresses. If it is nil, they stay as configured.
	Addresses *address.Chooser

	cfg       Config
	driver    Driver
	scheduler nodeapi.Scheduler
	// tickedAt is the time of the last tick.
	tickedAt    membership.Instant
	joining     joining
	waitLimit   waitLimit
	leaving     leaving
	keeper      keeper
	examination examination
	superseded  *membership.Superseded
	// services is Config.Services with all updates. health is by the name of a service, or WholeMember.
	services map[string]string
	health   map[string]healthSources
	// convergence is completed by the next Converged event. It is nil if nobody waits for one. Callers that came
	// later wait for nextConvergence.
	convergence, nextConvergence *convergence

	view        atomic.Pointer[viewVersion]
	isolated    atomic.Bool
	unreachable atomic.Pointer[AddressUnreachable]
	hints       hints
	reports     reports
	draining    draining
	readiness   readiness
	newcomers   newcomers
	successors  successorSets
	clock       clusterClock
	// isLone is the result of IsLone. Only the loop changes it.
	isLone atomic.Bool
	// hasStoredGroup is true if AdvertiseStoredGroup has found a group.
	hasStoredGroup atomic.Bool
	registry       nodeapi.Registry
	// joined is closed when the node has joined, and announced when it has announced that it leaves.
	joined, announced chan struct{}
	isLeaveConfirmed  atomic.Bool
	// err points to the reason for the end.
	err atomic.Pointer[error]
}

// New returns a node that has not begun to join. SetSeeds begins that.
func New(cfg Config, driver Driver) (*Machine, error) {
	m := &Machine{cfg: cfg, driver: driver, joined: make(chan struct{}), announced: make(chan struct{})}
	m.services, m.health = maps.Collect(maps.All(cfg.Services)), firstHealthSources(cfg.ServiceHealth)
	if cfg.File != nil {
		m.keeper = keeper{file: *cfg.File, lastPeers: cfg.File.Peers(), wasLast: cfg.File.wasLast(cfg.ID), reviewAt: membership.Instant(peersInterval)}
		cfg.MinCounter = max(cfg.MinCounter, cfg.File.Counter)
	}
	var err error
	if m.Coordinator, err = membership.New(cfg.Config); err != nil {
		return nil, err
	}
	m.startQuiet()
	if cfg.File != nil && !cfg.Observer {
		m.Coordinator.RememberRun(0, cfg.File.Run)
		m.keeper.run = m.Coordinator.Run()
		m.keeper.expected = cfg.File.expected()
		if len(m.keeper.expected) > 0 {
			m.Coordinator.Expect(m.keeper.expected)
		}
	}
	m.Pipeline = methods.NewPipeline(cfg.ID, driver)
	m.Replicas, m.Methods = replicas.New(m.Coordinator), methods.New(m.Coordinator, m.Pipeline)
	m.watchStoredData()
	m.view.Store(&viewVersion{m.Coordinator.View(), make(chan struct{})})
	m.beginExamination()
	return m, nil
}

// Ticker returns the Coordinator for the loop of the machine, whose Publisher must call Publish.
func (m *Machine) Ticker() gossiper.Coordinator { return ticker{m.Coordinator, m} }

// ticker adds the work of the machine to each tick of the coordinator.
type ticker struct {
	*membership.Coordinator
	machine *Machine
}

// Tick chooses the addresses first, so that the next record has them.
func (t ticker) Tick(now membership.Instant, wall time.Time) membership.Instant {
	m := t.machine
	m.tickedAt = now
	if m.Addresses != nil {
		m.learnAddress(now)
	}
	m.passHints()
	m.limitWait(now)
	next := t.Coordinator.Tick(now, wall)
	m.examine(now, next, wall)
	if m.leaving.isBegun {
		next = min(next, m.stepLeaving(now))
	}
	return next
}

// Publish ends a step. It updates the replicas before it wakes anybody. So a caller of WaitJoined, or the receiver of an
// event, finds the members in the view and in the replicas.
func (m *Machine) Publish(events ...membership.Event) {
	c := m.Coordinator
	m.stepLone()
	m.feed(c.View(), events)
	var converged *membership.Converged
	for _, event := range events {
		switch e := event.(type) {
		case membership.Superseded:
			m.superseded = new(e)
		case membership.Isolated:
			m.isolated.Store(!e.Recovered)
		case membership.Converged:
			converged = new(e)
		case membership.TopologyUpdated:
			m.keeper.isDue = m.keeper.isDue || len(e.Dead) > 0
		case membership.MemberStatusChanged:
			hasReturned := e.From == membership.StatusDead && e.Member.Status.Live()
			m.keeper.isDue = m.keeper.isDue || hasReturned
		}
	}
	m.stepJoining()
	m.stepDraining()
	m.stepStateFile()
	m.driver.Publish(events...)
	m.stepConvergence(converged)
	if c.LeaveAnnounced() {
		m.isLeaveConfirmed.Store(c.LeaveConfirmed())
		closeOnce(m.announced)
	}
	m.Methods.Step(m.tickedAt, m.driver.StartHandler)
}

// End ends the node, and returns the reason. loop is the error of its loop: nil if the driver has stopped it, and
// gossiper.ErrCoordinatorStopped after a leave. The state file stays as it is, unless SaveAtEnd comes first.
func (m *Machine) End(loop error) error {
	err := error(endError{m.reason(loop)})
	m.err.Store(&err)
	m.Replicas.Close()
	return err
}

// Err returns the result of End, or nil while the node runs.
func (m *Machine) Err() error {
	if err := m.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Isolated reports whether no other member answers.
func (m *Machine) Isolated() bool { return m.isolated.Load() }

// Receives reports whether it has received from a channel, which it does without waiting.
func Receives(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// closeOnce closes a channel that only the loop closes, unless it has done so.
func closeOnce(c chan struct{}) {
	if !Receives(c) {
		close(c)
	}
}
