package livepage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// This file answers "what is wrong, anywhere?" It diagnoses nothing: it joins the last diagnosis of the cluster with what the node
// has seen since, and with the inventory, and says what these do not cover.

// overview is the event "overview" of the page. It is immutable.
type overview struct {
	Verdict verdict `json:"verdict"`
	// CheckedAt is when the last diagnosis ended, or zero.
	CheckedAt  time.Time `json:"checked_at,omitzero"`
	IsChecking bool      `json:"checking,omitempty"`
	// Examined is the number of members that have answered it.
	Examined int               `json:"examined"`
	Findings []hearsay.Finding `json:"findings,omitempty"`
	Alerts   []alert           `json:"alerts,omitempty"`
	// Gaps says why a problem could be missing.
	Gaps []string `json:"gaps,omitempty"`
	// IsListed is false until the first inventory has arrived.
	IsListed bool              `json:"listed"`
	Maps     []inventory.Map   `json:"maps,omitempty"`
	Jobs     []inventory.Job   `json:"jobs,omitempty"`
	Topics   []inventory.Topic `json:"topics,omitempty"`
	// Notes says what each list lacks, by the name of the list.
	Notes map[string]string `json:"notes,omitempty"`
}

// verdict sums up an overview.
type verdict string

const (
	// verdictHealthy needs current and complete checks that have found nothing.
	verdictHealthy    verdict = "healthy"
	verdictProblems   verdict = "problems"
	verdictChecking   verdict = "checking"
	verdictFailed     verdict = "failed"
	verdictIncomplete verdict = "incomplete"
)

// The lists of the page that an alert or a note can belong to.
const (
	listMembers  = "members"
	listServices = "services"
	listMaps     = "maps"
	listJobs     = "jobs"
	listTopics   = "topics"
	listLocks    = "locks"
)

// alert is a bad row of a list, which may be no finding yet. A lost replica, for example, is a finding only after a restart would
// have brought it back.
type alert struct {
	List string `json:"list"`
	Name string `json:"name"`
	Text string `json:"text"`
}

func overviewOf(sample frame.Sample, d result[hearsay.Diagnosis], facts result[inventory.Facts]) *overview {
	o := &overview{CheckedAt: d.at, IsChecking: d.isRunning, Examined: len(d.value.Examined), IsListed: !facts.at.IsZero()}
	o.Findings = joinFindings(d.value.Findings, sample.Findings)
	if o.IsListed {
		o.addLists(sample, facts.value)
		o.Notes = notesOf(sample, facts.value, d.err)
	}
	o.addAlerts(locksOf(sample))
	for m := range sample.Views[0].Members() {
		o.addHealthAlerts(m)
	}
	o.Gaps = slices.Concat(gapsOfDiagnosis(sample.Views[0], d), gapsOfInventory(facts.value))
	switch {
	case len(o.Findings)+len(o.Alerts) > 0:
		o.Verdict = verdictProblems
	case d.err != nil && inventory.LimitOf(d.err) == inventory.NoLimit:
		o.Verdict = verdictFailed
	case len(o.Gaps) > 0:
		o.Verdict = verdictIncomplete
	case !d.isCurrent() || !facts.isCurrent():
		o.Verdict = verdictChecking
	default:
		o.Verdict = verdictHealthy
	}
	return o
}

// joinFindings adds the node's present findings to those of a diagnosis, unless it has one of their kind for each of their members.
func joinFindings(diagnosed, present []hearsay.Finding) []hearsay.Finding {
	all := slices.Clone(diagnosed)
	for _, f := range present {
		f.Nodes = slices.DeleteFunc(slices.Clone(f.Nodes), func(id string) bool { return hasFinding(diagnosed, f.Kind, id) })
		if len(f.Nodes) > 0 {
			all = append(all, f)
		}
	}
	return all
}

func hasFinding(findings []hearsay.Finding, kind, member string) bool {
	return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return f.Kind == kind && slices.Contains(f.Nodes, member) })
}

func locksOf(sample frame.Sample) []frame.Lock {
	if sample.Quorum == nil {
		return nil
	}
	return sample.Quorum.Locks
}

func (o *overview) addLists(sample frame.Sample, facts inventory.Facts) {
	var placements []inventory.Map
	for _, p := range sample.Placements {
		placements = append(placements, inventory.Map{Name: p.Name, Shards: len(p.Owners)})
	}
	var locks []inventory.Lock
	for _, lock := range locksOf(sample) {
		locks = append(locks, inventory.Lock{Name: lock.Name, Member: lock.Member})
	}
	o.Maps = inventory.Maps(facts, placements, o.Findings)
	o.Jobs = inventory.Jobs(locks, facts.Survey, o.Findings)
	o.Topics = facts.Topics
}

func (o *overview) addAlerts(locks []frame.Lock) {
	for _, m := range o.Maps {
		for _, fault := range m.Faults {
			o.Alerts = append(o.Alerts, alert{listMaps, m.Name, fault})
		}
	}
	for _, job := range o.Jobs {
		if job.Error != "" && !hasFinding(o.Findings, "job_"+string(job.State), job.Member) {
			o.Alerts = append(o.Alerts, alert{listJobs, job.Name, fmt.Sprintf("%s on %s: %s", job.State, job.Member, job.Error)})
		}
	}
	isStrandingFound := slices.ContainsFunc(o.Findings, func(f hearsay.Finding) bool { return f.Kind == "lock_stranded" })
	for _, lock := range locks {
		if lock.IsStranded && !isStrandingFound {
			o.Alerts = append(o.Alerts, alert{listLocks, lock.Name, "stranded: its holder on " + lock.Member + " no longer renews it"})
		}
	}
}

// addHealthAlerts adds what a member says about itself, which is no finding while others offer its services.
func (o *overview) addHealthAlerts(m hearsay.Member) {
	if m.Status != hearsay.StatusUp || hasFinding(o.Findings, diagnosis.ServiceUnavailable, m.ID) {
		return
	}
	if isAiling(m.Health) {
		o.Alerts = append(o.Alerts, alert{listMembers, m.ID, m.Health.String()})
	}
	for _, name := range slices.Sorted(maps.Keys(m.ServiceHealth)) {
		if health := m.ServiceHealth[name]; isAiling(health) {
			o.Alerts = append(o.Alerts, alert{listServices, name, fmt.Sprintf("%v on %s", health, m.ID)})
		}
	}
}

func isAiling(h hearsay.Health) bool {
	return h == hearsay.HealthDegraded || h == hearsay.HealthUnhealthy
}

func gapsOfDiagnosis(view *hearsay.View, d result[hearsay.Diagnosis]) []string {
	if limit := inventory.LimitOf(d.err); limit != inventory.NoLimit {
		return []string{fmt.Sprintf("This shows only what %s knows, because %s.", view.Self, limit)}
	}
	if d.err != nil {
		return []string{"The last check has failed: " + inventory.Reason(d.err)}
	}
	var unexamined []string
	for m := range view.Members() {
		if _, isExamined := slices.BinarySearch(d.value.Examined, m.ID); !isExamined {
			unexamined = append(unexamined, m.ID)
		}
	}
	if d.at.IsZero() || len(unexamined) == 0 {
		return nil
	}
	return []string{"The last check has no report from " + diagnosis.List(unexamined) + "."}
}

// gapsOfInventory leaves out the limits of the node. They last, and a diagnosis still covers the maps and jobs.
func gapsOfInventory(facts inventory.Facts) (gaps []string) {
	for _, err := range []error{facts.CatalogErr, facts.SurveyErr} {
		if err != nil && inventory.LimitOf(err) == inventory.NoLimit {
			return []string{"Maps and jobs could not be read: " + inventory.Reason(err)}
		}
	}
	if silent := slices.Concat(facts.Catalog.Silent, facts.Survey.Silent); len(silent) > 0 {
		slices.Sort(silent)
		return []string{"No answer about maps and jobs from " + diagnosis.List(slices.Compact(silent)) + "."}
	}
	return nil
}

func notesOf(sample frame.Sample, facts inventory.Facts, diagnosisErr error) map[string]string {
	notes := map[string]string{}
	if why := whyNoLocks(sample, facts, diagnosisErr); why != "" {
		notes[listLocks] = "The locks are unknown, because " + why + "."
		notes[listJobs] = "A job is missing here unless its member reports it, because " + why + "."
	}
	if err := facts.SurveyErr; err != nil {
		notes[listMaps] = "The keys and replicas on other members are not counted, because " + inventory.Reason(err) + "."
		notes[listJobs] = cmp.Or(notes[listJobs], "The runs on other members are unknown, because "+inventory.Reason(err)+".")
	}
	if err := facts.CatalogErr; err != nil {
		notes[listMaps] = "These are all placements, also those that are no maps. " +
			"The keys and replicas on other members are unknown, because " + inventory.Reason(err) + "."
	}
	if err := facts.TopicsErr; err != nil {
		notes[listTopics] = "The topics are unknown: " + inventory.Reason(err)
	}
	return notes
}

// whyNoLocks returns a clause, or "" if the sample has the locks.
func whyNoLocks(sample frame.Sample, facts inventory.Facts, diagnosisErr error) string {
	switch {
	case inventory.LimitOf(diagnosisErr) == inventory.ReadOnly:
		return string(inventory.ReadOnly)
	case inventory.LimitOf(facts.SurveyErr) == inventory.Observer:
		return string(inventory.Observer)
	case sample.Quorum == nil:
		return sample.Views[0].Self + " reports no quorum"
	case sample.Quorum.Leader == "":
		return "the quorum has no leader"
	}
	return ""
}

// changesSince returns a line for each finding that has come or gone since another overview, which may be nil.
func (o *overview) changesSince(last *overview, at time.Time) []frame.Change {
	var before []hearsay.Finding
	if last != nil {
		before = last.Findings
	}
	return slices.Concat(
		findingChanges(before, o.Findings, frame.Change{At: at.UnixMilli(), Kind: "solved", Text: "no longer reported: "}),
		findingChanges(o.Findings, before, frame.Change{At: at.UnixMilli(), Kind: "problem", Text: "problem: "}))
}

// findingChanges completes a line for each of some findings that others lack. Suspicions and deaths have their own lines.
func findingChanges(some, others []hearsay.Finding, line frame.Change) (changes []frame.Change) {
	for _, f := range joinFindings(others, some)[len(others):] {
		if f.Kind != diagnosis.Suspect && f.Kind != diagnosis.Dead {
			changes = append(changes, frame.Change{At: line.At, Kind: line.Kind, Members: f.Nodes, Text: line.Text + f.Kind})
		}
	}
	return changes
}
