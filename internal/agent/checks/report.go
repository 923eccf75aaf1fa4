package checks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// The kinds of findings.
const (
	findingFailing = "check_failing"
	findingWarning = "check_warning"
	findingPending = "check_pending"
)

// Library is the name under which a monitor reports to its node.
const Library = "checks"

// pendingTolerance is how long after its timeout a check without a result becomes a finding.
const pendingTolerance = 5 * time.Second

// report reports the findings and metrics. notPublished is the error of the last change of a health.
func (m *Monitor) report(notPublished error) {
	report := hearsay.Report{Gauges: map[string]float64{}, Counters: map[string]float64{}}
	if notPublished != nil {
		report.Findings = append(report.Findings, hearsay.Finding{
			Kind: findingFailing, Problem: "the result of the checks is not published: " + notPublished.Error(),
			Remedy: "remove labels, or raise state_budget",
		})
	}
	for _, w := range m.checks {
		report.Gauges["passing."+w.Name], report.Counters["failures."+w.Name] = 0, float64(w.allFailures)
		if state := states[w.result]; state == Passing {
			report.Gauges["passing."+w.Name] = 1
		} else if state != Pending || w.isOverdue {
			f := w.finding(m.offeredServices())
			if len(w.Services) > 0 {
				f.Subject = hearsay.Subject{Type: diagnosis.OfService, Names: slices.Sorted(slices.Values(w.Services))}
			}
			report.Findings = append(report.Findings, f)
		}
	}
	m.cfg.Node.Report(Library, report)
}

func (w *watched) finding(services []string) hearsay.Finding {
	switch w.result {
	case hearsay.HealthUnhealthy:
		remedy := "start or repair the service"
		if strings.HasPrefix(w.output, errCertificate.Error()) {
			remedy = "set tls_server_name or ca_file in the check, or replace the certificate"
		}
		if seemsMeantForOneOf(w.Check.Check, services) {
			remedy += "; " + narrowing(w.Check.Check)
		}
		return hearsay.Finding{
			Kind: findingFailing, Problem: fmt.Sprintf("the check %s fails, so %s unhealthy: %s", w.Name, w.subjectsAre(), w.output),
			Remedy: remedy,
		}
	case hearsay.HealthDegraded:
		return hearsay.Finding{
			Kind: findingWarning, Problem: fmt.Sprintf("the check %s warns, so %s degraded: %s", w.Name, w.subjectsAre(), w.output),
			Remedy: "remove the cause before the check fails",
		}
	}
	return w.pendingFinding()
}

func (w *watched) pendingFinding() hearsay.Finding {
	f := hearsay.Finding{
		Kind: findingPending, Problem: fmt.Sprintf("the check %s is still pending", w.Name),
		Remedy: "it waits for the programs of other checks: shorten their timeouts",
	}
	if !slices.ContainsFunc(w.subjects(), func(subject string) bool { return w.inherited[subject] != hearsay.HealthUnhealthy }) {
		f.Problem += ", so " + w.subjectsAre() + " unhealthy"
	}
	if w.TTL != 0 {
		f.Remedy = "let the service renew it; if you know that it works, run on its host: hearsay renew " + w.Name
	}
	return f
}

// subjectsAre begins a sentence about the subjects.
func (c Check) subjectsAre() string {
	switch len(c.Services) {
	case 0:
		return "the member is"
	case 1:
		return "the service " + c.Services[0] + " is"
	}
	return "the services " + diagnosis.List(c.Services) + " are"
}

// Checks returns the checks in the order of the configuration.
func (m *Monitor) Checks() []admin.Check {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]admin.Check, len(m.checks))
	for i, w := range m.checks {
		all[i] = admin.Check{Name: w.Name, Kind: w.kind(), State: states[w.result], Since: w.since.UTC(), Output: w.output}
		if len(w.Services) > 0 {
			all[i].Services = slices.Clone(w.Services)
		}
	}
	return all
}
