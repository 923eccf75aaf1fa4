package clusterstate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// This file tells operators how the store is doing. Once a second, and when the store loads or stops, report gives the node
// metrics and findings. A finding is a problem with its remedy, which is logged and which "hearsay doctor" shows.

const (
	// library is the name of the package in metrics.
	library = "clusterstate"
	// troubleSeconds is how long a store may stay unloaded, or a peer may lack changes, before that is a finding.
	troubleSeconds = 30
	// fullSeconds is how long a change that did not fit remains a finding. It exceeds the longest pause between a peer's
	// retries, so the finding does not flicker.
	fullSeconds = 90
)

// health is the part of a Store that remembers events for its reports. Store.mu protects it.
type health struct {
	counts eventCounts
	// fullUntil is the value of Store.seconds until which the last change that did not fit is reported.
	fullUntil int
	// reported has the kinds of the findings in the previous report, which are not logged again.
	reported []string
	// schemaFindings is the latest result of auditSchemas.
	schemaFindings []hearsay.Finding
	// asideFinding says that the store has renamed an unusable file (file_aside.go).
	asideFinding hearsay.Finding
	// asideUntil is the value of Store.seconds until which asideFinding is reported, or 0.
	asideUntil int
}

// eventCounts has totals since Open.
type eventCounts struct {
	writes      int64 // local writes
	sentDeltas  int64 // batches of changes that a peer has merged
	failedCalls int64 // Sync calls that ended with an error
	refusedFull int64 // local and incoming changes that did not fit
	expired     int64 // expired entries that this store has deleted
}

// noteFull records that a change was refused for lack of memory.
func (s *Store) noteFull() {
	s.counts.refusedFull++
	s.fullUntil = s.seconds + fullSeconds
}

func (s *Store) wasRecentlyFull() bool { return s.seconds < s.fullUntil }

func (s *Store) fullRemedy() string {
	const remedy = "remove entries, or raise the limit on all members"
	if dead := s.missingClocks(); len(dead) > 0 {
		return fmt.Sprintf("expired entries wait for a second clock: start or forget %s, or %s", listOf(dead), remedy)
	}
	return remedy
}

// entries returns the number of the application's entries, without the store's bookkeeping.
func (s *Store) entries() int {
	snapshot := s.snapshot()
	// Resets counts the entries that removals of counters have left. forkField holds the record of the state's last move to
	// other keys or seeds (history.go).
	return snapshot.Len() - snapshot.Resets() - len(snapshot.Get(forkField, ""))
}

// report gives the node the findings and metrics, and logs each new finding.
func (s *Store) report() {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	// Only the node's present store may report. A closed store would overwrite the report of a store opened after it.
	if s.attachment.store.Load() != s {
		return
	}
	var report hearsay.Report
	s.mu.Lock()
	if s.closedErr == nil {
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
		if slices.Contains(before, f.Kind) {
			continue
		}
		problem := f.Problem
		if len(f.Nodes) > 0 { // it is about other members
			problem = f.Summary()
		}
		s.node.Logger().Warn(problem, "kind", f.Kind, "remedy", f.Remedy, "finding", f.Kind)
	}
	s.node.Report(library, report)
}

func (s *Store) metrics() hearsay.Report {
	var behind, fileBytes, fileFailing, loaded float64
	for _, peer := range s.peers {
		if peer.problem != nil {
			behind++
		}
	}
	if file := s.file; file != nil {
		fileBytes = float64(file.size)
		if file.problem != nil || file.compactionProblem != nil {
			fileFailing = 1
		}
	}
	if s.ledger.IsLoaded {
		loaded = 1
	}
	return hearsay.Report{
		Settings: map[string]string{"memory of the cluster state": strconv.Itoa(s.config.Memory)},
		Gauges: map[string]float64{
			"loaded":             loaded,
			"entries":            float64(s.entries()),
			"writers":            float64(s.ledger.Writers()),
			"memory_bytes":       float64(s.ledger.Memory()),
			"memory_limit_bytes": float64(s.config.Memory),
			"participants":       float64(1 + len(s.participants)),
			"neighbours":         float64(len(s.peers)),
			"neighbours_behind":  behind,
			"file_bytes":         fileBytes,
			"file_failing":       fileFailing,
		},
		Counters: map[string]float64{
			"writes":       float64(s.counts.writes),
			"deltas_sent":  float64(s.counts.sentDeltas),
			"calls_failed": float64(s.counts.failedCalls),
			"refused_full": float64(s.counts.refusedFull),
			"expired":      float64(s.counts.expired),
		},
	}
}

// findings returns the present problems. Foreign members are not reported while the store's own file is in doubt.
func (s *Store) findings() (findings []hearsay.Finding) {
	add := func(kind, problem, remedy string) {
		findings = append(findings, hearsay.Finding{Kind: library + "-" + kind, Problem: problem, Remedy: remedy})
	}
	oldMembers := s.oldMembers()
	if len(oldMembers) > 0 {
		findings = append(findings, diagnosis.OfOldMembers(oldMembers))
	}
	if len(s.foreignMembers) > 0 && !s.isCheckingFile() {
		findings = append(findings, s.foreignFinding())
	}
	if s.seconds < s.asideUntil {
		findings = append(findings, s.asideFinding)
	}
	if v := s.fileCheck; v != nil && v.damage != nil && s.seconds >= advertIntervals {
		add("damaged", "the cluster state is not loaded, because its file is damaged and no other member has shown a state",
			"start a member that has the state; if there is none, stop this one and repair "+v.damage.Error())
	} else if !s.ledger.IsLoaded && s.seconds >= troubleSeconds && len(oldMembers) == 0 {
		add("not-loaded", "the cluster state is not loaded, so writes fail: "+s.whyNotLoaded(),
			"resolve the other findings of this node first; a large state on a slow link only needs time")
	}
	for _, peer := range s.peers {
		// A failing link is harmless if the peer is no longer needed, or gets the changes through another member.
		if peer.isNeeded && peer.problemSeconds >= troubleSeconds && !s.isRelayed(peer) {
			const problem = "the cluster state can differ from that of %s, which has accepted no changes from this node for %d s: %v"
			add("differs", fmt.Sprintf(problem, peer.id, peer.problemSeconds, peer.problem),
				"repair the link between the two, or make room in the state of that member; they then converge")
			break
		}
	}
	if used, limit := s.ledger.Memory(), s.config.Memory; s.isNearlyFull() || s.wasRecentlyFull() {
		problem := "the cluster state is nearly full"
		if s.wasRecentlyFull() {
			problem = "the cluster state has rejected a change that did not fit"
		}
		add("full", fmt.Sprintf("%s: it takes %d of %d bytes", problem, used, limit), s.fullRemedy())
	}
	if file := s.file; file != nil && cmp.Or(file.problem, file.compactionProblem) != nil {
		problem := file.problem
		if problem == nil {
			problem = fmt.Errorf("the cluster state file keeps growing because it cannot be compacted: %w", file.compactionProblem)
		}
		add("file", problem.Error(), "remove entries, free space on its disk, or repair the disk; the node retries automatically")
	}
	return append(findings, s.schemaFindings...)
}
