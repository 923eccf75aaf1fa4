package checks

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
)

// maxPrograms is the number of checks whose programs run at the same time. Those whose last attempt has failed get only
// maxRetries of these places, so that services which hang do not delay the checks of the others.
const (
	maxPrograms = 32
	maxRetries  = 16
)

// Node is a real or simulated node.
type Node interface {
	hearsay.AnyNode
	// SetServiceHealth publishes the health of one service.
	SetServiceHealth(service string, health hearsay.Health) error
}

// Config configures a [Monitor].
type Config struct {
	Node   Node
	Checks []Check
	// First is the health with which the node has started: [FirstHealth], or worse.
	First publishing.Health
	// Saved is what the last process has passed to Save, which may be nil.
	Saved publishing.Renewals
	Save  func(publishing.Renewals)
	// Admin is the address of the admin API, and Grace the time before SIGKILL, for programs.
	Admin string
	Grace time.Duration
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// Monitor runs checks, and publishes their results as the health of a node's application. It is safe for concurrent use.
type Monitor struct {
	cfg     Config
	runner  *program.Runner
	retries chan struct{}
	open    context.Context
	close   context.CancelFunc
	running sync.WaitGroup
	// saving is held while renewals are saved. unsaved wakes keepSaving.
	saving  sync.Mutex
	unsaved chan struct{}

	// mu is held while the health is published, so that the latest one is the last.
	mu        sync.Mutex
	checks    []*watched
	published publishing.Health
	// withheld has the services of the last call of Withhold.
	withheld   []string
	isDraining bool
}

// watched is a check with its results.
type watched struct {
	Check
	// result is HealthUnreported while the check is pending. Its subjects then have the inherited health.
	result    hearsay.Health
	inherited publishing.Health
	output    string
	since     time.Time
	// attempted is closed after the first attempt. isOverdue: by now, the check should have a result.
	attempted chan struct{}
	isOverdue bool
	// failures counts failed attempts in a row, and allFailures all of them.
	failures, allFailures int
	// expiresAt is the end of the time to live. renewed wakes the goroutine that waits for it.
	expiresAt time.Time
	renewal   publishing.Renewal
	renewed   chan struct{}
	stop      context.CancelFunc
}

// Start starts the checks. The caller closes the monitor.
func Start(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, published: maps.Collect(maps.All(cfg.First)), retries: make(chan struct{}, maxRetries), unsaved: make(chan struct{}, 1)}
	m.runner = program.NewRunner(program.Config{Limit: maxPrograms, Node: cfg.Node.ID(), Admin: cfg.Admin, Grace: cfg.Grace})
	m.open, m.close = context.WithCancel(context.Background())
	cfg.Node.OnDrain(m.noteDrain)
	m.mu.Lock()
	defer m.mu.Unlock()
	unproven := FirstHealth(cfg.Checks, nil)
	for _, c := range cfg.Checks {
		w := m.watch(c, unproven)
		if r, ok := c.resumed(cfg.Saved); ok {
			w.resume(r)
		}
		m.checks = append(m.checks, w)
	}
	m.update()
	m.running.Go(m.keepSaving)
	return m
}

// Close ends the checks and their programs. The health stays as it is.
func (m *Monitor) Close() {
	m.mu.Lock()
	m.close()
	m.mu.Unlock()
	m.runner.Close()
	m.running.Wait()
}

// Withhold makes services unhealthy that the node is about to publish, until the next call of Withhold or Replace. The
// checks that Replace adds inherit that.
func (m *Monitor) Withhold(services []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.withheld = services
	m.update()
}

// Replace runs other checks. Those that have not changed continue.
func (m *Monitor) Replace(checks []Check) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open.Err() != nil {
		return
	}
	var next []*watched
	for _, c := range checks {
		next = append(next, m.continued(c))
	}
	for _, w := range m.checks {
		if !slices.Contains(next, w) {
			w.stop()
		}
	}
	m.checks, m.withheld = next, nil
	m.update()
	wake(m.unsaved)
}

// continued returns the running check for one of a new configuration. An edited one keeps a renewal that is still
// valid, and takes a failure along to new subjects.
func (m *Monitor) continued(c Check) *watched {
	i := slices.IndexFunc(m.checks, func(w *watched) bool { return w.Name == c.Name })
	if i < 0 {
		return m.watch(c, m.health())
	}
	before, inherited := m.checks[i], m.health()
	if before.equal(c) {
		return before
	}
	for _, subject := range c.subjects() {
		inherited.Worsen(subject, before.verdict(before.subjects()[0]))
	}
	w := m.watch(c, inherited)
	if r, ok := c.resumed(m.renewals()); ok && time.Now().Before(r.ExpiresAt) {
		w.resume(r)
	}
	return w
}

// watch starts the goroutines of a check.
func (m *Monitor) watch(c Check, inherited publishing.Health) *watched {
	ctx, stop := context.WithCancel(m.open)
	w := &watched{Check: c, since: time.Now(), inherited: inherited, stop: stop}
	m.running.Go(func() { m.noteOverdue(ctx, w) })
	if c.TTL == 0 {
		w.attempted = make(chan struct{})
		m.running.Go(func() { m.repeat(ctx, w) })
		return w
	}
	w.expiresAt, w.renewed = w.since.Add(c.TTL), make(chan struct{}, 1)
	m.running.Go(func() { m.expire(ctx, w) })
	return w
}

// noteOverdue reports a check that stays pending.
func (m *Monitor) noteOverdue(ctx context.Context, w *watched) {
	select {
	case <-time.After(w.Timeout + pendingTolerance):
		m.mu.Lock()
		defer m.mu.Unlock()
		w.isOverdue = true
		m.update()
	case <-ctx.Done():
	}
}

// repeat makes the attempts of a check.
func (m *Monitor) repeat(ctx context.Context, w *watched) {
	var result hearsay.Health
	var output string
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		next := time.After(w.Interval)
		if result == hearsay.HealthUnhealthy {
			result, output = m.retry(ctx, w.Check)
		} else {
			result, output = m.attempt(ctx, w.Check)
		}
		m.mu.Lock()
		if ctx.Err() == nil {
			m.note(w, result, output)
		}
		m.mu.Unlock()
		if isFirst {
			close(w.attempted)
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// AwaitAttempts waits until each check that makes attempts has made one, or ctx ends. It returns the health according to
// the checks.
func (m *Monitor) AwaitAttempts(ctx context.Context) publishing.Health {
	m.mu.Lock()
	checks := m.checks
	m.mu.Unlock()
	for _, w := range checks {
		if w.TTL == 0 {
			_ = m.cfg.Node.WaitSignal(ctx, w.attempted) // the result has a pending check as unhealthy
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.health()
}

func (m *Monitor) note(w *watched, result hearsay.Health, output string) {
	w.output = asText(output)
	if result != hearsay.HealthUnhealthy {
		w.failures = 0
	} else {
		w.failures++
		w.allFailures++
		if w.result != hearsay.HealthUnreported && w.failures < w.Failures {
			result = w.result
		}
	}
	hasChanged := result != w.result
	if hasChanged {
		w.result, w.since = result, time.Now()
	}
	m.update()
	if hasChanged {
		m.logResult(w)
	}
}

func (m *Monitor) logResult(w *watched) {
	log, message := m.cfg.Node.Logger(), "check "+states[w.result]
	kind := findingPending
	switch w.result {
	case hearsay.HealthHealthy:
		log.InfoContext(m.open, message, "check", w.Name, "output", w.output)
		return
	case hearsay.HealthDegraded:
		kind = findingWarning
	case hearsay.HealthUnhealthy:
		kind = findingFailing
	}
	log.WarnContext(m.open, message, "check", w.Name, "output", w.output, "finding", kind)
}

// noteDrain keeps the node unhealthy. A check may have passed since Drain has set the health.
func (m *Monitor) noteDrain(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isDraining = true
	return m.publishOne(publishing.Member, hearsay.HealthUnhealthy)
}

// verdict returns the health of one of its subjects according to a check.
func (w *watched) verdict(subject string) hearsay.Health {
	return cmp.Or(w.result, w.inherited[subject])
}

// health returns what the node should publish.
func (m *Monitor) health() publishing.Health {
	health := publishing.Health{}
	for _, w := range m.checks {
		for _, subject := range w.subjects() {
			health.Worsen(subject, w.verdict(subject))
		}
	}
	for _, service := range m.withheld {
		health.Worsen(service, hearsay.HealthUnhealthy)
	}
	if m.isDraining {
		health.Worsen(publishing.Member, hearsay.HealthUnhealthy)
	}
	return health
}

// update publishes what has changed, and the findings and metrics. After an error, the next result tries again. What gets
// worse comes first, so a failure that moves from the member to a service leaves no gap.
func (m *Monitor) update() {
	var err error
	wanted := m.health()
	for subject, health := range wanted {
		if health > m.published[subject] {
			err = cmp.Or(err, m.publishOne(subject, health))
		}
	}
	for subject, health := range m.published {
		if wanted[subject] < health {
			err = cmp.Or(err, m.publishOne(subject, wanted[subject]))
		}
	}
	m.report(err)
}

func (m *Monitor) publishOne(subject string, health hearsay.Health) (err error) {
	if subject == publishing.Member {
		err = m.cfg.Node.SetHealth(health)
	} else {
		err = m.cfg.Node.SetServiceHealth(subject, health)
	}
	if err == nil {
		m.published.Set(subject, health)
	}
	return err
}
