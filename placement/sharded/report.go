package sharded

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// The kinds of findings. docs/operate/shards.md lists them.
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
	kindMismatch     = "shard_settings_differ"
	kindUnproven     = "shard_unproven_members"
)

const (
	// logInterval is the time between two lines of the log about one kind of problem, and for which a failure of the Store
	// is a finding.
	logInterval = time.Minute
	// beginningAge is the time for which a beginning without data is a finding.
	beginningAge = 10 * time.Minute
)

// reporter has what the service tells its operators.
type reporter struct {
	s  *Service
	mu sync.Mutex
	// begun has the shards that this member has recently begun without their data, and missing the members that had it.
	// unannounced has those that the log lacks.
	begun, unannounced []int
	missing            []string
	begunAt            time.Time
	beginnings         int
	// storeProblem is the last error of the Store that no follower knows.
	storeProblem   error
	storeProblemAt time.Time
	// findings are those of the last report, and logged has the time of the last line for each kind.
	findings []hearsay.Finding
	logged   map[string]time.Time
	// beginMethod is the name of the method that ends the wait of Config.WaitForData, or empty.
	beginMethod string
}

// library is the name under which the service reports to its node.
func (s *Service) library() string {
	return strings.TrimSuffix("sharded/"+s.config.Placement.Name, "/")
}

func (r *reporter) noteBeginning(shard int, missing []string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun, r.unannounced, r.missing = addSorted(r.begun, shard), append(r.unannounced, shard), addSorted(r.missing, missing...)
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

// announceBeginnings tells the log and Config.OnMissingData of the shards that have begun without their data.
func (r *reporter) announceBeginnings() {
	s := r.s
	r.mu.Lock()
	shards, missing := addSorted(nil, r.unannounced...), slices.Clone(r.missing)
	r.unannounced = nil
	r.mu.Unlock()
	if len(shards) == 0 {
		return
	}
	s.node.Go(func() {
		s.log.Error("this member serves shards without their data: confirmed changes may be missing",
			"placement", s.config.Placement.Name, "shards", ranges(shards, len(shards)), "missing", strings.Join(missing, ","))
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
	r.storeProblem, r.storeProblemAt = err, now
}

// firstProblem returns the first finding as the end of a sentence. It may be empty.
func (r *reporter) firstProblem() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.findings {
		if !slices.Contains([]string{kindUnproven, kindBeganWithout, kindBelowCopies}, f.Kind) {
			return " (" + f.Problem + ")"
		}
	}
	return ""
}

// handleBegin adds the method with which an operator ends the wait of Config.WaitForData. It returns the number of shards.
func (r *reporter) handleBegin() error {
	name, err := r.s.calls.handleCommand("begin", func() (count int64, err error) {
		// The word of the operator lasts for one term, and new members would end that before it can serve.
		if has, needed := len(r.s.topology.Load().eligible), r.s.minReplicas(); r.s.config.keepsSets() && has < needed {
			return 0, fmt.Errorf("a shard needs %d members for its replicas, and the service has %d: start more, and run this command again", needed, has)
		}
		for _, sh := range r.s.all {
			sh.mu.Lock()
			if t := sh.term; t != nil && t.phase == phaseWaiting {
				t.mayBegin = true
				count++
				sh.review()
			}
			sh.mu.Unlock()
		}
		return count, nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.beginMethod = name
	return err
}

// unheard returns the running members that may have the data for which a term waits, and have not said what they have. The caller
// holds the mutex of the shard.
func (t *term) unheard(top *topology) (ids []string) {
	for _, f := range t.followers {
		mayHaveData := f.member.copies.has(t.shard.number) || slices.Contains(t.missing, f.member.ID)
		if mayHaveData && !f.hasAnswered {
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

// waitRemedy says what ends the wait for the data of some members. It offers to give that up only if none is unheard.
func (r *reporter) waitRemedy(missing, unheard []string) string {
	if len(unheard) > 0 {
		return "wait for the running members that may have the data, and have not answered: " + membersOr(unheard, "") +
			". If this persists, check their logs, load and network, and stop those that no longer have the service"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	giveUp := "restart the members without Config.WaitForData"
	if name := r.beginMethod; name != "" {
		giveUp = "run: " + callCommand(name)
	}
	if len(missing) == 0 && r.s.config.keepsSets() {
		return "the quorum has no record of the current replicas. Start all members that still have data, and then " + giveUp
	}
	return fmt.Sprintf("bring back the data of %s. To continue without it, %s", membersOr(missing, "the members that are gone"), giveUp)
}

// callCommand returns the command that calls a method on all members.
func callCommand(method string) string {
	return "hearsay call '" + strings.ReplaceAll(method, "'", `'\''`) + "' '{}'"
}

func membersOr(ids []string, otherwise string) string {
	switch {
	case len(ids) == 0:
		return otherwise
	case len(ids) > 5:
		return fmt.Sprintf("%s and %d more", strings.Join(ids[:5], ", "), len(ids)-5)
	}
	return strings.Join(ids, ", ")
}

// survey has the problems of all shards.
type survey struct {
	keys    int
	waiting []int
	missing []string
	unheard []string
	// doubted has the shards that wait for members that start, and doubt says why one does.
	doubted []int
	doubt   string
	// short has the shards with too few replicas, and shortage describes one.
	short    []int
	shortage string
	// belowCopies counts the shards with fewer replicas than Placement.Copies. longBelow has those for which no restart explains it.
	belowCopies int
	longBelow   []int
	// failedKeys is the number of keys that cannot be copied, and failedKey one of them.
	failedKeys int
	failedKey  *keyProblem
	// silent has the shards with a follower that does not answer, and silence describes one.
	silent  []int
	silence string
	stuck   string
}

// add adds a shard. The caller holds its mutex.
func (v *survey) add(sh *shard, timeout, failureDelay time.Duration, now time.Time) {
	v.keys += len(sh.byKey)
	if len(sh.running) > 0 && now.Sub(sh.running[0].began) > timeout {
		v.stuck = fmt.Sprintf("the handler for the key %.200q has run since %s, and blocks shard %d",
			sh.running[0].key, sh.running[0].began.UTC().Format(time.TimeOnly+" MST"), sh.number)
	}
	t := sh.term
	if t == nil {
		return
	}
	if t.doubt != "" && now.Sub(t.began) > failureDelay {
		v.doubted, v.doubt = append(v.doubted, sh.number), t.doubt
	}
	if t.shortage != "" && now.Sub(t.shortSince) > failureDelay {
		v.short, v.shortage = append(v.short, sh.number), t.shortage
	}
	if !t.underreplicatedSince.IsZero() {
		v.belowCopies++
		if t.shortage == "" && now.Sub(t.underreplicatedSince) > sh.s.timing.restartTime() {
			v.longBelow = append(v.longBelow, sh.number)
		}
	}
	if t.phase == phaseWaiting {
		v.waiting, v.missing = append(v.waiting, sh.number), addSorted(v.missing, t.missing...)
		v.unheard = addSorted(v.unheard, t.unheard(sh.s.topology.Load())...)
	}
	for _, f := range t.followers {
		for _, problems := range []*keyProblems{&f.unsent, &f.unpulled} {
			v.failedKeys += len(problems.keys)
			if len(problems.keys) > 0 {
				v.failedKey = problems.byKey[problems.keys[0]]
			}
		}
		if !f.silentSince.IsZero() && now.Sub(f.silentSince) > failureDelay {
			v.silent, v.silence = addSorted(v.silent, sh.number), f.member.ID+" does not answer"
			if f.problem != nil {
				v.silence = fmt.Sprintf("%s: %v", f.member.ID, f.problem)
			}
		}
	}
}

// report gives the node the findings and metrics, and logs the findings.
func (r *reporter) report(now time.Time) {
	s := r.s
	var v survey
	for _, sh := range s.all {
		sh.mu.Lock()
		v.add(sh, s.config.Timeout, s.timing.failureDelay(), now)
		sh.mu.Unlock()
	}
	findings := r.diagnose(&v, now)
	r.mu.Lock()
	r.findings = findings
	beginnings := r.beginnings
	var due []hearsay.Finding
	for _, f := range findings {
		if last, ok := r.logged[f.Kind]; f.Kind != kindBeganWithout && (!ok || now.Sub(last) >= logInterval && f.Kind != kindUnproven) {
			due = append(due, f)
			if r.logged == nil {
				r.logged = map[string]time.Time{}
			}
			r.logged[f.Kind] = now
		}
	}
	r.mu.Unlock()
	gauges := map[string]float64{"keys": float64(v.keys), "keys_failed": float64(v.failedKeys), "shards_waiting_for_data": float64(len(v.waiting))}
	if s.quorum != nil {
		gauges["shards_short_of_replicas"] = float64(len(v.short))
		gauges["shards_below_copies"] = float64(v.belowCopies)
	}
	s.node.Report(s.library(), hearsay.Report{
		Findings: findings,
		Gauges:   gauges,
		Counters: map[string]float64{"shards_begun_without_data": float64(beginnings)},
	})
	for _, f := range due {
		s.node.Go(func() {
			s.log.Log(context.Background(), slog.LevelWarn, "a sharded service has a problem", "placement", s.config.Placement.Name, "kind", f.Kind, "problem", f.Problem, "remedy", f.Remedy)
		})
	}
}

func (s *Service) belowCopiesRemedy() string {
	switch top := s.topology.Load(); {
	case len(top.eligible) < s.config.Placement.Copies:
		return fmt.Sprintf("only %d members can store them: start more, end their drains, or lower Placement.Copies", len(top.eligible))
	case top.awaitsRestart():
		return fmt.Sprintf("start the member that has stopped, or wait: the others replace its replicas %v after its drain", s.timing.restartPatience())
	}
	return "wait until they are copied; if the gauge shards_below_copies does not fall, run: hearsay doctor"
}

// maxShardsNamed is the number of ranges of shards in a finding.
const maxShardsNamed = 8

func (r *reporter) diagnose(v *survey, now time.Time) (all []hearsay.Finding) {
	s := r.s
	add := func(kind, remedy, format string, args ...any) {
		all = append(all, hearsay.Finding{Kind: kind, Problem: s.library() + ": " + fmt.Sprintf(format, args...), Remedy: remedy})
	}
	if f := s.binding.finding(); f != nil {
		add(f.Kind, f.Remedy, "%s, so this member stores no shards", f.Problem)
	}
	if err := s.disk.problem(); err != nil {
		r.noteStore(err, now)
	}
	if len(v.short) > 0 {
		add(kindTooFew, "start the missing members, or add new ones; a single member needs Copies 1",
			"the shards %s have too few replicas; of the last one, %s", ranges(v.short, maxShardsNamed), v.shortage)
	}
	if len(v.longBelow) > 0 {
		add(kindBelowCopies, s.belowCopiesRemedy(), "the shards %s have fewer than %d current replicas, so they tolerate fewer failures",
			ranges(v.longBelow, maxShardsNamed), s.config.Placement.Copies)
	}
	if len(v.waiting) > 0 {
		add(kindDataMissing, r.waitRemedy(v.missing, v.unheard), "the shards %s are waiting for their data and reject all requests", ranges(v.waiting, maxShardsNamed))
	}
	if len(v.doubted) > 0 {
		add(kindNotBegun, "wait for these members; if this persists, check their logs and run: hearsay doctor",
			"this member is not serving the shards %s yet, because %s", ranges(v.doubted, maxShardsNamed), v.doubt)
	}
	if ids := s.links.missingIDs(); len(ids) > 0 {
		add(kindLinkMissing, "open the route and the firewall between them, in both directions",
			"there is no direct link between %s and %s, so changes that need it fail", s.node.ID(), membersOr(ids, ""))
	}
	if f := s.clock.finding(); f != nil {
		add(f.Kind, f.Remedy, "%s", f.Problem)
	}
	if v.stuck != "" {
		add(kindStuck, "make the handler return when its context is cancelled, or restart the member", "%s", v.stuck)
	}
	if v.failedKeys > 0 {
		add(kindKeyFailed, "correct the Store, or write a value that it accepts", "%v; %d keys have failed", v.failedKey.refusal(), v.failedKeys)
	}
	if len(v.silent) > 0 {
		add(kindCopyFailed, "see the findings and the log of that member; its Store may be slow", "the shards %s are not being replicated: %s", ranges(v.silent, maxShardsNamed), v.silence)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.storeProblem != nil && now.Sub(r.storeProblemAt) < logInterval {
		add(kindStoreFailed, "free or replace the disk, or correct the Store", "%s", reasonOf(r.storeProblem))
	}
	if now.Sub(r.begunAt) > beginningAge {
		r.begun, r.missing = nil, nil
	} else if len(r.begun) > 0 {
		remedy := "restore these shards if the service needs their data"
		if !s.config.WaitForData {
			remedy += ". More Placement.Copies or Config.WaitForData prevent this"
		}
		add(kindBeganWithout, remedy,
			"the shards %s started serving without the data of %s, so confirmed changes may be missing", ranges(r.begun, maxShardsNamed), membersOr(r.missing, "their last leaseholders"))
	}
	var released []string
	for _, m := range s.topology.Load().others {
		if m.isV1() {
			released = append(released, m.ID)
		}
	}
	switch {
	case len(released) == 0:
	case s.config.RequireProof:
		add(kindUnproven, "upgrade or stop them", "%s cannot prove who they are, and Config.RequireProof refuses them: their shards do not work", membersOr(released, ""))
	default:
		add(kindUnproven, "upgrade them, and then set Config.RequireProof", "%s cannot prove who they are, so every process on their hosts can replace data", membersOr(released, ""))
	}
	return all
}
