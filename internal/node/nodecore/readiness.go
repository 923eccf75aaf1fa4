package nodecore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// This file has the rule for starts: a member first becomes ready when the next one may go.
//
// Each part of the node says what the running members can still give it, such as a vote or replicas. The node is ready once
// all parts are without such a need at the same time. It gives up on a need that makes no progress, so that no rollout hangs; the
// rule of nodeapi.HandOver then protects the next stop. But it never gives up on an essential need, such as that of a new member for
// a store that works: such a member could not replace the next one. Only a shutdown ends readiness, because a common fault would
// otherwise make all members unready at once.

const (
	// stallPeriods without progress end the wait for a need. That outlasts a failover, and the founding of a quorum.
	stallPeriods = 20
	// looksPerPeriod is how often the node looks for progress.
	looksPerPeriod = 2
)

var (
	errViewPending  = errors.New("the node does not know its cluster yet")
	errShuttingDown = errors.New("the node is shutting down")
)

// readiness is safe for concurrent use.
type readiness struct {
	// wasReady: Ready has returned nil.
	wasReady atomic.Bool
	// isDraining lasts from Drain until the application reports a better health, and isLeaving from Leave on.
	isDraining, isLeaving atomic.Bool

	// mu protects parts and their progress. No function of a part runs under it.
	mu    sync.Mutex
	parts []*startingPart
}

// startingPart is a part for which readiness waits.
type startingPart struct {
	need func() nodeapi.Need
	// last is the need at the last look.
	last nodeapi.Need
	// idle is the last need other than none, and idleLooks have found it. So a need that comes and goes makes no progress.
	idle      nodeapi.Need
	idleLooks int
	// isOver: the node no longer waits for it.
	isOver bool
	// isWatched: a goroutine follows its progress.
	isWatched bool
}

func (p *startingPart) isWaiting() bool { return !p.isOver && p.last != nodeapi.Need{} }

// AddPart makes readiness wait for the needs of a part, until remove is called. need must not wait, and can be called
// concurrently.
func (m *Machine) AddPart(need func() nodeapi.Need) (remove func()) {
	m.newcomers.areWanted.Store(true)
	r, added := &m.readiness, &startingPart{need: need}
	r.mu.Lock()
	defer r.mu.Unlock()
	m.watchSatisfiedParts() // the others may have more to give by now
	r.parts = append(r.parts, added)
	m.watchPart(added)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		added.isOver = true
		r.parts = slices.DeleteFunc(r.parts, func(p *startingPart) bool { return p == added })
	}
}

// watchSatisfiedParts waits again for the parts that had no need. The caller holds readiness.mu.
func (m *Machine) watchSatisfiedParts() {
	for _, p := range m.readiness.parts {
		if p.isOver && p.last == (nodeapi.Need{}) {
			m.watchPart(p)
		}
	}
}

// watchPart begins to follow the progress of a part. The caller holds readiness.mu.
func (m *Machine) watchPart(p *startingPart) {
	p.isOver = false
	if p.isWatched {
		return
	}
	p.isWatched = true
	m.scheduler.Go(func() {
		for !m.readiness.wasReady.Load() && m.lookAt(p) {
			if nodeapi.Sleep(context.Background(), m.scheduler, m.periods(1)/looksPerPeriod) != nil {
				return
			}
		}
	})
}

// lookAt notes the progress of a part, and reports whether the node still waits for it.
func (m *Machine) lookAt(p *startingPart) bool {
	if m.isViewPending() {
		return true
	}
	need := p.need()
	r := &m.readiness
	r.mu.Lock()
	defer r.mu.Unlock()
	m.noteNeed(p, need)
	if need == p.idle {
		p.idleLooks++
	}
	switch {
	case need == nodeapi.Need{}:
		// What another part waits for, such as a quorum, can let the members give this one more.
		p.isOver = p.isOver || !slices.ContainsFunc(r.parts, (*startingPart).isWaiting)
	case p.idleLooks > stallPeriods*looksPerPeriod && !need.IsEssential:
		p.isOver = true
		m.scheduler.Go(func() {
			m.scheduler.Logger().Warn("readiness no longer waits for a step that makes no progress; to see why, run: hearsay doctor", "step", need.Text)
		})
	}
	p.isWatched = !p.isOver
	return p.isWatched
}

// noteNeed notes the latest need of a part. A new one renews the wait for the satisfied parts, and an essential one also that for
// its own part. The caller holds readiness.mu.
func (m *Machine) noteNeed(p *startingPart, need nodeapi.Need) {
	if need == p.last {
		return
	}
	p.last = need
	if need == (nodeapi.Need{}) || !slices.Contains(m.readiness.parts, p) {
		return
	}
	if need != p.idle {
		p.idle, p.idleLooks = need, 0
	}
	if need.IsEssential {
		m.watchPart(p)
	}
	m.watchSatisfiedParts()
}

// Ready is hearsay.Ready.
func (m *Machine) Ready() error {
	err := m.WhyNotReady()
	if err == nil {
		m.readiness.wasReady.Store(true)
	}
	return err
}

// IsStopping implements nodeapi.Host.
func (m *Machine) IsStopping() bool {
	return m.readiness.isDraining.Load() || m.readiness.isLeaving.Load()
}

// WhyNotReady is Ready for diagnosis. It does not latch, because the program may have more parts to start.
func (m *Machine) WhyNotReady() error {
	r := &m.readiness
	switch {
	case m.Err() != nil:
		return m.Err()
	case m.IsStopping():
		return errShuttingDown
	case r.wasReady.Load():
		return nil
	case m.isViewPending():
		return errViewPending
	}
	r.mu.Lock()
	parts := slices.Clone(r.parts)
	r.mu.Unlock()
	for _, p := range parts {
		need := p.need()
		if need != (nodeapi.Need{}) && m.stillAwaits(p, need) {
			return errors.New(need.Text)
		}
	}
	return nil
}

// stillAwaits reports whether the present need of a part counts. An essential one does even if the part was satisfied before.
func (m *Machine) stillAwaits(p *startingPart, need nodeapi.Need) bool {
	m.readiness.mu.Lock()
	defer m.readiness.mu.Unlock()
	if need.IsEssential {
		m.noteNeed(p, need)
	}
	return !p.isOver
}

func (m *Machine) isViewPending() bool {
	return m.view.Load().view.Freshness == membership.FreshnessPending
}

// periods returns a number of probe intervals. Each counts as at least a second, because programs and disks are no faster
// with a shorter one.
func (m *Machine) periods(count time.Duration) time.Duration {
	return count * max(m.ProbeInterval(), time.Second)
}
