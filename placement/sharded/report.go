package sharded

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
)

// The kinds of findings. docs/reference/findings.md lists them.
const (
	kindDataMissing  = "shard_data_missing"
	kindNotBegun     = "shard_waits_for_members"
	kindBeganWithout = "shard_began_without_data"
	kindKeyFailed    = "shard_key_failed"
	kindStoreFailed  = "shard_store_failed"
	kindLinkMissing  = "shard_link_missing"
	kindCopyFailed   = "shard_copy_failed"
	kindClock        = "shard_clock_wrong"
	kindStuck        = "shard_handler_stuck"
	kindTooFew       = "shard_too_few_replicas"
	kindBelowCopies  = "shard_below_copies"
	kindForeign      = "shard_store_foreign"
	kindAbandoned    = "shard_replica_abandoned"
	kindMismatch     = "shard_settings_differ"
	kindNoUpkeep     = "shard_store_upkeep_failed"
	kindNoRoutes     = "shard_routes_missing"
	kindDiskLow      = "shard_disk_low"
	kindDiskSlow     = "shard_disk_slow"
	kindDiskFull     = "shard_disk_full"
)

const (
	// logInterval is the time between two log lines about one kind of problem. An error of the Store stays a finding for as
	// long.
	logInterval = time.Minute
	// beginningAge is how long it stays a finding that a shard has begun to serve without its data.
	beginningAge = 10 * time.Minute
)

// reporter tells operators about the state of the service: by findings (diagnosed problems with a remedy, which hearsay
// doctor shows), metrics and the log. Service.tick calls report. report_findings.go derives the findings from the state of
// the shards, and the reporter remembers the events that leave no trace there.
//
// A beginning is the event that this member starts to serve a shard although confirmed changes may be missing.
type reporter struct {
	s *Service
	// wasUsedBeforeDeployment is true once a request has waited because too few members run the service yet.
	wasUsedBeforeDeployment atomic.Bool

	// mu protects the fields below.
	mu sync.Mutex
	// begun has the shards with a recent beginning, sorted.
	begun []int
	// unreported has the shards whose beginning is not logged yet.
	unreported []int
	// missing has the sorted IDs of the members that had the data of the shards in begun.
	missing []string
	begunAt time.Time
	// beginnings counts all beginnings of this process.
	beginnings int
	// storeProblem is the last error of this member's Store that was passed to noteStore, or nil.
	storeProblem   error
	storeProblemAt time.Time
	// repaired counts the damaged values that this process has restored.
	repaired int
	// loggedRepairs is how many of them the log has mentioned.
	loggedRepairs int
	// repairsLoggedAt is when it last did so.
	repairsLoggedAt time.Time
	// lastRepair has the key and the Store's error of the last of them.
	lastRepair error
	findings   []hearsay.Finding
	// figures has the inputs of the last report, or is nil before the first.
	figures *figures
	// logged has the time of the last log line, by kind of finding.
	logged map[string]time.Time
}

// reportName is the name under which the service reports to its node.
func (s *Service) reportName() string {
	return strings.TrimSuffix("sharded/"+s.config.Placement.Name, "/")
}

// noteBeginning notes that a shard is served without the data of the missing members.
func (r *reporter) noteBeginning(shard int, missing []string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun = addSorted(r.begun, shard)
	r.unreported = append(r.unreported, shard)
	r.missing = addSorted(r.missing, missing...)
	r.begunAt = now
	r.beginnings++
}

func addSorted[T int | string](all []T, more ...T) []T {
	for _, v := range more {
		if at, isKnown := slices.BinarySearch(all, v); !isKnown {
			all = slices.Insert(all, at, v)
		}
	}
	return all
}

// reportBeginnings tells the log and Config.OnMissingData of the shards that have begun without their data.
func (r *reporter) reportBeginnings() {
	s := r.s
	r.mu.Lock()
	shards := addSorted(nil, r.unreported...)
	missing := slices.Clone(r.missing)
	r.unreported = nil
	r.mu.Unlock()
	if len(shards) == 0 {
		return
	}
	s.node.Go(func() {
		s.log.Error("this member serves shards without their data: confirmed changes may be missing",
			"placement", s.config.Placement.Name, "shards", ranges(shards, len(shards)), "missing", strings.Join(missing, ","),
			"finding", kindBeganWithout)
		for _, shard := range shards {
			s.all[shard].noteReported()
		}
		if s.config.OnMissingData != nil {
			s.config.OnMissingData(shards)
		}
	})
}

// ranges returns sorted numbers as text, such as "1, 4-7". It has up to limit parts.
func ranges(numbers []int, limit int) string {
	var parts []string
	for len(numbers) > 0 && len(parts) < limit {
		n := 1
		for n < len(numbers) && numbers[n] == numbers[0]+n {
			n++
		}
		parts = append(parts, fmt.Sprint(numbers[0]))
		if n > 1 {
			parts[len(parts)-1] += fmt.Sprint("-", numbers[n-1])
		}
		numbers = numbers[n:]
	}
	if len(numbers) > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(parts, ", "), len(numbers))
	}
	return strings.Join(parts, ", ")
}

// keyFailed notes an error of the Store for a key, and returns it with the key.
func (s *Service) keyFailed(key string, err error) error {
	err = fmt.Errorf("key %.200q: %w", key, err)
	s.reporter.noteStore(err, s.node.Now())
	return err
}

func (r *reporter) noteStore(err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storeProblem = err
	r.storeProblemAt = now
}

func (r *reporter) noteRepair(key string, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repaired++
	r.lastRepair = fmt.Errorf("key %.200q: %w", key, cause)
}

// logRepairs logs the newly repaired values. They are no finding, since nothing is left to do.
func (r *reporter) logRepairs(now time.Time) {
	s := r.s
	r.mu.Lock()
	defer r.mu.Unlock()
	count, last := r.repaired-r.loggedRepairs, r.lastRepair
	if count == 0 || now.Sub(r.repairsLoggedAt) < logInterval {
		return
	}
	r.loggedRepairs = r.repaired
	r.repairsLoggedAt = now
	s.node.Go(func() {
		s.log.Warn("unreadable values were repaired from other replicas", "placement", s.config.Placement.Name,
			"values", count, "last", last, "remedy", "check this member's disk, and replace it if this recurs")
	})
}

// firstProblem returns the first finding that can explain a stuck drain, as the end of a sentence. It may be empty.
func (r *reporter) firstProblem() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.findings {
		if !slices.Contains([]string{kindBeganWithout, kindBelowCopies, kindNoUpkeep, kindNoRoutes, kindDiskLow}, f.Kind) {
			return " (" + problemText(f) + ")"
		}
	}
	return ""
}

// problemText returns the problem of a finding, with the other members that it is about, if any.
func problemText(f hearsay.Finding) string {
	if len(f.Nodes) == 0 {
		return f.Problem
	}
	return f.Summary()
}

// unheard returns the running members that may have the data for which a tenure waits, and have not said what they have. The
// caller holds the mutex of the shard.
func (t *tenure) unheard(top *topology) (ids []string) {
	for _, f := range t.followers {
		mayHaveData := f.member.replicas.Has(t.shard.number) || slices.Contains(t.missing, f.member.ID)
		if mayHaveData && !f.hasResponded {
			ids = addSorted(ids, f.member.ID)
		}
	}
	for _, id := range t.missing {
		m, _ := top.view.Get(id)
		isRunning := m.Status.Live() || m.Returning
		if isRunning && id != top.self && top.member(id) == nil { // it cannot be asked yet
			ids = addSorted(ids, id)
		}
	}
	return ids
}

// waitRemedy says what ends the wait for the data of the missing members. It offers to accept the loss only if every
// running member has said what it has.
func (r *reporter) waitRemedy(missing, unheard []string) string {
	if len(unheard) > 0 {
		return "wait for the running members that may have the data, and have not answered: " + membersOr(unheard, "") +
			". If this persists, check their logs, load and network, and stop those that no longer have the service"
	}
	giveUp := "run: hearsay replicas accept-loss " + replicacalls.Operands(r.s.config.Placement.Name)
	if len(missing) == 0 {
		return "the quorum has no record of the in-sync replicas. Start all members that still have data, and then " + giveUp
	}
	if r.s.disk != nil {
		return "bring back the data of " + membersOr(missing, "") + ". To continue without the data, " + giveUp
	}
	top := r.s.topology.Load()
	hasReturnedEmpty := func(id string) bool { return id == top.self || top.member(id) != nil }
	absent := slices.DeleteFunc(slices.Clone(missing), hasReturnedEmpty)
	remedy := "bring back the data of " + membersOr(absent, "")
	if len(absent) == 0 {
		remedy = "the members that had the data run without it: " + membersOr(missing, "")
	}
	return remedy + ". If the service is only a cache, set Config.Cache. To continue without the data, " + giveUp
}

// membersOr lists up to five member IDs for a message, or returns otherwise if there are none.
func membersOr(ids []string, otherwise string) string {
	switch {
	case len(ids) == 0:
		return otherwise
	case len(ids) > 5:
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:5], ", "), len(ids)-5)
	}
	return strings.Join(ids, ", ")
}

// figures has all that the metrics of the service are made of. It is comparable, so that an idle service need not build them again.
type figures struct {
	shardCount
	failedKeys     int
	waitingForData int
	short          int
	belowCopies    int
	beginnings     int
	repaired       int
	// room is the room on the disk, or -1 without a measurement.
	room int64
	pace disk.PaceSummary
	// requests changes with each request of a Map.
	requests int64
}

// report gives the node the findings and metrics, and logs the findings. v covers all shards that are not at rest.
func (r *reporter) report(v *shardHealth, now time.Time) {
	s := r.s
	findings := r.diagnose(v, now)
	next := figures{
		shardCount:     s.activity.total,
		failedKeys:     v.failedKeys + v.damagedKeys,
		waitingForData: v.waitingForData,
		short:          len(v.short),
		belowCopies:    v.belowCopies,
		room:           -1,
		pace:           s.disk.paceSummary(),
		requests:       s.mapMeter.sum(),
	}
	if space := s.space.latest.Load(); space != nil {
		next.room = max(space.Room(), 0)
	}
	r.logRepairs(now)
	r.mu.Lock()
	next.beginnings = r.beginnings
	next.repaired = r.repaired
	isUnchanged := r.figures != nil && *r.figures == next && len(r.findings)+len(findings) == 0
	if isUnchanged {
		r.mu.Unlock()
		return
	}
	r.figures = new(next)
	r.findings = findings
	var due []hearsay.Finding
	for _, f := range findings {
		if r.isLogDue(f.Kind, now) {
			due = append(due, f)
			if r.logged == nil {
				r.logged = map[string]time.Time{}
			}
			r.logged[f.Kind] = now
		}
	}
	r.mu.Unlock()
	s.node.Report(s.reportName(), hearsay.Report{Findings: findings, Gauges: next.gauges(), Counters: next.counters(s)})
	for _, f := range due {
		s.node.Go(func() {
			s.log.Log(context.Background(), slog.LevelWarn, "a sharded service has a problem",
				"placement", s.config.Placement.Name, "kind", f.Kind, "problem", problemText(f), "remedy", f.Remedy, "finding", f.Kind)
		})
	}
}

func (f *figures) gauges() map[string]float64 {
	gauges := map[string]float64{
		"keys":                     float64(f.entries),
		"keys_failed":              float64(f.failedKeys),
		"keys_served":              float64(f.servedKeys),
		"shards_served":            float64(f.served),
		"shards_waiting_for_data":  float64(f.waitingForData),
		"shards_short_of_replicas": float64(f.short),
		"shards_below_copies":      float64(f.belowCopies),
	}
	if f.room >= 0 {
		gauges["disk_room_bytes"] = float64(f.room)
	}
	return gauges
}

func (f *figures) counters(s *Service) map[string]float64 {
	counters := map[string]float64{"shards_begun_without_data": float64(f.beginnings)}
	if s.disk.isBatched() {
		counters["commits"] = float64(f.pace.Commits)
		counters["commit_seconds"] = f.pace.Total.Seconds()
	}
	if s.repairsValues() {
		counters["values_repaired"] = float64(f.repaired)
	}
	if s.isMap {
		s.mapMeter.addCounters(counters)
	}
	return counters
}

// isLogDue reports whether a kind of finding should be logged now. The caller holds mu.
func (r *reporter) isLogDue(kind string, now time.Time) bool {
	last, wasLogged := r.logged[kind]
	switch {
	case kind == kindBeganWithout: // reportBeginnings logs it
		return false
	case !wasLogged:
		return true
	case kind == kindNoUpkeep || kind == kindDiskLow: // it lasts long, and is not urgent
		return false
	}
	return now.Sub(last) >= logInterval
}
