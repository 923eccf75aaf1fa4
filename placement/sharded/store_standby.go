package sharded

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// A write needs all in-sync replicas, so one disk that is short of space (store_space.go) would stop all members, and one that
// is slow (disk.Pace) would set their pace. Such a member goes on standby if the others can spare it. It withdraws from the
// placement, and its Store keeps working, so its shards move as in a drain, and it keeps their data as parked replicas. It returns
// when its disk is sound, or too few others are left.
//
// Each member decides for itself, in Service.check. A wrong decision loses nothing, because only a leaseholder changes an
// in-sync set, and never below its minimum (tenure_insync.go).

// diskTrouble is a reason for a standby.
type diskTrouble uint8

const (
	noTrouble diskTrouble = iota
	shortOfSpace
	slowCommits
)

// standby is this member's part of a topology.
type standby struct {
	// cause is why the member is on standby, or noTrouble if it is not.
	cause diskTrouble
	// isFull is true while the member is short of space, and keeps its shards.
	isFull bool
	// sparedSince is since when the member has had trouble, and the others could spare it. It may be zero.
	sparedSince time.Time
	// mayDropAt is the earliest time at which it drops its parked replicas again.
	mayDropAt time.Time
	// leftAt is when the latest standby began, and penalty the least time for which it lasts if the disk was slow.
	leftAt  time.Time
	penalty time.Duration
	// recoveredAt is when the member has last returned because its disk was quick again, or zero.
	recoveredAt time.Time
}

const (
	// dropInterval limits the copying that wrong estimates of a member's share can cause.
	dropInterval = 10 * time.Minute
	// A throttled disk is quick as soon as its load is gone. So the penalty doubles between these limits each time that the disk is
	// slow again within maxPenalty.
	minPenalty = 5 * time.Minute
	maxPenalty = time.Hour
)

func (b *standby) isOut() bool { return b.cause != noTrouble }

func (s *Service) diskTrouble(b *standby) diskTrouble {
	if s.space.isShort() {
		return shortOfSpace
	}
	pace := s.disk.paceSummary()
	// A member first gets its replicas, so that its readiness means the same on a slow disk.
	if pace.Speed != disk.Slow || !s.startup.isOver.Load() {
		return noTrouble
	}
	if pace.IsSlowNow || b.isOut() { // a disk that is recovering is no reason to leave
		return slowCommits
	}
	return noTrouble
}

// reviewStandby begins or ends the standby of a new topology.
func (s *Service) reviewStandby(top *topology) {
	b, trouble := &top.standby, s.diskTrouble(&top.standby)
	if b.isOut() {
		s.continueStandby(top, trouble)
	}
	if b.isOut() {
		return
	}
	if trouble == noTrouble || !s.canBeSpared(top, trouble) {
		b.sparedSince = time.Time{}
		b.isFull = trouble == shortOfSpace
		return
	}
	if b.sparedSince.IsZero() {
		b.sparedSince = top.now
	}
	if top.now.Sub(b.sparedSince) >= b.delay(top.timing) {
		b.begin(trouble, top.now)
	}
}

func (b *standby) begin(cause diskTrouble, now time.Time) {
	b.cause = cause
	b.isFull = false
	b.sparedSince = time.Time{}
	b.leftAt = now
	if !b.recoveredAt.IsZero() && now.Sub(b.recoveredAt) < maxPenalty {
		b.penalty = min(max(2*b.penalty, minPenalty), maxPenalty)
	} else {
		b.penalty = 0
	}
}

// continueStandby ends the standby if the others need the member, or its trouble is over.
func (s *Service) continueStandby(top *topology, trouble diskTrouble) {
	b, owners := &top.standby, top.otherOwners()
	if b.cause == slowCommits { // beside members that are as slow, it delays nobody
		owners = slices.DeleteFunc(owners, func(m *member) bool { return m.advert.Speed == shardedv1.DiskSpeedSlow })
	}
	switch {
	case len(owners) < s.minWithoutStandby():
		b.cause = noTrouble
	case trouble != noTrouble:
		b.cause = trouble
		s.considerDrop(top)
	case b.cause == shortOfSpace:
		b.cause = noTrouble
	case top.now.Sub(b.leftAt) >= b.penalty:
		b.cause = noTrouble
		b.recoveredAt = top.now
	}
}

// delay returns how long the others must look sound before the member leaves. Equal disks fill together, and gossip needs a moment
// to show that. They also empty together, but each store frees its space in its own time.
func (b *standby) delay(t timing) time.Duration {
	if b.isFull {
		return t.failureDelay()
	}
	return 2 * t.stopLag()
}

// minWithoutStandby returns how many members must go on. No replicated service is left with one replica.
func (s *Service) minWithoutStandby() int {
	return max(s.minReplicas(), min(s.config.Placement.Copies, 2))
}

// otherOwners returns the other members that may own shards.
func (top *topology) otherOwners() (owners []*member) {
	for _, m := range top.others {
		if top.eligible[m.ID] {
			owners = append(owners, m)
		}
	}
	return owners
}

// canBeSpared reports whether enough other members have sound disks. They must be half of all that store, so that a few
// do not get the data of many.
func (s *Service) canBeSpared(top *topology, trouble diskTrouble) bool {
	owners := top.otherOwners()
	sound, storing := 0, 1+len(owners)
	for _, m := range owners {
		isQuickEnough := trouble != slowCommits || m.advert.Speed == shardedv1.DiskSpeedQuick
		if isQuickEnough && s.hasAmpleRoom(m, len(owners)) {
			sound++
		}
	}
	for _, m := range top.others {
		if m.advert.IsOnStandby && !top.eligible[m.ID] {
			storing++
		}
	}
	return sound >= s.minWithoutStandby() && 2*sound >= storing
}

// hasAmpleRoom reports whether one of a number of other owners can take its part of this member's data, and then still grow.
func (s *Service) hasAmpleRoom(m *member, owners int) bool {
	own := s.space.latest.Load()
	if own == nil || m.advert.Space == nil {
		return true
	}
	needed := max(own.Reserve(), own.Used/8)
	if owners >= s.config.Placement.Copies { // otherwise it has all data already
		needed += own.Used / int64(owners)
	}
	return m.advert.Space.Room > needed
}

// slowDiskFinding returns the finding about the member's commits, or nil.
func (s *Service) slowDiskFinding(top *topology) *hearsay.Finding {
	pace, hasLeft := s.disk.paceSummary(), top.standby.cause == slowCommits
	if pace.Speed != disk.Slow && !hasLeft {
		return nil
	}
	effect := "writes wait for it"
	if top.standby.isOut() {
		effect = "the member has left its shards to the others"
	}
	return &hearsay.Finding{
		Kind:    kindDiskSlow,
		Problem: fmt.Sprintf("the disk of %s has delayed commits by %v, so %s", top.self, pace.Delay.Round(10*time.Millisecond), effect),
		Remedy:  "check the disk for other load and for limits of its volume, or replace it",
	}
}

// considerDrop drops the parked replicas once the service has shrunk so far that the member's share would fit. They get no
// deletions, so they would keep the disk full for ever.
func (s *Service) considerDrop(top *topology) {
	own := s.space.latest.Load()
	if own == nil || !own.isShort || top.now.Before(top.standby.mayDropAt) {
		return
	}
	share, isKnown := s.estimateShare(top)
	margin := share / 4 // adverts are rough, and shards are not spread evenly
	if !isKnown || own.Room()+own.Used < share+margin+own.resumingRoom() {
		return
	}
	for _, sh := range s.all {
		sh.mu.Lock()
		if sh.isParked && top.replicas.Has(sh.number) {
			top.standby.mayDropAt = top.now.Add(dropInterval)
			s.node.Go(sh.dropParked)
		}
		sh.mu.Unlock()
	}
}

// estimateShare returns the space that the member's replicas would take if it returned.
func (s *Service) estimateShare(top *topology) (share int64, isKnown bool) {
	owners := top.otherOwners()
	var used int64
	for _, m := range owners {
		if m.advert.Space == nil {
			return 0, false
		}
		used += m.advert.Space.Used
	}
	count, copies := int64(len(owners)), int64(s.config.Placement.Copies)
	oneCopy := used / min(copies, count)
	return oneCopy * min(copies, count+1) / (count + 1), true
}

// dropParked drops a replica, unless it is no longer parked.
func (sh *shard) dropParked() {
	if err := sh.access.Acquire(sh.s.ctx, sh.s.node, exclusive); err != nil {
		return
	}
	defer sh.access.Release(exclusive)
	sh.mu.Lock()
	isParked := sh.isParked && !sh.hasReplica
	if isParked {
		sh.isParked = false // so that no check advertises it again
	}
	sh.mu.Unlock()
	if !isParked {
		return
	}
	err := sh.setEpoch(epoch{})
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if err != nil {
		sh.isParked = true
		return
	}
	sh.drop()
}
