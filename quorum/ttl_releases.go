package quorum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// releases saves the releases of locks with a TTL that the quorum has not confirmed, so that the next process can deliver
// them. Otherwise a member that stops during an outage of the quorum would block its lock for the whole TTL.
//
// To the Raft leader, a saved release is a delayed request of a session that never holds a lock again. So a file that is
// old, restored or cloned frees no lock that is in use. A session whose work may still run is never saved, and expires
// after a crash.
type releases struct {
	// file is nil without a directory.
	file *releaseFile
	// saved is the content of the file.
	saved  []release
	isBusy bool
	// err is the failure of the last write, or nil.
	err error
	// retryAt is the monotonic time before which a failed write is not repeated.
	retryAt time.Duration
}

// resumeReleases reads the file at the start, and recreates a releasing session for each entry. The usual renewals then
// deliver the releases.
func (g *Group) resumeReleases() {
	if g.dir() == "" {
		return
	}
	file := newReleaseFile(g.dir(), g.runtime.SimulatedDisk)
	saved, err := file.read()
	if err != nil {
		g.node.Logger().Warn("cannot read the saved releases, so their locks pass on when their leases end: delete the file",
			"file", file.path, "error", err)
	}
	g.releases = releases{file: file, saved: saved}
	for _, r := range saved {
		g.holdings.longSessions = append(g.holdings.longSessions, &longSession{
			group:     r.Group,
			key:       r.Session,
			name:      r.Name,
			interval:  locktable.Interval(r.Period),
			stage:     stageReleasing,
			version:   r.WishesVersion,
			changedAt: longAgo,
			token:     r.Token,
		})
	}
}

// releasesToSave returns the unconfirmed releases. Unless the member is stopping, it omits releases younger than a probe
// interval, so nothing is written while the quorum works.
func (g *Group) releasesToSave() (all []release) {
	for _, s := range g.holdings.longSessions {
		// A session with token 0 has received no grant.
		isUnconfirmed := s.stage == stageReleasing && s.token != 0
		isDue := g.departure.hasStopBegun || g.ago(s.changedAt) > g.interval
		if isUnconfirmed && isDue {
			all = append(all, release{
				Group:         s.group,
				Session:       s.key,
				WishesVersion: s.version,
				Name:          s.name,
				Token:         s.token,
				Period:        microseconds(s.interval),
			})
		}
	}
	return all
}

// saveReleases brings the file up to date, in the background.
func (g *Group) saveReleases() {
	r := &g.releases
	awaitsRetry := r.err != nil && !g.isDue(r.retryAt)
	if r.file == nil || r.isBusy || awaitsRetry {
		return
	}
	all := g.releasesToSave()
	if slices.Equal(all, r.saved) {
		return
	}
	r.isBusy = true
	g.node.Go(func() { g.writeReleases(all) })
}

// writeReleases writes the file in its own goroutine, without mu, and then records the result under mu.
func (g *Group) writeReleases(all []release) {
	r := &g.releases
	err := g.writeWhileRunning(func() error { return r.file.write(all) })
	g.do(func() {
		r.isBusy = false
		r.err = err
		r.retryAt = g.in(g.interval)
		if err == nil {
			r.saved = all
		}
	})
}

// flushReleases lets Leave wait for a running write. It has its own timeout, because waiting for a lost quorum may have
// used up the context of Leave.
func (g *Group) flushReleases() {
	ctx, cancel := g.node.WithTimeout(context.Background(), minStall)
	defer cancel()
	_ = g.await(ctx, func() bool { return !g.releases.isBusy }) // logReleases reports a write that has not finished
	g.do(g.logReleases)
}

// logReleases names the locks that stay held after the stop.
func (g *Group) logReleases() {
	for _, r := range g.releasesToSave() {
		heldFor := locktable.ExpiryIntervals * locktable.Interval(r.Period)
		log := g.node.Logger().With("lock", strings.TrimPrefix(r.Name, leadPrefix), "held_for", heldFor)
		err := g.checkSaved(r)
		if err != nil {
			log.Warn("the quorum has not confirmed a release, which cannot be saved: the lock stays held until it expires in a working quorum",
				"error", err)
		} else {
			log.Warn("the quorum has not confirmed a release, which is saved: start this member again to free the lock before it expires")
		}
	}
}

// checkSaved returns the reason why the next process will not find a release, or nil.
func (g *Group) checkSaved(one release) error {
	switch r := &g.releases; {
	case r.file == nil || g.config.Ephemeral:
		return errors.New("the member has no lasting data directory: give it one, or stop it before the voters")
	case slices.Contains(r.saved, one):
		return nil
	case r.err != nil:
		return r.err
	}
	return errStalled
}
