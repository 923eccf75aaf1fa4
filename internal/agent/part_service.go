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

// servicePart is the part of the agent that checks the service beside it, and publishes its values.
type servicePart struct {
	checks    []checks.Check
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
	c.node.Health = checks.FirstHealth(p.checks, p.publisher.Health())
	return nil
}

func checksOf(c *agentConfig) ([]checks.Check, error) {
	if len(c.agent.Service.Checks) > 0 && c.node.Observer {
		return nil, errors.New(checksKey + ": an observer has no health: omit the checks, or the observer setting")
	}
	prepared, err := checks.Prepare(c.agent.Service.Checks, c.directoryOf(checksKey))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", checksKey, err)
	}
	return prepared, nil
}

func (p *servicePart) start(_ context.Context, r *runningAgent) error {
	if err := p.publisher.Start(r.node); err != nil {
		return invalidConfig(fmt.Errorf("agent.changes_file: %w", err))
	}
	p.monitor = checks.Start(checks.Config{Node: r.node, Checks: p.checks, Reported: p.publisher.Health(), Admin: r.adminAddress, Dial: r.dial})
	return nil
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

// servedAgent is the agent for its admin API.
type servedAgent struct {
	*publishing.Publisher
	*checks.Monitor
	reloader *reloader
	running  *runningAgent
}

// SetHealth sets the health that the monitor combines with the checks, and saves it.
func (a servedAgent) SetHealth(health hearsay.Health) error {
	return a.Publisher.SetHealth(health, a.Monitor.SetHealth)
}

// Leave stops the agent as a signal does.
func (a servedAgent) Leave(timeout time.Duration) error {
	return a.running.stop(errLeaveRequested, timeout)
}

// Reload reads the configuration again.
func (a servedAgent) Reload() (admin.Reloaded, error) { return a.reloader.reload() }
