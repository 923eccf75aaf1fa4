package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/checks"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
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

func (p *servicePart) Prepare(c *daemon.Config) (err error) {
	if p.checks, err = checksOf(c); err != nil {
		return err
	}
	path := c.Files.Changes
	if path != "" && c.Node.Observer {
		return setting.Errorf("{agent.changes_file}: an observer publishes nothing: omit the file, or the observer setting")
	}
	if err := c.Files.CheckPlace(path); err != nil {
		return setting.Errorf("{agent.changes_file}: %w", err)
	}
	if p.publisher, err = publishing.Open(path, c.Node, c.Log); err != nil {
		return setting.Errorf("{agent.changes_file}: %w", err)
	}
	p.first = p.withReported(checks.FirstHealth(p.checks, p.publisher.Renewals()))
	c.Node.Health, c.Node.ServiceHealth = p.first.Split()
	checks.LogLikelyMistakes(c.Log, c.Agent.Service.Checks, p.publisher.Services())
	return nil
}

// withReported adds what an operator has reported to the health according to the checks.
func (p *servicePart) withReported(health publishing.Health) publishing.Health {
	for subject, reported := range p.publisher.Health() {
		health.Worsen(subject, reported)
	}
	return health
}

func checksOf(c *daemon.Config) ([]checks.Check, error) {
	if len(c.Agent.Service.Checks) > 0 && c.Node.Observer {
		return nil, errors.New(checksKey + ": an observer has no health: omit the checks, or the observer setting")
	}
	all, err := checks.Prepare(c.Agent.Service.Checks, c.OriginOf(checksKey))
	return all, programProblems(c, checksKey, err)
}

func (p *servicePart) Start(_ context.Context, r *daemon.Running) error {
	if err := p.publisher.Start(r.Node); err != nil {
		return daemon.InvalidConfig(setting.Errorf("{agent.changes_file}: %w", err))
	}
	p.monitor = checks.Start(checks.Config{
		Node: r.Node, Checks: p.checks, First: p.first, Saved: p.publisher.Renewals(), Save: p.publisher.SaveRenewals,
		Admin: r.AdminAddress, Grace: r.ProgramGrace, Dial: r.Dial,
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

func (p *servicePart) Close(context.Context) {
	p.monitor.Close()
	p.publisher.Close()
}

func (*servicePart) reloads(key string) bool {
	return slices.Contains([]string{"services", "labels", "roles", "app_version", checksKey}, key)
}

// reload replaces the checks. The publisher can refuse new values, so the reloader gives it these before all else.
func (p *servicePart) reload(c *daemon.Config) (apply func(), err error) {
	next, err := checksOf(c)
	return func() { p.monitor.Replace(next) }, err
}

// publish gives the publisher the values of a new configuration. A new service waits for the first result of its checks.
func (p *servicePart) publish(c *daemon.Config) (notSaved, err error) {
	p.monitor.Withhold(checks.UnknownServices(c.Agent.Service.Checks, p.publisher.Services()))
	err = p.publisher.Reload(c.Node)
	if failure, ok := errors.AsType[*admin.Error](err); err != nil && (!ok || failure.Code != admin.CodeNotSaved) {
		p.monitor.Withhold(nil)
		return nil, err
	}
	checks.LogLikelyMistakes(c.Log, c.Agent.Service.Checks, p.publisher.Services())
	return err, nil
}

// servedAgent is the agent for its admin API.
type servedAgent struct {
	*publishing.Publisher
	*checks.Monitor
	reloader *reloader
}

// Reload reads the configuration again.
func (a servedAgent) Reload() (admin.Reloaded, error) { return a.reloader.reload() }
