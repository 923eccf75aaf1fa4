package membership

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// This file runs all timed work. The parts of the protocol have no timers. Each has a step method that does what is due and
// returns its next deadline, or Never. Tick calls them in a fixed order and returns the earliest deadline. Work that recurs
// once in each period (Config.ProbeInterval) is in beginPeriod. doc.go defines the common terms.

// Tick does the work that is due at now. It returns the time at which it must be called
// again, which is after now.
//
// Late, early and additional calls change latency and nothing else. After a late call,
// suspicions age by one period at most, and probes whose answers may have waited unread
// are void. Call Handle for everything that has arrived before Tick. wall is the
// wall-clock time for views and events.
func (c *Coordinator) Tick(now Instant, wall time.Time) Instant {
	c.begin(now)
	if c.stage == stageNew {
		return Never
	}
	c.table.LimitCounters(records.CounterLimit(wall))
	next := c.releaseOutsiders()
	c.ackWeight.noteJoining()
	if c.stage != stageStopped {
		for c.now >= c.prober.nextAt() {
			o, isOver := c.prober.expire()
			if !isOver {
				break
			}
			c.detector.probed(o, !c.isExcused(o))
		}
		if c.now >= c.periodAt {
			c.beginPeriod()
		}
		next = min(next, c.detector.stepSweep())
		next = min(next, c.detector.step())
		next = min(next, c.link.step())
		checkAt, hasFailed := c.address.step()
		if hasFailed {
			c.askForOwnAddress()
		}
		next = min(next, checkAt)
		next = min(next, c.examiner.step())
		if c.stage == stageLeaving {
			c.lifecycle.stayUntil(c.calls.idleAt())
		}
		next = min(next, c.own.step(wall))
		next = min(next, c.lifecycle.step())
		next = min(next, c.updates.step())
		next = min(next, c.courier.step())
		next = min(next, c.greet())
		next = min(next, c.release.step())
		next = min(next, c.state.step())
		next = min(next, c.prober.nextAt())
		next = min(next, c.periodAt)
		next = min(next, c.lifecycle.askBalancers(&c.views.forgotten))
		next = min(next, c.mtu.step())
	}
	next = min(next, c.views.publish(wall))
	next = min(next, c.checklist.step(wall))
	c.views.endPresumption()
	c.saved.step()
	next = min(next, c.calls.step())
	c.tickAt = max(next, c.now+1)
	return c.tickAt
}

// isExcused reports whether a failed probe is to be ignored because its target is a seed that may be busy with the
// handshakes of a mass start. A node that has just joined a large cluster assumes so too, as it may be the first of many.
// Hard evidence, such as a closed port, is never excused.
func (c *Coordinator) isExcused(o suspicion.Outcome) bool {
	distrustAt := c.lifecycle.joining.distrustAt
	hasJustJoined := c.now < distrustAt && distrustAt != Never
	isNew := c.cfg.Partners && hasJustJoined && c.table.LiveCount() >= minOverlayMembers
	e := c.livePeer(o.Subject.Key)
	if !isNew && !c.pace.SeedsMayBeBusy() {
		return false
	}
	wasSilent := !o.Acked && o.HasHardEvidence == hearsayv1.EvidenceUnspecified
	return wasSilent && e != nil && c.lifecycle.isSeed(e)
}

// greet runs the greeter, which contacts future gossip peers, and returns when it is due again. Until those peers respond,
// the node depends on a few members, mostly its seed. Their silence is then reported to core.pace as a delay caused by load.
func (c *Coordinator) greet() Instant {
	c.massStart.noteAnswer(c.greeter.takeAnswerTime())
	n := &c.peers.neighbours
	lacksOverlayPeers := !c.pace.MayContact(pace.SeveralNewPeers) && n.idealOverlay != n.actualOverlay
	if !c.pace.MayContact(pace.OthersThanSeed) || lacksOverlayPeers {
		c.pace.NoteDelay(c.prober.silentFor() - pace.HandshakeTrips*c.rtt.MaxTimeout())
	}
	awaitsFirstMatch := c.agreement.isAsking() && c.agreement.matches == 0
	return c.greeter.step(c.massStart.busySeed, !c.isJoined || awaitsFirstMatch)
}

// beginPeriod ends one probe interval and starts the next. It ages suspicions, expires old data, resets rate limits, sends
// the regular probe and tries to reconnect to lost members.
func (c *Coordinator) beginPeriod() {
	if isMissed(c.now, c.periodAt, 0) {
		// Skip the missed intervals, and give the next interval its full length.
		c.periodAt = c.now
	}
	c.periodAt = c.periodAt.Add(c.cfg.ProbeInterval)
	c.detector.endPeriod()
	c.views.renewUnreached()
	c.views.updatePartitionSide()
	if c.stage == stageObserving {
		c.observer.endPeriod()
	} else if c.detector.stepIsolation() {
		c.Rejoin(c.now, c.lifecycle.seeds.addresses())
	}
	if c.now >= c.lifecycle.joining.distrustAt {
		c.table.BeginDistrust()
	}
	c.prober.beginPeriod()
	if len(c.table.Peers()) == 0 {
		c.silences.answered(c.now) // there is no member that could answer
	}
	c.sync.requested.clear()
	// While the node does not know all live members, the limit for dead ones is too low.
	knowsAllMembers := c.cfg.Observer || !c.agreement.isAsking()
	if c.isJoined && knowsAllMembers {
		expired := c.table.Expire(c.now)
		if expired > 0 {
			c.backlog.add(false)
		}
	}
	c.own.stepDuplicate()
	c.address.startIfUnprobed()
	c.views.reaper.step()
	c.state.collectTombstones()
	c.updates.sweepStateMarks()
	c.calls.sweep()
	c.peers.routes.beginPeriod()
	c.sweepDistances()
	c.outbox.endPeriod()
	if since, isDue := c.massStart.takeMustSendDead(); isDue {
		c.deadRelay.sendDeadAfterMassStart(since)
	}
	c.releaseMemory()
	if c.hasRecord() {
		c.detector.probed(c.prober.probeNext())
		if c.pace.MayContact(pace.OthersThanSeed) {
			c.lifecycle.searchSeeds()
			c.lifecycle.reconnect()
			c.inquiry.step()
		}
	}
	if c.stage == stageObserving {
		c.lifecycle.poll()
		c.deadRelay.poll()
	}
}

// startClock starts the node's timers. The first probe interval is shortened at random, so that nodes that started together
// do not probe in step.
func (c *Coordinator) startClock() {
	c.views.reaper.start()
	c.silences.answered(c.now)
	c.calls.openAt = c.now.Add(handlerGrace)
	c.periodAt = c.now.Add(time.Duration(c.random.jitter.Int64N(int64(c.cfg.ProbeInterval))) + 1)
}

// quietPeriods is the number of probe intervals without a change of the table after which releaseMemory frees buffers.
const quietPeriods = 2

// releaseMemory frees the buffers that grew during a burst of changes, once after each burst. A quiet cluster sends only
// probes and acks, which need little memory.
func (c *Coordinator) releaseMemory() {
	isQuiet := c.now.Sub(c.changedAt) >= quietPeriods*c.cfg.ProbeInterval
	if c.releasedAt > c.changedAt || !isQuiet {
		return
	}
	if c.backlog.hasChange || c.updates.waiting() > 0 {
		return
	}
	c.releasedAt = c.now
	c.outbox.isOversized = true
	c.events.list, c.events.spare = append([]Event(nil), c.events.list...), nil
	c.updates.records = sendqueue.New()
	c.sync.bucketAnswer = records.BucketAnswer{}
	c.sync.recordAnswer = records.RecordAnswer{}
	c.sync.entries = nil
	c.views.changed = nil
}
