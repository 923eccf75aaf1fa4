package checks

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/publishing"
)

// saveInterval is the least time between two writes for renewals that only extend a result.
const saveInterval = time.Second

// resumed returns the last renewal of a check with a time to live. Neither a longer TTL nor a clock that was set back
// lets it last longer than one TTL. Its times have the monotonic clock of this process.
func (c Check) resumed(saved publishing.Renewals) (r publishing.Renewal, ok bool) {
	r, now := saved[c.Name], time.Now()
	age := max(now.Sub(r.At), 0)
	r.At, r.ExpiresAt = now.Add(-age), now.Add(min(r.ExpiresAt.Sub(now), c.TTL-age))
	return r, c.TTL != 0 && r.Health != hearsay.HealthUnreported
}

// resume gives a new check the result of a renewal. expire ends it if it is too old.
func (w *watched) resume(r publishing.Renewal) {
	w.renewal, w.expiresAt = r, r.ExpiresAt
	if time.Now().Before(r.ExpiresAt) {
		w.result, w.output = r.Health, asText(r.Output)
	}
}

// expire fails a check whenever its time to live ends.
func (m *Monitor) expire(ctx context.Context, w *watched) {
	for ctx.Err() == nil {
		var expiry <-chan time.Time
		m.mu.Lock()
		switch left := time.Until(w.expiresAt); {
		case w.result == hearsay.HealthUnhealthy || ctx.Err() != nil:
		case left > 0:
			expiry = time.After(left)
		default:
			m.note(w, hearsay.HealthUnhealthy, fmt.Sprintf("not renewed within %v", w.TTL))
		}
		m.mu.Unlock()
		select {
		case <-expiry:
		case <-w.renewed:
		case <-ctx.Done():
		}
	}
}

// Renew lets a check with a time to live pass or fail.
func (m *Monitor) Renew(name string, isFailing bool, output string) error {
	if isFailing {
		return m.renew(name, hearsay.HealthUnhealthy, output)
	}
	return m.renew(name, hearsay.HealthHealthy, output)
}

// RenewWithWarning gives a check with a time to live the state Warning.
func (m *Monitor) RenewWithWarning(name, output string) error {
	return m.renew(name, hearsay.HealthDegraded, output)
}

// renew saves another result before it returns, so that no crash brings back the one before.
func (m *Monitor) renew(name string, result hearsay.Health, output string) error {
	hasChanged, err := m.noteRenewal(name, result, output)
	if hasChanged {
		m.save()
	} else if err == nil {
		wake(m.unsaved)
	}
	return err
}

func (m *Monitor) noteRenewal(name string, result hearsay.Health, output string) (hasChanged bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for _, w := range m.checks {
		if w.TTL == 0 {
			continue
		}
		names = append(names, w.Name)
		if w.Name == name {
			now := time.Now()
			hasChanged, w.expiresAt = result != w.result, now.Add(w.TTL)
			m.note(w, result, output)
			w.renewal = publishing.Renewal{Health: result, Output: w.output, At: now, ExpiresAt: w.expiresAt}
			wake(w.renewed)
			return hasChanged, nil
		}
	}
	return false, fmt.Errorf("the agent has no check %q with a time to live, only %q: add it to agent.checks, and reload the agent", asText(name), names)
}

// keepSaving saves the renewals until the monitor closes, and then once more.
func (m *Monitor) keepSaving() {
	defer m.save()
	for m.open.Err() == nil {
		select {
		case <-m.unsaved:
			m.save()
		case <-m.open.Done():
		}
		select {
		case <-time.After(saveInterval):
		case <-m.open.Done():
		}
	}
}

// save does not hold mu while it writes, so a slow disk delays no check.
func (m *Monitor) save() {
	m.saving.Lock()
	defer m.saving.Unlock()
	m.mu.Lock()
	renewals := m.renewals()
	m.mu.Unlock()
	if m.cfg.Save != nil {
		m.cfg.Save(renewals)
	}
}

func (m *Monitor) renewals() publishing.Renewals {
	all := publishing.Renewals{}
	for _, w := range m.checks {
		if w.renewal.Health != hearsay.HealthUnreported {
			all[w.Name] = w.renewal
		}
	}
	return all
}

func wake(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
