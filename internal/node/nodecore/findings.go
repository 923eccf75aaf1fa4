package nodecore

import (
	"context"
	"log/slog"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/membership"
)

// examination is the state of a node for its findings.
type examination struct {
	period, tolerance time.Duration
	// dueAt is when the loop must run again.
	dueAt  membership.Instant
	delays diagnosis.Delays
	// connectivity is the last one that the log has.
	connectivity membership.Connectivity
	// hasLoggedLack: the log says that the view lacks members. Otherwise the node looks for that again at lackDueAt.
	hasLoggedLack bool
	lackDueAt     membership.Instant
	// report is the last one for another node, which is used until reportUntil.
	report      *diagnosis.Report
	reportUntil membership.Instant
	// checkup runs, and isDone is closed at its end. asksAll is false if it has further questions.
	checkup   *membership.Checkup
	asksAll   bool
	startedAt membership.Instant
	isDone    chan struct{}
}

// ProbeInterval returns the period of the protocol.
func (m *Machine) ProbeInterval() time.Duration { return m.examination.period }

// runCheckup puts questions to some members, or asks all for their reports if there are none. It waits for the end. One checkup runs
// at a time, and the callers without questions share theirs.
func (m *Machine) runCheckup(ctx context.Context, questions ...membership.Question) (examination, error) {
	for {
		var running examination
		isOwn := false
		err := m.driver.Do(context.Background(), func(now membership.Instant) error {
			x := &m.examination
			isOwn = x.checkup == nil || x.asksAll && len(questions) == 0
			if x.checkup == nil {
				m.startCheckup(now, questions)
			}
			running = *x
			return nil
		})
		if err == nil {
			err = m.wait(ctx, "not all members have answered yet", running.isDone)
		}
		if isOwn || err != nil {
			return running, err
		}
	}
}

func (m *Machine) startCheckup(now membership.Instant, questions []membership.Question) {
	x := &m.examination
	x.asksAll, x.startedAt, x.isDone = len(questions) == 0, now, make(chan struct{})
	if x.asksAll {
		x.checkup = m.Coordinator.StartCheckup(now)
	} else {
		x.checkup = private.Of(m.Coordinator).StartQuestions(now, questions)
	}
}

// confirmPeriods is how long Diagnose asks again about a fault that may be over. It is enough for an election and a new lease.
const confirmPeriods = 10

// Diagnose is that of hearsay.Node.
func (m *Machine) Diagnose(ctx context.Context) (diagnosis.Diagnosis, error) {
	period, until := m.ProbeInterval(), m.driver.Deadline(ctx)
	for {
		r, err := m.diagnoseOnce(ctx)
		if err != nil {
			return diagnosis.Diagnosis{}, err
		}
		until = min(until, r.startedAt.Add(confirmPeriods*period))
		hasTime := r.endedAt.Add(2*period+r.endedAt.Sub(r.startedAt)) <= until // for the pause and another round, with a margin
		if r.isFinal || !hasTime {
			return r.Diagnosis, nil
		}
		pause, cancel := m.scheduler.WithTimeout(ctx, period)
		_ = m.driver.WaitSignal(pause, nil) // the next round fails if ctx or the node has ended
		cancel()
	}
}

// round is the result of asking all members once.
type round struct {
	diagnosis.Diagnosis
	// isFinal is false if a report is not whole, or a finding may be over.
	isFinal            bool
	startedAt, endedAt membership.Instant
}

func (m *Machine) diagnoseOnce(ctx context.Context) (round, error) {
	first, err := m.runCheckup(ctx)
	if err != nil {
		return round{}, err
	}
	r, answers := round{startedAt: first.startedAt}, slices.Clone(first.checkup.Answers)
	areReportsWhole := diagnosis.FetchWhole(answers, func(questions []membership.Question) []membership.Answer {
		var further examination
		if further, err = m.runCheckup(ctx, questions...); err != nil {
			return nil
		}
		return further.checkup.Answers
	})
	if err != nil {
		return round{}, err
	}
	var facts diagnosis.Facts
	if err := m.driver.Do(context.Background(), func(now membership.Instant) error {
		facts, r.endedAt = m.Facts(now), now
		return nil
	}); err != nil {
		return round{}, err
	}
	if !m.cfg.Observer {
		answers = append(answers, membership.Answer{ID: m.cfg.ID, Report: diagnosis.NewReport(facts, m.sharedSettings()).Whole()})
	}
	r.Diagnosis = diagnosis.Combine(facts, answers, r.endedAt.Sub(r.startedAt))
	r.isFinal = areReportsWhole && !diagnosis.MayBeOver(r.Diagnosis, facts.View)
	return r, nil
}

// beginExamination prepares a new node for questions.
func (m *Machine) beginExamination() {
	condition := m.Coordinator.Condition(0)
	x := &m.examination
	x.period, x.tolerance, x.dueAt = condition.ProbeInterval, condition.PauseTolerance, membership.Never
	private.Of(m.Coordinator).AnswerQuestions(func(now membership.Instant, question []byte, maxBytes int) []byte {
		isOutdated := now >= x.reportUntil && diagnosis.IsFirstQuestion(question) // so a flood of questions costs little
		if x.report == nil || isOutdated {
			x.report, x.reportUntil = diagnosis.NewReport(m.Facts(now), m.sharedSettings()), now.Add(x.period/10)
		}
		return x.report.Answer(question, maxBytes)
	})
}

// examine runs after each tick. next is the time of the following one.
func (m *Machine) examine(now, next membership.Instant, wall time.Time) {
	x := &m.examination
	if now > x.dueAt {
		x.delays.Note(wall, now.Sub(x.dueAt), x.period, x.tolerance)
	}
	x.dueAt = next
	if x.checkup != nil && x.checkup.IsDone {
		close(x.isDone)
		x.checkup = nil
	}
	if !m.cfg.LogsFindings {
		return
	}
	m.logFreshness(now)
	if latest := m.Coordinator.Connectivity(); latest != x.connectivity {
		isNewlyLossy := latest.IsLossy && !x.connectivity.IsLossy
		x.connectivity = latest
		for _, f := range diagnosis.Find(m.Facts(now)) {
			if f.Kind == diagnosis.CutOff || f.Kind == diagnosis.Split || f.Kind == diagnosis.PacketLoss && isNewlyLossy {
				m.driver.Log(slog.LevelWarn, f.String(), "finding", f.Kind)
			}
		}
	}
}

// lackPeriods is how long members are missing before the log says so. Members that start together are missing for a moment.
const lackPeriods = 5

// logFreshness logs when the view does not become current by itself, and the end of that.
func (m *Machine) logFreshness(now membership.Instant) {
	x := &m.examination
	if m.Coordinator.View().Freshness == membership.FreshnessCurrent || !m.joining.hasJoined {
		if x.hasLoggedLack {
			m.driver.Log(slog.LevelInfo, "the view is current")
		}
		x.hasLoggedLack, x.lackDueAt = false, now.Add(lackPeriods*x.period)
		return
	}
	if x.hasLoggedLack || now < x.lackDueAt {
		return
	}
	x.lackDueAt = now.Add(lackPeriods * x.period)
	for _, f := range diagnosis.Find(m.Facts(now)) {
		if f.Kind == diagnosis.ViewNotCurrent {
			x.hasLoggedLack = true
			m.driver.Log(slog.LevelWarn, f.String(), "finding", f.Kind)
		}
	}
}

// Facts returns what the node knows without a question to others.
func (m *Machine) Facts(now membership.Instant) diagnosis.Facts {
	f := diagnosis.Facts{
		Condition: m.Coordinator.Condition(now), View: m.Coordinator.View(), Now: m.driver.Now(), Delays: m.examination.delays,
		IsJoining: !m.joining.hasJoined, Seeds: m.joining.seeds.Addresses, Advertised: m.Advertised(),
	}
	if m.keeper.mostPeers == 0 && !m.keeper.wasLast && !m.cfg.Observer {
		f.IsFirst = true
		if f.View.Freshness == membership.FreshnessPending { // else it has been told to go on without them
			f.LastPeers = m.keeper.lastPeers
		}
	}
	if f.IsJoining {
		f.Awaited = m.keeper.file.awaited(m.cfg.ID)
	}
	lacksContact := f.IsJoining || f.IsFirst || f.IsCutOff
	if lacksContact && m.Addresses != nil && !m.cfg.Observer {
		f.OtherSource = m.Addresses.OtherSource(f.Seeds)
	}
	if p, ok := m.AddressProblem(); ok {
		f.Unreachable = &diagnosis.Address{Advertised: p.Advertised, Observed: p.Observed, SharedWith: p.SharedWith}
	}
	for _, report := range m.Reports() { // Find sorts them
		f.Reported = append(f.Reported, report.Findings...)
	}
	for difference, members := range m.Replicas.Differences() {
		f.Reported = append(f.Reported, diagnosis.OfSchema(m.cfg.ID, difference, members))
	}
	f.IsDrained, f.DrainedServices = m.drains()
	m.driver.AddFacts(&f)
	return f
}

// sharedSettings returns the values that should be equal on all members.
func (m *Machine) sharedSettings() map[string]string {
	settings := map[string]string{}
	for _, report := range m.Reports() { // libraries use different names
		maps.Copy(settings, report.Settings)
	}
	settings["probe_interval"], settings["pause_tolerance"] = m.examination.period.String(), m.examination.tolerance.String()
	if version := moduleVersion(); version != "" && version != "(devel)" {
		settings[diagnosis.SettingVersion] = release.Version(version)
	}
	return settings
}

// moduleVersion returns the version of hearsay in this program, if the build has recorded one.
var moduleVersion = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range append(info.Deps, &info.Main) {
			if module.Path == "github.com/hearsay-gossip/hearsay" && module.Replace == nil {
				return module.Version
			}
		}
	}
	return ""
})
