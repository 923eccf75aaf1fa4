package checks

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// The states of a check.
const (
	Pending = "pending"
	Passing = "passing"
	Failing = "failing"
)

// Library is the name under which a monitor reports to its node.
const Library = "checks"

// maxPrograms is the number of checks whose programs run at the same time.
const maxPrograms = 16

// Config configures a [Monitor].
type Config struct {
	// Node has started with the health of [FirstHealth].
	Node   hearsay.AnyNode
	Checks []Check
	// Reported is the first health that an operator or the service has reported.
	Reported hearsay.Health
	// Admin is the address of the admin API, for programs.
	Admin string
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// FirstHealth returns the health with which the node of a monitor starts.
func FirstHealth(checks []Check, reported hearsay.Health) hearsay.Health {
	if len(checks) > 0 {
		return hearsay.HealthUnhealthy
	}
	return reported
}

// Monitor runs checks, and publishes the health of a node. It is safe for concurrent use.
type Monitor struct {
	cfg     Config
	runner  *program.Runner
	open    context.Context
	close   context.CancelFunc
	running sync.WaitGroup

	// mu is held while the health is published, so that the latest one is the last.
	mu                  sync.Mutex
	checks              []*watched
	reported, published hearsay.Health
	isDraining          bool
}

// watched is a check with its results.
type watched struct {
	Check
	state, output string
	since         time.Time
	// verdict is the health according to this check.
	verdict hearsay.Health
	// failures counts failed attempts in a row, and allFailures all of them.
	failures, allFailures int
	// expiresAt is the end of the time to live. renewed wakes the goroutine that waits for it.
	expiresAt time.Time
	renewed   chan struct{}
	stop      context.CancelFunc
}

// Start starts the checks. The caller closes the monitor.
func Start(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, reported: cfg.Reported, published: FirstHealth(cfg.Checks, cfg.Reported)}
	m.runner = program.NewRunner(program.Config{Limit: maxPrograms, Node: cfg.Node.ID(), Admin: cfg.Admin})
	m.open, m.close = context.WithCancel(context.Background())
	cfg.Node.OnDrain(m.noteDrain)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.replace(cfg.Checks, hearsay.HealthUnhealthy)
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

// Replace runs other checks. Those that have not changed continue.
func (m *Monitor) Replace(checks []Check) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.open.Err() == nil {
		m.replace(checks, m.verdict())
	}
}

// replace gives new checks a verdict until their first result.
func (m *Monitor) replace(checks []Check, verdict hearsay.Health) {
	var next []*watched
	for _, c := range checks {
		if i := slices.IndexFunc(m.checks, func(w *watched) bool { return w.Check == c }); i >= 0 {
			next = append(next, m.checks[i])
		} else {
			next = append(next, m.watch(c, verdict))
		}
	}
	for _, w := range m.checks {
		if !slices.Contains(next, w) {
			w.stop()
		}
	}
	m.checks = next
	m.update()
}

// watch starts the goroutine of a check.
func (m *Monitor) watch(c Check, verdict hearsay.Health) *watched {
	ctx, stop := context.WithCancel(m.open)
	w := &watched{Check: c, state: Pending, since: time.Now(), verdict: verdict, stop: stop}
	if c.TTL == 0 {
		m.running.Go(func() { m.repeat(ctx, w) })
		return w
	}
	w.expiresAt, w.renewed = w.since.Add(c.TTL), make(chan struct{}, 1)
	m.running.Go(func() { m.expire(ctx, w) })
	return w
}

// repeat makes the attempts of a check.
func (m *Monitor) repeat(ctx context.Context, w *watched) {
	for ctx.Err() == nil {
		next := time.After(w.Interval)
		output, err := m.attempt(ctx, w.Check)
		if err != nil {
			output = strings.TrimSuffix(err.Error()+": "+output, ": ")
		}
		m.mu.Lock()
		if ctx.Err() == nil {
			m.note(w, err == nil, output)
		}
		m.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// expire fails a check whenever its time to live ends.
func (m *Monitor) expire(ctx context.Context, w *watched) {
	for ctx.Err() == nil {
		var expiry <-chan time.Time
		m.mu.Lock()
		switch left := time.Until(w.expiresAt); {
		case w.state == Failing || ctx.Err() != nil:
		case left > 0:
			expiry = time.After(left)
		default:
			m.note(w, false, fmt.Sprintf("not renewed within %v", w.TTL))
		}
		m.mu.Unlock()
		select {
		case <-expiry:
		case <-w.renewed:
		case <-ctx.Done():
		}
	}
}

// Renew gives a check with a time to live its result.
func (m *Monitor) Renew(name string, isFailing bool, output string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for _, w := range m.checks {
		if w.TTL == 0 {
			continue
		}
		if names = append(names, w.Name); w.Name == name {
			w.expiresAt = time.Now().Add(w.TTL)
			m.note(w, !isFailing, output)
			select {
			case w.renewed <- struct{}{}:
			default:
			}
			return nil
		}
	}
	return fmt.Errorf("the agent has no check %q with a time to live, only %q: add it to agent.checks, and reload the agent", asText(name), names)
}

// note notes a result of a check.
func (m *Monitor) note(w *watched, hasPassed bool, output string) {
	state, verdict, level := Passing, hearsay.HealthHealthy, slog.LevelInfo
	if w.output = asText(output); hasPassed {
		w.failures = 0
	} else {
		w.failures++
		w.allFailures++
		if w.state != Passing || w.failures >= w.Failures {
			state, verdict, level = Failing, hearsay.HealthUnhealthy, slog.LevelWarn
		}
	}
	hasChanged := state != w.state
	if hasChanged {
		w.state, w.verdict, w.since = state, verdict, time.Now()
	}
	if m.update(); hasChanged {
		m.cfg.Node.Logger().Log(m.open, level, "check "+state, "check", w.Name, "output", w.output)
	}
}

// SetHealth sets the health that an operator or the service reports.
func (m *Monitor) SetHealth(reported hearsay.Health) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reported = reported
	return m.publish()
}

// noteDrain keeps the node unhealthy. A check may have passed since Drain has set the health.
func (m *Monitor) noteDrain(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isDraining = true
	return m.publish()
}

// verdict returns the health according to all checks.
func (m *Monitor) verdict() (worst hearsay.Health) {
	for _, w := range m.checks {
		worst = max(worst, w.verdict)
	}
	return worst
}

func (m *Monitor) health() hearsay.Health {
	if m.isDraining {
		return hearsay.HealthUnhealthy
	}
	return max(m.reported, m.verdict())
}

func (m *Monitor) publish() error {
	health := m.health()
	err := m.cfg.Node.SetHealth(health)
	if err == nil {
		m.published = health
	}
	return err
}

// update publishes the health if it has changed, and the findings and metrics.
func (m *Monitor) update() {
	report := hearsay.Report{Gauges: map[string]float64{}, Counters: map[string]float64{}}
	if m.health() != m.published {
		if err := m.publish(); err != nil { // the next result tries again
			report.Findings = append(report.Findings, hearsay.Finding{
				Kind: "check_failing", Problem: "the result of the checks is not published: " + err.Error(), Remedy: "remove labels, or raise state_budget",
			})
		}
	}
	for _, w := range m.checks {
		report.Gauges["passing."+w.Name], report.Counters["failures."+w.Name] = 0, float64(w.allFailures)
		switch w.state {
		case Passing:
			report.Gauges["passing."+w.Name] = 1
		case Failing:
			report.Findings = append(report.Findings, hearsay.Finding{
				Kind: "check_failing", Problem: fmt.Sprintf("the check %s fails, so the member is unhealthy: %.160s", w.Name, w.output),
				Remedy: "start or repair the service; \"hearsay checks\" on its host has the whole output",
			})
		}
	}
	m.cfg.Node.Report(Library, report)
}

// Checks returns the checks in the order of the configuration.
func (m *Monitor) Checks() []admin.Check {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]admin.Check, len(m.checks))
	for i, w := range m.checks {
		all[i] = admin.Check{Name: w.Name, Kind: w.kind(), State: w.state, Since: w.since.UTC(), Output: w.output}
	}
	return all
}
