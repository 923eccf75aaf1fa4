package quorum

import (
	"context"
	"errors"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A voter whose disk was restored from a backup or a snapshot must not vote with the old log (raft_rollback.go). The log cannot show
// that it is old, because an idle group writes nothing. So each voter counts beats in its file, and publishes each one that is
// durable. All members remember them (raft_beats_heard.go). A voter that is reminded of a beat which its file lacks discards its log.
// This file has the voter's side.

// errOldCopy is a reason to discard a log, like errRolledBack.
var errOldCopy = errors.New("another member has heard from a later state of it, so the disk was restored from a backup or a snapshot")

const (
	// A voter beats every beatIntervals, and at least every maxBeatPeriod. So a minute has two beats, and time to hear them.
	beatIntervals = 20
	maxBeatPeriod = 20 * time.Second
	// beatsPerRewrite is the number of beats after which the file is written anew, so that an idle one does not grow.
	beatsPerRewrite = 256
)

// ownBeats is the state of this member's beats. The times are monotonic.
type ownBeats struct {
	// process is Beat.process, and firstTerm the Raft term that the file had at the start.
	process   uint32
	firstTerm uint64
	// firstLeaseAt is when the process got its first lease, or 0. It does not beat before, or a restored voter that waits alone would
	// catch up with what the others remember.
	firstLeaseAt time.Duration
	nextAt       time.Duration
	// published is the beat in the advert, or nil.
	published *quorumv1.Beat
}

// startBeats follows openDisk.
func (g *Group) startBeats() {
	g.beats = ownBeats{process: g.rand.Uint32(), firstTerm: g.log.HardState().GetTerm()}
	g.restoreHeardBeats()
}

// beat runs at each tick, and counts a beat if one is due.
func (g *Group) beat() {
	b, d := &g.beats, &g.disk
	period := min(beatIntervals*g.interval, maxBeatPeriod)
	if b.firstLeaseAt == 0 && g.session.wasLeased {
		b.firstLeaseAt = g.now.monotonic
		b.nextAt = g.in(period / 4)
	}
	isVoter := g.replica != nil && g.replica.isVoter(g.replica.id)
	isDue := b.firstLeaseAt != 0 && g.isDue(b.nextAt)
	if !isVoter || !isDue || d.file == nil || d.isBusy {
		return
	}
	b.nextAt = g.in(period)
	g.log.Identity.Beat++
	count, record := g.log.Identity.Beat, g.log.IdentityDelta()
	if count%beatsPerRewrite == 0 {
		record = g.log.Whole()
	}
	g.trySave(record, func() { d.saved.Beat = count })
}

// publishBeat publishes the beat in the file if it has changed. After a failure, the next tick tries again.
func (g *Group) publishBeat() {
	saved, last := &g.disk.saved, g.beats.published
	isNews := saved.Beat != last.GetCount() || saved.Replica != last.GetReplica()
	if saved.Beat == 0 || !isNews {
		return
	}
	beat := &quorumv1.Beat{Replica: saved.Replica, Count: saved.Beat, Term: g.log.HardState().GetTerm(), Process: g.beats.process}
	if g.adverts.states.SetBeat(beat) == nil {
		g.beats.published = beat
	}
}

// handleReminder takes the beat that a member remembers of this one.
func (g *Group) handleReminder(_ context.Context, heard *quorumv1.Beat) (*wire.Empty, error) {
	g.do(func() {
		if r := g.replica; r != nil {
			r.runRaft(func() error { return r.checkBeat(heard) })
		}
	})
	return new(wire.Empty), nil
}

// checkBeat returns errOldCopy if another member has heard a beat that this log lacks. heard may be nil.
func (r *replica) checkBeat(heard *quorumv1.Beat) error {
	identity := &r.g.log.Identity
	if heard.GetReplica() != r.id || heard.Count <= identity.Beat {
		return nil
	}
	if !r.hasGoneOnSince(heard) {
		return errOldCopy
	}
	identity.Beat = heard.Count
	return nil
}

// hasGoneOnSince reports whether the news of a beat comes too late, because the group has decided something with this log since.
// Holders have then been at work, and replica.mustGiveWay chooses between the histories. An only voter decides before anybody can
// reach it, so that counts only after a while.
func (r *replica) hasGoneOnSince(heard *quorumv1.Beat) bool {
	g := r.g
	hasJustStarted := g.beats.firstLeaseAt == 0 || g.ago(g.beats.firstLeaseAt) < beatIntervals*g.interval
	if len(r.conf.GetVoters()) == 1 && hasJustStarted {
		return false
	}
	// Only a snapshot with memory lets a process hear of its own beat, and its commands may then be from before the snapshot.
	hasDecidedSinceStart := heard.Process != g.beats.process && r.lastCommand.term > g.beats.firstTerm
	return hasDecidedSinceStart || r.lastCommand.term > heard.Term
}
