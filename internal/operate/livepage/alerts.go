package livepage

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// An alert is a finding that the page derives from a bad row of its lists, before any member reports one. A lost replica, for
// example, is reported only after a restart would have brought it back.

// withLocks replaces the stranded locks of a diagnosis by those that the Raft leader has named since.
func withLocks(findings []hearsay.Finding, quorum *frame.Quorum) []hearsay.Finding {
	if quorum == nil || quorum.Leader == "" {
		return findings
	}
	findings = slices.DeleteFunc(findings, func(f hearsay.Finding) bool { return f.Kind == diagnosis.LockStranded })
	for _, lock := range quorum.Locks {
		if lock.IsStranded {
			findings = append(findings, diagnosis.OfStrandedLock(quorum.Leader, lock.Name, lock.Member, uint64(lock.Token)))
		}
	}
	return findings
}

func (o *overview) mapAlerts() (alerts []hearsay.Finding) {
	for _, m := range o.Maps {
		for _, fault := range m.Faults {
			alerts = append(alerts, hearsay.Finding{
				Kind: fault.Kind, Subject: diagnosis.Named(diagnosis.OfMap, m.Name), Problem: fault.Text,
				Remedy: "start the members of the map that have stopped, or add new ones; if all run, wait until the shards have moved",
			})
		}
	}
	return alerts
}

func (o *overview) jobAlerts() (alerts []hearsay.Finding) {
	for _, job := range o.Jobs {
		if job.Error != "" {
			alerts = append(alerts, hearsay.Finding{
				Kind: "job_" + string(job.State), Nodes: []string{job.Member}, Subject: diagnosis.Named(diagnosis.OfJob, job.Name),
				Problem: job.Error, Remedy: "look for the cause in the log of that member",
			})
		}
	}
	return alerts
}

// healthAlerts returns what members say about themselves and their services. A service that no member offers has its own finding.
func healthAlerts(view *hearsay.View, findings []hearsay.Finding) (alerts []hearsay.Finding) {
	kinds := map[hearsay.Health]string{hearsay.HealthDegraded: diagnosis.Degraded, hearsay.HealthUnhealthy: diagnosis.Unhealthy}
	add := func(id string, subject hearsay.Subject, what string, health hearsay.Health) {
		if kinds[health] != "" {
			alerts = append(alerts, hearsay.Finding{
				Kind: kinds[health], Nodes: []string{id}, Subject: subject, Problem: fmt.Sprintf("%s is %v", what, health),
				Remedy: `repair it, or end its drain; "hearsay status" on its host shows the cause`,
			})
		}
	}
	known := partsOfAll(findings)
	for m := range view.Members() {
		if m.Status != hearsay.StatusUp {
			continue
		}
		add(m.ID, hearsay.Subject{Type: diagnosis.OfMember}, "the member", m.Health)
		for name, health := range m.ServiceHealth { // diagnosis.Join sorts them
			if _, isUnavailable := known[part{diagnosis.ServiceUnavailable, name, m.ID}]; !isUnavailable {
				add(m.ID, diagnosis.Named(diagnosis.OfService, name, m.ID), "the service "+name, health)
			}
		}
	}
	return alerts
}
