//go:build linux

package main

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial"
	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

const (
	// settleTime lets the gossip about the start end.
	settleTime = 5 * time.Second
	// The idle cost is measured idleRounds times, for idleTime each.
	idleTime   = 5 * time.Second
	idleRounds = 3
	// newsLimit ends the wait for all members to see a change, and crashLimit that for a crash.
	newsLimit  = 10 * time.Second
	crashLimit = time.Minute

	// stalledMembers does not grow with the cluster: the news about many more would overload a machine
	// with few cores, and so starve all.
	stalledMembers = 4
	// A starved member stands still for starvedStop and runs for starvedRun, starvedRounds times.
	starvedStop   = 2 * time.Second
	starvedRun    = 20 * time.Millisecond
	starvedRounds = 7
	// longStop is more than the bridge tolerates with the settings for a LAN.
	longStop = 6 * time.Second
	// lateReports is the time after the last stop in which reports still count.
	lateReports = 3 * time.Second
)

// experiment measures one cluster. The first member is the seed of all others, and never stops.
type experiment struct {
	*serftrial.Cluster
	*column
}

func (e experiment) run() error {
	if err := e.Fill(slices.Repeat([]serftrial.Mode{e.mode}, e.size)); err != nil {
		return err
	}
	time.Sleep(settleTime)
	for range idleRounds {
		if err := e.idleRound(); err != nil {
			return err
		}
	}
	if err := e.memory(); err != nil {
		return err
	}
	if err := e.calmCrashes(); err != nil || *isShort {
		return err
	}
	for _, sample := range []func(member int) error{e.changeTag, e.leave, e.crash} {
		for range *samples {
			if err := sample(e.pick()); err != nil {
				return err
			}
		}
	}
	// The first miss ends these samples, since each further one would take the whole limit.
	for i := 0; i < *samples && !slices.Contains(e.values[moveSeen], math.Inf(1)); i++ {
		if err := e.move(e.pick()); err != nil {
			return err
		}
	}
	if err := e.stall(starvedRounds, starvedStop, starvedHealthy, starvedStalled); err != nil {
		return err
	}
	return e.stall(1, longStop, pausedHealthy, pausedStalled)
}

// pick returns a random member other than the seed, at a random instant of the probe interval.
func (e experiment) pick() int {
	time.Sleep(rand.N(time.Second))
	return 1 + rand.IntN(e.size-1)
}

func (e experiment) idleRound() error {
	cpuBefore, err := e.sum(control.CPU)
	if err != nil {
		return err
	}
	began := time.Now()
	before, err := loopbackTraffic()
	if err != nil {
		return err
	}
	time.Sleep(idleTime)
	after, err := loopbackTraffic()
	if err != nil {
		return err
	}
	memberSeconds := time.Since(began).Seconds() * float64(e.size)
	cpuAfter, err := e.sum(control.CPU)
	if err != nil {
		return err
	}
	e.add(idleCPU, time.Duration(cpuAfter-cpuBefore).Seconds()/memberSeconds)
	e.add(idleBytes, (after.bytes-before.bytes)/memberSeconds)
	e.add(idlePackets, (after.packets-before.packets)/memberSeconds)
	return nil
}

// memory takes one sample of each member.
func (e experiment) memory() error {
	for _, p := range e.Members {
		heap, err := p.Do(control.Heap, "")
		if err != nil {
			return err
		}
		resident, err := residentBytes(p.PID())
		if err != nil {
			return err
		}
		e.add(heapSize, float64(heap.Number))
		e.add(residentSize, resident)
	}
	return nil
}

// sum adds the answers of all members to a command.
func (e experiment) sum(verb control.Verb) (sum int64, err error) {
	for _, p := range e.Members {
		answer, err := p.Do(verb, "")
		if err != nil {
			return 0, err
		}
		sum += answer.Number
	}
	return sum, nil
}

func (e experiment) changeTag(member int) error {
	p, value := e.Members[member], strconv.Itoa(len(e.values[tagSeen]))
	answer, err := p.Do(control.SetTag, value)
	if err != nil {
		return err
	}
	e.add(tagSeen, e.untilAllSee(p, answer.Began, newsLimit, func(r control.Report) bool { return r.Tag == value }))
	return nil
}

func (e experiment) leave(member int) error {
	p := e.Members[member]
	if err := p.Leave(); err != nil {
		return err
	}
	e.add(leaveSeen, e.untilAllSee(p, p.Stopped, newsLimit, func(r control.Report) bool { return r.Kind == control.Left }))
	return e.bringBack(member)
}

func (e experiment) crash(member int) error {
	p := e.Members[member]
	if err := p.Kill(); err != nil {
		return err
	}
	e.add(crashSeen, e.untilAllSee(p, p.Stopped, crashLimit, func(r control.Report) bool { return r.Kind == control.Failed }))
	return e.bringBack(member)
}

// calmCrashes kills one member after the other. They return only after the last, because each join keeps all
// processes busy for a moment, and hearsay then waits longer for answers.
func (e experiment) calmCrashes() error {
	killed := rand.Perm(e.size - 1)[:*samples]
	for _, i := range killed {
		time.Sleep(rand.N(2 * time.Second))
		p := e.Members[1+i]
		if err := p.Kill(); err != nil {
			return err
		}
		e.add(calmCrashSeen, e.untilAllSee(p, p.Stopped, crashLimit, func(r control.Report) bool { return r.Kind == control.Failed }))
	}
	for _, i := range killed {
		took, err := e.Restart(1+i, e.mode, e.Members[1+i].Address, 0)
		if err != nil {
			return err
		}
		if *isShort { // a full run times joins that are further apart, in bringBack
			e.add(joinTime, took.Seconds())
		}
	}
	if err := e.Settle(); err != nil || *isShort {
		return err
	}
	time.Sleep(settleTime)
	return nil
}

// bringBack starts a member that all have seen go, at its old address.
func (e experiment) bringBack(member int) error {
	took, err := e.Restart(member, e.mode, e.Members[member].Address, 0)
	if err != nil {
		return err
	}
	p := e.Members[member]
	e.add(joinTime, took.Seconds())
	e.add(returnSeen, e.untilAllSee(p, p.Started, newsLimit, func(r control.Report) bool { return r.Kind == control.Joined }))
	return e.Settle()
}

// move kills a member, and starts it at once at a new address. If the cluster does not accept that,
// the member returns to its old one.
func (e experiment) move(member int) error {
	old := e.Members[member]
	if err := old.Kill(); err != nil {
		return err
	}
	if _, err := e.Restart(member, e.mode, e.NewAddress(), 0); err != nil {
		return err
	}
	p := e.Members[member]
	seconds := e.untilAllSee(p, p.Started, newsLimit, func(r control.Report) bool {
		return r.Address == p.Address && (r.Kind == control.Joined || r.Kind == control.Updated)
	})
	e.add(moveSeen, seconds)
	if math.IsInf(seconds, 1) {
		if err := p.Kill(); err != nil {
			return err
		}
		if _, err := e.Restart(member, e.mode, old.Address, 0); err != nil {
			return err
		}
	}
	return e.Settle()
}

// stall stops some members again and again, and counts the members that anybody reports as failed.
func (e experiment) stall(rounds int, stop time.Duration, ofHealthy, ofStalled *metric) error {
	stalled, healthy := e.Members[e.size-stalledMembers:], e.Members[:e.size-stalledMembers]
	began := time.Now().UnixNano()
	for range rounds {
		for _, p := range stalled {
			p.Signal(syscall.SIGSTOP)
		}
		time.Sleep(stop)
		for _, p := range stalled {
			p.Signal(syscall.SIGCONT)
		}
		time.Sleep(starvedRun)
	}
	time.Sleep(lateReports)
	if err := e.Settle(); err != nil {
		return err
	}
	e.add(ofHealthy, e.countFailed(healthy, began))
	e.add(ofStalled, e.countFailed(stalled, began))
	return nil
}

func (e experiment) countFailed(subjects []*serftrial.Process, since int64) (count float64) {
	for _, subject := range subjects {
		if slices.ContainsFunc(e.Members, func(observer *serftrial.Process) bool {
			return firstReport(observer, subject, since, func(r control.Report) bool { return r.Kind == control.Failed }) != 0
		}) {
			count++
		}
	}
	return count
}

// untilAllSee returns the seconds from an instant until the last of the other members has made a
// matching report about a subject, by the clocks of these members. After the limit it returns +Inf.
func (e experiment) untilAllSee(subject *serftrial.Process, since int64, limit time.Duration, matches func(control.Report) bool) float64 {
	last := since
	for _, observer := range e.Members {
		for observer != subject && observer.Stopped == 0 {
			if at := firstReport(observer, subject, since, matches); at != 0 {
				last = max(last, at)
				break
			}
			if time.Since(time.Unix(0, since)) > limit {
				return math.Inf(1)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return time.Duration(last - since).Seconds()
}

// firstReport returns the time of the first matching report about a subject since an instant, or 0.
func firstReport(observer, subject *serftrial.Process, since int64, matches func(control.Report) bool) int64 {
	for _, r := range observer.Reports() {
		if r.At >= since && r.Member == subject.Name && matches(r) {
			return r.At
		}
	}
	return 0
}
