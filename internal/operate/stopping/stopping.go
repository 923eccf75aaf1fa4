package stopping

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A stop has many things to wait for, and any of them can hang: a job, a successor, a client, the program's own code. Its supervisor
// allows it one timeout. So the phases below share one deadline. Each ends in time to leave all later ones their reserves, and what
// it does not use passes on. The reserves are small, so that one slow phase can have nearly all the time.
//
// All times are those of the node, which may be simulated.

// percent is a share of the timeout.
type percent int

func (p percent) of(timeout time.Duration) time.Duration { return timeout / 100 * time.Duration(p) }

// phase is the time that a part of the stop gets.
type phase struct {
	// name is the phase in the log.
	name string
	// reserve is the time that it gets whatever the earlier phases do, and limit the time after which it ends even if more is left.
	reserve, limit percent
}

// The phases, in their order. Only a Service has requests and steps.
var (
	// Jobs and other holders of locks should end while the member still has its shards and its vote. A slow one goes on beside the
	// next phases.
	holders = phase{name: "holders of locks", limit: 20}
	// Any member that has just crashed makes the drain take all its time. Data goes on moving afterwards.
	drain = phase{name: "drain", reserve: 10, limit: 50}
	// Any open stream makes the requests take all their time.
	requests          = phase{name: "requests", reserve: 10, limit: 50}
	cancelledRequests = phase{name: "cancelled requests", reserve: 2, limit: 2}
	// The steps may close what a holder uses, so they wait for it as long as they can. Nothing waits for it afterwards.
	slowHolders = phase{name: "slow holders of locks", limit: 100}
	// The steps of the program share this reserve equally.
	steps = phase{name: "step of OnStop", reserve: 10, limit: 100}
	// The last three are those of the node's Leave.
	calls        = phase{name: "calls", reserve: 2, limit: 100}
	handover     = phase{name: "handover", reserve: 8, limit: 100}
	announcement = phase{name: "announcement", reserve: 4, limit: 100}
)

const (
	// servingTime is how long a Service takes new requests after its readiness has ended, so that load balancers can notice. They
	// need no longer in a stop that was given more time than the Service's own timeout.
	servingTime percent = 20
	// returnTime is how long the work of a phase may take to return after its context has ended. The stop then goes on without it.
	returnTime = 100 * time.Millisecond
)

// Service is what a program of package app adds to the stop. Several stops can use it at once.
type Service struct {
	// Server is nil without a handler.
	Server Server
	// Steps returns the program's own steps, in the order in which they run. The program keeps their results.
	Steps func() []func(context.Context)
}

// Server serves the requests of a Service.
type Server interface {
	// BeginStop tells it that readiness has ended. It does not wait.
	BeginStop()
	// FinishRequests refuses further requests, and waits for the running ones. It fails if ctx ends first.
	FinishRequests(ctx context.Context) error
	// CancelRequests lets the running requests fail at their clients, ends their contexts, and waits for their handlers until ctx ends.
	CancelRequests(ctx context.Context)
}

// SetService adds a service to the stops of its node.
func SetService(node hearsay.AnyNode, service Service) {
	nodeapi.Register(nodeapi.Of(node).Host, service)
}

// Stop ends the readiness of a node, runs the phases within the timeout, and returns the result of the leave. Before the timeout
// begins, clients of the admin API that hold a lock get the same time to stop, because they were promised that.
//
// An incomplete drain is only logged, because any member that has just crashed causes one. If it has lost data, the leave
// reports that. It also reports a holder that has not returned.
func Stop(node hearsay.AnyNode, timeout time.Duration) error {
	runtime := nodeapi.Of(node)
	s := &stop{node: node, runtime: runtime, service: nodeapi.Library[Service](runtime.Host), timeout: timeout}
	s.begin()
	s.deadline = s.now().Add(timeout)
	s.runAll(s.tasksBeforeSteps(), reserveOf(s.stepTasks())+s.reserveOfLeave())
	s.runAll(s.stepTasks(), s.reserveOfLeave()) // a request may have added a step meanwhile
	return s.leave()
}

// stop is one call of Stop.
type stop struct {
	node    hearsay.AnyNode
	runtime *nodeapi.Runtime
	// service is zero for an agent.
	service Service
	timeout time.Duration
	// servesUntil is the end of the servingTime.
	servesUntil membership.Instant
	// deadline is when the last phase ends.
	deadline membership.Instant
}

// task is a phase of one stop.
type task struct {
	name           string
	reserve, limit time.Duration
	// work should return when its context ends.
	work func(context.Context)
}

// begin ends readiness and the terms of all locks, and waits for the holders that are clients of the admin API.
func (s *stop) begin() {
	own := cmp.Or(nodeapi.Library[ownTimeout](s.runtime.Host), ownTimeout(s.timeout))
	s.servesUntil = s.now().Add(servingTime.of(min(s.timeout, time.Duration(own))))
	if s.service.Server != nil {
		s.service.Server.BeginStop()
	}
	ctx, cancel := s.node.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	nodecore.Of(s.node).BeginStop(ctx)
}

func (s *stop) tasksBeforeSteps() []task {
	awaitHolders := nodecore.Of(s.node).AwaitLockHolders
	tasks := []task{s.task(holders, awaitHolders), s.task(drain, s.drain)}
	if server := s.service.Server; server != nil {
		tasks = append(tasks, s.task(requests, s.finishRequests), s.task(cancelledRequests, server.CancelRequests))
	}
	return append(tasks, s.task(slowHolders, awaitHolders))
}

func (s *stop) drain(ctx context.Context) {
	err := s.node.Drain(ctx)
	if err != nil && s.node.Err() == nil {
		s.node.Logger().Warn("leaving before the drain is complete; if all members run, give the leave more time", "error", err)
	}
}

func (s *stop) finishRequests(ctx context.Context) {
	s.serveOn(ctx)
	err := s.service.Server.FinishRequests(ctx)
	if err != nil && s.node.Err() == nil {
		s.node.Logger().Warn("cancelling the HTTP requests that still run; end streams in OnDrain, " +
			"and raise agent.leave_timeout if other requests need longer")
	}
}

// serveOn waits for the rest of the servingTime, unless the member is alone: its clients then have nowhere to go.
func (s *stop) serveOn(ctx context.Context) {
	for member := range s.node.Members() {
		if member.ID != s.node.ID() {
			ctx, cancel := s.node.WithTimeout(ctx, s.servesUntil.Sub(s.now()))
			_ = s.node.WaitSignal(ctx, nil) // it only passes the time
			cancel()
			return
		}
	}
}

// stepTasks has a task for each step, so that a slow one leaves time for the others.
func (s *stop) stepTasks() (tasks []task) {
	if s.service.Steps == nil {
		return nil
	}
	all := s.service.Steps()
	for _, step := range all {
		t := s.task(steps, step)
		t.reserve /= time.Duration(len(all))
		tasks = append(tasks, t)
	}
	return tasks
}

// leave lets the node run the last three phases.
func (s *stop) leave() error {
	reserves := nodecore.LeaveReserves{Handover: s.timeOf(handover.reserve), Announcement: s.timeOf(announcement.reserve)}
	rest := max(s.deadline.Sub(s.now()), s.reserveOfLeave())
	ctx, cancel := s.node.WithTimeout(context.Background(), rest-reserves.Announcement)
	defer cancel()
	err := s.node.LeaveAndWait(nodecore.WithLeaveReserves(ctx, reserves))
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w; the timeout of the stop was %v", err, s.timeout)
	}
	return err
}

func (s *stop) reserveOfLeave() time.Duration {
	return s.timeOf(calls.reserve + handover.reserve + announcement.reserve)
}

// runAll runs tasks in turn, until the node ends. kept is the reserve of the phases that follow them.
func (s *stop) runAll(tasks []task, kept time.Duration) {
	for i, t := range tasks {
		if s.node.Err() != nil {
			return
		}
		available := s.deadline.Sub(s.now()) - reserveOf(tasks[i+1:]) - kept
		s.run(t, max(min(available, t.limit), t.reserve))
	}
}

// run gives a task some time. Its work has a goroutine of its own, because the program's code can ignore its context.
func (s *stop) run(t task, allowed time.Duration) {
	ctx, cancel := s.node.WithTimeout(context.Background(), allowed)
	defer cancel()
	done := make(chan struct{})
	s.node.Go(func() {
		defer close(done)
		t.work(ctx)
	})
	patience, endPatience := s.node.WithTimeout(context.Background(), allowed+returnTime)
	defer endPatience()
	err := s.node.WaitSignal(patience, done)
	if err != nil && s.node.Err() == nil {
		s.node.Logger().Warn("the stop goes on without a phase that ignores the end of its context", "phase", t.name, "had", allowed)
	}
}

func (s *stop) task(p phase, work func(context.Context)) task {
	return task{name: p.name, reserve: s.timeOf(p.reserve), limit: s.timeOf(p.limit), work: work}
}

func reserveOf(tasks []task) (sum time.Duration) {
	for _, t := range tasks {
		sum += t.reserve
	}
	return sum
}

func (s *stop) timeOf(share percent) time.Duration { return share.of(s.timeout) }

// now reads the monotonic clock, so that a step of the wall clock changes no phase.
func (s *stop) now() membership.Instant { return s.runtime.Elapsed() }
