package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/checks"
	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
)

const checksKey = "agent.checks"

// firstResultsTimeout is shorter than the time for which resolvers wait.
const firstResultsTimeout = 1500 * time.Millisecond

// servicePart is the part of the agent that checks the service beside it, and publishes its values.
type servicePart struct {
	checks []checks.Check
	// first is the health with which the node starts.
	first     publishing.Health
	publisher *publishing.Publisher
	monitor   *checks.Monitor
}

func (p *servicePart) prepare(c *agentConfig) (err error) {
	if p.checks, err = checksOf(c); err != nil {
		return err
	}
	path := c.files.changes
	if path != "" && c.node.Observer {
		return errors.New("agent.changes_file: an observer publishes nothing: omit the file, or the observer setting")
	}
	if err := c.files.checkPlace(path); err != nil {
		return fmt.Errorf("agent.changes_file: %w", err)
	}
	if p.publisher, err = publishing.Open(path, c.node, c.log); err != nil {
		return fmt.Errorf("agent.changes_file: %w", err)
	}
	p.first = p.withReported(checks.FirstHealth(p.checks, p.publisher.Renewals()))
	c.node.Health, c.node.ServiceHealth = p.first.Split()
	checks.LogLikelyMistakes(c.log, c.agent.Service.Checks, p.publisher.Services())
	return nil
}

// withReported adds what an operator has reported to the health according to the checks.
func (p *servicePart) withReported(health publishing.Health) publishing.Health {
	for subject, reported := range p.publisher.Health() {
		health.Worsen(subject, reported)
	}
	return health
}

func checksOf(c *agentConfig) ([]checks.Check, error) {
	if len(c.agent.Service.Checks) > 0 && c.node.Observer {
		return nil, errors.New(checksKey + ": an observer has no health: omit the checks, or the observer setting")
	}
	all, err := checks.Prepare(c.agent.Service.Checks, c.originOf(checksKey))
	return all, c.programProblems(err)
}

func (p *servicePart) start(_ context.Context, r *runningAgent) error {
	if err := p.publisher.Start(r.node); err != nil {
		return invalidConfig(fmt.Errorf("agent.changes_file: %w", err))
	}
	p.monitor = checks.Start(checks.Config{
		Node: r.node, Checks: p.checks, First: p.first, Saved: p.publisher.Renewals(), Save: p.publisher.SaveRenewals,
		Admin: r.adminAddress, Grace: r.programGrace, Dial: r.dial,
	})
	return nil
}

// awaitFirstResults waits until the next current view has the first results of the checks. Until then, the view denies
// services of this host that have worked all the time.
func (p *servicePart) awaitFirstResults(ctx context.Context, node *hearsay.Node) {
	ctx, cancel := context.WithTimeout(ctx, firstResultsTimeout)
	defer cancel()
	for view := range node.Views(ctx) {
		member, services := p.withReported(p.monitor.AwaitAttempts(ctx)).Split()
		self, _ := view.Get(node.ID())
		isShown := self.Health <= max(member, hearsay.HealthDegraded)
		for name, shown := range self.ServiceHealth {
			isShown = isShown && shown <= max(services[name], hearsay.HealthDegraded)
		}
		if isShown && self.Status.Live() || node.Observer() || node.View().Freshness == hearsay.FreshnessPending {
			return
		}
	}
}

func (p *servicePart) close(context.Context) {
	p.monitor.Close()
	p.publisher.Close()
}

func (*servicePart) reloads(key string) bool {
	return slices.Contains([]string{"services", "labels", "roles", "app_version", checksKey}, key)
}

// reload replaces the checks. The publisher can refuse new values, so the reloader gives it these before all else.
func (p *servicePart) reload(c *agentConfig) (apply func(), err error) {
	next, err := checksOf(c)
	return func() { p.monitor.Replace(next) }, err
}

// publish gives the publisher the values of a new configuration. A new service waits for the first result of its checks.
func (p *servicePart) publish(c *agentConfig) (notSaved, err error) {
	p.monitor.Withhold(checks.UnknownServices(c.agent.Service.Checks, p.publisher.Services()))
	err = p.publisher.Reload(c.node)
	if failure, ok := errors.AsType[*admin.Error](err); err != nil && (!ok || failure.Code != admin.CodeNotSaved) {
		p.monitor.Withhold(nil)
		return nil, err
	}
	checks.LogLikelyMistakes(c.log, c.agent.Service.Checks, p.publisher.Services())
	return err, nil
}

// servedAgent is the agent for its admin API.
type servedAgent struct {
	*publishing.Publisher
	*checks.Monitor
	reloader *reloader
	running  *runningAgent
}

// Leave stops the agent as a signal does.
func (a servedAgent) Leave(timeout time.Duration) error {
	return a.running.stop(errLeaveRequested, timeout)
}

// Reload reads the configuration again.
func (a servedAgent) Reload() (admin.Reloaded, error) { return a.reloader.reload() }
