package publishing

import (
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// Member is the key of the member itself in a Health.
const Member = nodecore.WholeMember

// Health has the health of the Member and of services by name. It omits HealthUnreported.
type Health map[string]hearsay.Health

// Set sets the health of a subject.
func (h Health) Set(subject string, health hearsay.Health) {
	h[subject] = health
	if health == hearsay.HealthUnreported {
		delete(h, subject)
	}
}

// Worsen sets the health of a subject, unless it has a worse one.
func (h Health) Worsen(subject string, health hearsay.Health) {
	h.Set(subject, max(h[subject], health))
}

// Split returns the health of the member, and a copy of the rest.
func (h Health) Split() (member hearsay.Health, services map[string]hearsay.Health) {
	services = maps.Clone(h)
	delete(services, Member)
	return h[Member], services
}

// Renewal is the last result of a check with a time to live.
type Renewal struct {
	Health    hearsay.Health `json:"health"`
	Output    string         `json:"output,omitempty"`
	At        time.Time      `json:"at"`
	ExpiresAt time.Time      `json:"expires_at"`
}

// Renewals has the renewals by the name of their check.
type Renewals map[string]Renewal

// Renewals returns what SaveRenewals was given last, also before a restart.
func (p *Publisher) Renewals() Renewals {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.Renewals
}

// SaveRenewals keeps the map, and saves it.
func (p *Publisher) SaveRenewals(all Renewals) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.Equal(all, p.state.Renewals) {
		p.state.Renewals = all
		_ = p.save() // a finding has the error, and a full disk must not fail a renewal
	}
}

// Health returns a copy of the reported health that a restart keeps.
func (p *Publisher) Health() Health {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.health()
}

func (c content) health() Health {
	health := Health{}
	maps.Copy(health, c.ServiceHealth)
	health.Set(Member, c.Health)
	return health
}

// SetHealth publishes the health that an operator reports for the member, and saves it.
func (p *Publisher) SetHealth(health hearsay.Health) error { return p.SetServiceHealth(Member, health) }

// SetServiceHealth is SetHealth for a service. That one was healthy says nothing after a restart.
func (p *Publisher) SetServiceHealth(subject string, health hearsay.Health) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.publishHealth(subject, health); err != nil {
		return err
	}
	kept := p.state.health()
	kept.Set(subject, health)
	if health == hearsay.HealthHealthy {
		delete(kept, subject)
	}
	p.state.Health, p.state.ServiceHealth = kept.Split()
	delete(p.restored, subject)
	return p.save()
}

func (p *Publisher) publishHealth(subject string, health hearsay.Health) error {
	return nodecore.Of(p.node).SetOperatorHealth(subject, health)
}

// restoreHealth publishes the health from before the restart.
func (p *Publisher) restoreHealth() error {
	p.restored = p.state.health()
	for subject, health := range p.restored {
		if err := p.publishHealth(subject, health); err != nil {
			return err
		}
	}
	return nil
}

// forgetHealthOfRemoved ends the drain of each service that is gone. Nothing would show it, until it hit a new one of that name.
func (p *Publisher) forgetHealthOfRemoved(next values) error {
	for name := range p.state.Published.Services {
		if has(next.Services, name) {
			continue
		}
		if err := p.publishHealth(name, hearsay.HealthUnreported); err != nil {
			return err
		}
		delete(p.state.ServiceHealth, name)
		delete(p.restored, name)
	}
	return nil
}

// drainFindings names the drains from before the restart. A stop hook may have made them, which nothing undoes.
func (p *Publisher) drainFindings() (findings []hearsay.Finding) {
	for _, subject := range slices.Sorted(maps.Keys(p.restored)) {
		f := hearsay.Finding{
			Kind: diagnosis.StillDrained, Problem: "is still drained from before its restart",
			Remedy: "if a stop hook such as preStop drains it, remove that, because the agent drains by itself; " +
				"to end the drain, run on its host: hearsay health unreported",
		}
		if subject != Member {
			f.Problem = "its service " + subject + " " + f.Problem
			f.Remedy += " -service " + diagnosis.Argument(subject)
		}
		if p.restored[subject] == hearsay.HealthUnhealthy {
			findings = append(findings, f)
		}
	}
	return findings
}
