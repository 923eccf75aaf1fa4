package clusterstate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/hearsay-gossip/hearsay"
)

const (
	// library is the name of the package in metrics.
	library = "clusterstate"
	// troubleSeconds is the time after which a store that is not loaded, or a neighbour that lacks changes, is a finding.
	troubleSeconds = 30
	// fullSeconds is the time for which a refusal for lack of memory is a finding. A neighbour tries again sooner.
	fullSeconds = 90
)

// health is what the store tells the operators.
type health struct {
	counts struct{ writes, sentDeltas, failedCalls, refusedFull, expired int64 }
	// fullUntil is the second in which the finding about the last refusal ends.
	fullUntil int
	// reported has the kinds of the findings in the last report.
	reported       []string
	schemaFindings []hearsay.Finding
	// asideFinding lasts until the second asideUntil.
	asideFinding hearsay.Finding
	asideUntil   int
	// keptExpired counts the entries that a full store could not end, because only its wall clock says that they have expired.
	keptExpired int
}

func (s *Store) noteFull() {
	s.counts.refusedFull++
	s.fullUntil = s.seconds + fullSeconds
}

// fullRemedy says how to make room.
func (s *Store) fullRemedy() string {
	const remedy = "remove entries, or raise the limit on all members"
	if dead := s.deadParticipants(); s.keptExpired > 0 && len(dead) > 0 {
		return fmt.Sprintf("%d expired entries wait for a second clock: start or forget %s, or %s", s.keptExpired, listOf(dead), remedy)
	}
	return remedy
}

// entries counts those of the application.
func (s *Store) entries() int {
	snapshot := s.snapshot()
	return snapshot.Len() - snapshot.Resets() - len(snapshot.Get(forkField, ""))
}

// report gives the node the findings and metrics, and logs each new finding.
func (s *Store) report() {
	s.outward.Lock()
	defer s.outward.Unlock()
	if s.attachment.store.Load() != s {
		return
	}
	var report hearsay.Report
	s.mu.Lock()
	if s.ended == nil {
		report = s.metrics()
		report.Findings = s.findings()
	}
	before := s.reported
	s.reported = nil
	for _, f := range report.Findings {
		s.reported = append(s.reported, f.Kind)
	}
	s.mu.Unlock()
	for _, f := range report.Findings {
		if !slices.Contains(before, f.Kind) {
			s.node.Logger().Warn(f.Problem, "kind", f.Kind, "remedy", f.Remedy)
		}
	}
	s.node.Report(library, report)
}

func (s *Store) metrics() hearsay.Report {
	var behind, fileBytes, fileFailing, loaded float64
	for _, n := range s.neighbours {
		if n.problem != nil {
			behind++
		}
	}
	if k := s.file; k != nil {
		fileBytes = float64(k.size)
		if k.problem != nil || k.compactionProblem != nil {
			fileFailing = 1
		}
	}
	if s.ledger.IsLoaded {
		loaded = 1
	}
	return hearsay.Report{
		Settings: map[string]string{"memory of the cluster state": strconv.Itoa(s.config.Memory)},
		Gauges: map[string]float64{
			"loaded": loaded, "entries": float64(s.entries()), "writers": float64(s.ledger.Writers()),
			"memory_bytes": float64(s.ledger.Memory()), "memory_limit_bytes": float64(s.config.Memory),
			"participants": float64(1 + len(s.participants)), "neighbours": float64(len(s.neighbours)), "neighbours_behind": behind,
			"file_bytes": fileBytes, "file_failing": fileFailing,
		},
		Counters: map[string]float64{
			"writes": float64(s.counts.writes), "deltas_sent": float64(s.counts.sentDeltas), "calls_failed": float64(s.counts.failedCalls),
			"refused_full": float64(s.counts.refusedFull), "expired": float64(s.counts.expired),
		},
	}
}

func (s *Store) findings() (findings []hearsay.Finding) {
	add := func(kind, problem, remedy string) {
		findings = append(findings, hearsay.Finding{Kind: library + "-" + kind, Problem: problem, Remedy: remedy})
	}
	if len(s.strangers) > 0 && s.vetting == nil {
		findings = append(findings, s.strangersFinding())
	}
	if s.seconds < s.asideUntil {
		findings = append(findings, s.asideFinding)
	}
	if v := s.vetting; v != nil && v.damage != nil && s.seconds >= gracePeriods {
		add("damaged", "the cluster state is not loaded, because its file is damaged and no other member has shown a state",
			"start a member that has the state; if there is none, stop this one and repair "+v.damage.Error())
	} else if !s.ledger.IsLoaded && s.seconds >= troubleSeconds {
		add("not-loaded", "the cluster state is not loaded, so writes fail: "+s.whyNotLoaded(),
			"resolve the other findings of this node first; a large state on a slow link only needs time")
	}
	for _, n := range s.neighbours {
		if n.isChosen && n.problemSeconds >= troubleSeconds && !s.isRelayed(n) {
			add("differs", fmt.Sprintf("the cluster state can differ from that of %s, which has accepted no changes from this node for %d s: %v",
				n.id, n.problemSeconds, n.problem), "repair the link between the two, or make room in the state of that member; they then converge")
			break
		}
	}
	if used, limit := s.ledger.Memory(), s.config.Memory; s.isNearlyFull() || s.seconds < s.fullUntil {
		problem := "the cluster state is nearly full"
		if s.seconds < s.fullUntil {
			problem = "the cluster state has rejected a change that did not fit"
		}
		add("full", fmt.Sprintf("%s: it takes %d of %d bytes", problem, used, limit), s.fullRemedy())
	}
	if k := s.file; k != nil && cmp.Or(k.problem, k.compactionProblem) != nil {
		problem := k.problem
		if problem == nil {
			problem = fmt.Errorf("the cluster state file keeps growing because it cannot be compacted: %w", k.compactionProblem)
		}
		add("file", problem.Error(), "remove entries, free space on its disk, or repair the disk; the node retries automatically")
	}
	return append(findings, s.schemaFindings...)
}
