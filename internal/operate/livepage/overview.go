package livepage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// This file answers "what is wrong, anywhere?" It joins the last diagnosis of the cluster with what the node has seen since, with
// the alerts (alerts.go) and with the findings that may still hold (history.go), and says what these do not cover.

// overview is the event "overview" of the page. It is immutable.
type overview struct {
	Verdict verdict `json:"verdict"`
	// CheckedAt is when the last diagnosis ended, or zero.
	CheckedAt  time.Time `json:"checked_at,omitzero"`
	IsChecking bool      `json:"checking,omitempty"`
	// Examined is the number of members that have answered it.
	Examined int    `json:"examined"`
	Problems []card `json:"problems,omitempty"`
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

// The lists of the page that a note can belong to.
const (
	listMaps   = "maps"
	listJobs   = "jobs"
	listTopics = "topics"
	listLocks  = "locks"
)

// card is a problem on the page.
type card struct {
	diagnosis.Problem
	// IsUnconfirmed is true if nobody reports the problem any more, and nobody can tell yet that it is over.
	IsUnconfirmed bool `json:"unconfirmed,omitempty"`
}

// overviewOf also returns the changes of the findings since the last call with this history.
func overviewOf(sample frame.Sample, d result[hearsay.Diagnosis], facts result[inventory.Facts], h *history) (*overview, []frame.Change) {
	view := sample.Views[0]
	o := &overview{CheckedAt: d.at, IsChecking: d.isRunning, Examined: len(d.value.Examined), IsListed: !facts.at.IsZero()}
	findings := withLocks(joinFindings(stillInView(d.value.Findings, view), sample.Findings), sample.Quorum)
	if o.IsListed {
		o.addLists(sample, facts.value, findings)
		o.Notes = notesOf(sample, facts.value, d.err)
	}
	findings = diagnosis.Join(joinFindings(findings, o.jobAlerts()), o.mapAlerts(), healthAlerts(view, findings))
	inventoryGaps := gapsOfInventory(facts.value)
	k := knowledge{sample, findings, d.value.Examined, d.at, o.IsListed && len(inventoryGaps) == 0}
	if inventory.LimitOf(d.err) != inventory.NoLimit { // all findings are the node's own
		k.examined, k.checkedAt = liveIDs(view), sample.At
	}
	unconfirmed, changes := h.update(k)
	o.Problems = cardsOf(findings, unconfirmed)
	o.Gaps = slices.Concat(gapsOfDiagnosis(view, d), inventoryGaps)
	switch {
	case len(o.Problems) > 0:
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
	return o, changes
}

func liveIDs(view *hearsay.View) (ids []string) {
	for m := range view.Members() {
		ids = append(ids, m.ID)
	}
	return ids
}

func cardsOf(present, unconfirmed []hearsay.Finding) (cards []card) {
	reported := partsOfAll(present)
	for _, p := range diagnosis.Problems(diagnosis.WithoutLastResorts(diagnosis.Join(present, unconfirmed))) {
		c := card{p, true}
		for part := range partsOfAll(p.Findings) {
			if _, isReported := reported[part]; isReported {
				c.IsUnconfirmed = false
			}
		}
		cards = append(cards, c)
	}
	return cards
}

// joinFindings adds those of other findings that say more than the first ones.
func joinFindings(first, others []hearsay.Finding) []hearsay.Finding {
	all, known := slices.Clone(first), partsOfAll(first)
	for _, f := range others {
		for p, share := range partsOf(f) { // diagnosis.Join sorts them
			if _, isKnown := known[p]; !isKnown {
				all = append(all, share)
			}
		}
	}
	return all
}

// stillInView drops the findings of a diagnosis that a newer view of the same node refutes.
func stillInView(diagnosed []hearsay.Finding, view *hearsay.View) (kept []hearsay.Finding) {
	for _, f := range diagnosed {
		for _, id := range f.Nodes {
			m, _ := view.Get(id)
			switch f.Kind {
			case diagnosis.Dead, diagnosis.Split:
				if m.Status != hearsay.StatusDead {
					continue
				}
			case diagnosis.Suspect, diagnosis.ServiceUnavailable: // the node's present findings have them
				continue
			}
			kept = append(kept, f.Of(id))
		}
	}
	return kept
}

func locksOf(sample frame.Sample) []frame.Lock {
	if sample.Quorum == nil {
		return nil
	}
	return sample.Quorum.Locks
}

func (o *overview) addLists(sample frame.Sample, facts inventory.Facts, findings []hearsay.Finding) {
	var placements []inventory.Map
	for _, p := range sample.Placements {
		placements = append(placements, inventory.Map{Name: p.Name, Shards: len(p.Owners)})
	}
	var locks []inventory.Lock
	for _, lock := range locksOf(sample) {
		locks = append(locks, inventory.Lock{Name: lock.Name, Member: lock.Member})
	}
	o.Maps = inventory.Maps(facts, placements, findings)
	o.Jobs = inventory.Jobs(locks, facts.Survey, findings)
	o.Topics = facts.Topics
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
