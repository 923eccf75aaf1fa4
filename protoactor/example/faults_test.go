//go:build unix

package main

import (
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

// maxOverlap is how long an actor may be active twice while the members have the same topology, apart from
// the time in which a busy machine does not run one of them.
const maxOverlap = time.Second

func TestActorsSurviveFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	var scenarios sync.WaitGroup // not t.Parallel, which runs only as many as there are cores: they mostly wait
	for _, s := range []struct {
		name   string
		run    func(*world)
		timing timing
	}{
		{"crash", crash, timing{}},
		{"leave", leave, timing{tolerance: membership.MaxPauseIntervals * membership.DefaultProbeInterval}}, // the member that hears nothing must stay alive
		{"pause", pause, timing{}},
		{"split", split, timing{300 * time.Millisecond, 3 * time.Second}}, // a return after a cut can wait for 30 intervals
	} {
		scenarios.Go(func() {
			t.Run(s.name, func(t *testing.T) {
				w := newWorld(t, s.timing)
				s.run(w)
				w.checkOverlaps()
			})
		})
	}
	scenarios.Wait()
}

func crash(w *world) {
	p, _ := w.busiest()
	w.fault("kill -9", func() { w.kill(p) })
	w.comeback("restart after kill -9", p.id, func() { w.start(p.id) })
}

// leave delays the news of the restart for one member, which loopback never does. That member asks the old owners for
// actors that have moved.
func leave(w *world) {
	p, others := w.busiest()
	w.fault("leave", func() { w.leave(p) })
	w.comeback("restart that one member hears of late", p.id, func() {
		late := others[1]
		w.setCut(late, allGossip)
		w.start(p.id)
		started := time.Now()
		w.await("the late member has found the actors elsewhere", func() bool { return late.hasAnswers(started) })
		w.setCut(late, "")
	})
}

func pause(w *world) {
	p, others := w.busiest()
	p.Send(w, syscall.SIGSTOP)
	over := time.After(12 * time.Second)
	w.awaitActors(others, 0)
	<-over
	w.comeback("pause of 12 s", p.id, func() { p.Send(w, syscall.SIGCONT) })
}

func split(w *world) {
	p, others := w.busiest()
	w.cutOff(p, others...)
	for _, other := range others {
		w.cutOff(other, p)
	}
	w.awaitActors(others, 0)
	w.awaitActors([]*instance{p}, 0) // each side runs all actors
	w.comeback("split and heal", p.id, func() {
		for _, p := range w.members {
			w.cutOff(p)
		}
	})
}

// fault is a step of a scenario. It ends when all actors answer again.
type fault struct {
	name               string
	begin, agreed, end time.Time
	// answering is when the last actor has answered at the last member, to a request after the agreement.
	answering time.Time
}

// fault takes a step, and waits until all actors answer at all members, for long enough to see an overlap that lasts.
func (w *world) fault(name string, step func()) fault {
	f := fault{name: name, begin: time.Now()}
	step()
	f.agreed = w.awaitActors(w.members, 2*maxOverlap)
	f.end = time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.members {
		for _, answers := range p.answers {
			first := slices.IndexFunc(answers, func(a answer) bool { return !a.asked.Before(f.agreed) })
			f.answering = later(f.answering, answers[first].answered)
		}
	}
	w.faults = append(w.faults, f)
	return f
}

// comeback is a fault in which a member returns. Others have run its actors, so their memory is outdated. Until the
// member has heard of that, it cannot know.
func (w *world) comeback(name, id string, step func()) {
	f := w.fault(name, step)
	w.mu.Lock()
	defer w.mu.Unlock()
	var outdated []answer
	var lastOutdated time.Time
	for _, p := range w.members {
		for _, a := range slices.Concat(p.answers[:]...) {
			if a.Member != id || !a.Since.Before(f.begin) {
				continue
			}
			if lastOutdated = later(lastOutdated, a.answered); a.asked.After(f.agreed) {
				outdated = append(outdated, a)
			}
		}
	}
	if len(outdated) > 0 {
		w.Errorf("%s: %d answers after the return have memory from before, such as %+v", name, len(outdated), outdated[0].counter)
	} else if lastOutdated.After(f.begin) {
		w.Logf("%s: the member has answered with old memory for %v, until it heard of its death", name, round(lastOutdated.Sub(f.begin)))
	}
}

// checkOverlaps ends all members, so that the events are complete, and finds the longest overlap of each fault.
func (w *world) checkOverlaps() {
	w.leave(slices.Clone(w.members)...)
	all, agreed := overlaps(w.events)
	var previous time.Time
	for _, f := range w.faults {
		longest := func(overlaps []overlap) (longest overlap) {
			for _, o := range overlaps {
				if o.begin.After(previous) && !o.begin.After(f.end) && o.length() > longest.length() {
					longest = o
				}
			}
			return longest
		}
		o := longest(agreed)
		w.Logf("%s: the views agree after %v, all actors answer after %v; longest overlap %v, with equal views %v", f.name,
			round(f.agreed.Sub(f.begin)), round(f.answering.Sub(f.begin)), round(longest(all).length()), round(o.length()))
		previous = f.end
	}
	for _, o := range agreed {
		if o.length()-o.stall(w.events) > maxOverlap {
			w.Errorf("%s is active twice for %v from %v on, although the views agree", o.name, round(o.length()), o.begin)
		}
	}
}

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
