//go:build linux

package main

import (
	"math"
	"math/rand/v2"
	"slices"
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
	// crashLimit ends the wait for all members to see a crash.
	crashLimit = time.Minute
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
	return e.calmCrashes()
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
		e.add(calmCrashSeen, e.untilAllSeeFail(p))
	}
	for _, i := range killed {
		took, err := e.Restart(1+i, e.mode, 0)
		if err != nil {
			return err
		}
		e.add(joinTime, took.Seconds())
	}
	return e.Settle()
}

// untilAllSeeFail returns the seconds from the kill of a subject until the last of the other members has reported its failure,
// by the clocks of these members. After crashLimit it returns +Inf.
func (e experiment) untilAllSeeFail(subject *serftrial.Process) float64 {
	since := subject.Stopped
	last := since
	for _, observer := range e.Members {
		for observer != subject && observer.Stopped == 0 {
			if at := firstFailure(observer, subject); at != 0 {
				last = max(last, at)
				break
			}
			if time.Since(time.Unix(0, since)) > crashLimit {
				return math.Inf(1)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	return time.Duration(last - since).Seconds()
}

// firstFailure returns the time at which an observer has first reported a killed subject as failed, or 0.
func firstFailure(observer, subject *serftrial.Process) int64 {
	for _, r := range observer.Reports() {
		if r.At >= subject.Stopped && r.Member == subject.Name && r.Kind == control.Failed {
			return r.At
		}
	}
	return 0
}
