package quorum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// releases keeps the unconfirmed releases of long leases for the next process, which delivers them.
//
// To the leader, such a release is a delayed request of a session that never holds again. So a file that is old, restored or
// cloned frees no lock that is in use. A session whose work may still run is never saved, and expires after a crash.
type releases struct {
	// file is nil without a directory.
	file *releaseFile
	// saved is the content of the file.
	saved  []release
	isBusy bool
	// err is the failure of the last write, and retryAt the time of the next attempt.
	err     error
	retryAt time.Duration
}

// resumeReleases takes over those of the last process.
func (g *Group) resumeReleases() {
	if g.dir() == "" {
		return
	}
	file := newReleaseFile(g.dir(), g.runtime.SimulatedDisk)
	saved, err := file.read()
	if err != nil {
		g.node.Logger().Warn("cannot read the saved releases, so their locks pass on when their leases end: delete the file", "file", file.path, "error", err)
	}
	g.releases = releases{file: file, saved: saved}
	for _, r := range saved {
		g.holdings.longSessions = append(g.holdings.longSessions, &longSession{
			group: r.Group, key: r.Session, name: r.Name, period: locktable.Period(r.Period),
			stage: stageReleasing, version: r.WishesVersion, changedAt: longAgo, token: r.Token,
		})
	}
}

// releasesToSave omits the recent ones unless the member is stopping, so a working quorum costs no writes.
func (g *Group) releasesToSave() (all []release) {
	for _, s := range g.holdings.longSessions {
		isUnconfirmed := s.stage == stageReleasing && s.token != 0
		isDue := g.departure.hasResigned || g.ago(s.changedAt) > g.period
		if isUnconfirmed && isDue {
			all = append(all, release{Group: s.group, Session: s.key, WishesVersion: s.version, Name: s.name, Token: s.token, Period: microseconds(s.period)})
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

// writeReleases runs without mu.
func (g *Group) writeReleases(all []release) {
	if g.err() != nil {
		return
	}
	r := &g.releases
	err := r.file.write(all)
	g.do(func() {
		r.isBusy = false
		r.err = err
		r.retryAt = g.in(g.period)
		if err == nil {
			r.saved = all
		}
	})
}

// flushReleases has its own time limit, because the wait for a lost quorum may have used up that of Leave.
func (g *Group) flushReleases() {
	ctx, cancel := g.node.WithTimeout(context.Background(), minStall)
	defer cancel()
	_ = g.await(ctx, func() bool { return !g.releases.isBusy }) // the log reports a stalled write
	g.do(g.logReleases)
}

// logReleases names the locks that stay held after the stop.
func (g *Group) logReleases() {
	for _, r := range g.releasesToSave() {
		log := g.node.Logger().With("lock", strings.TrimPrefix(r.Name, leadPrefix), "held_for", locktable.ExpiryPeriods*locktable.Period(r.Period))
		err := g.checkSaved(r)
		if err != nil {
			log.Warn("the quorum has not confirmed a release, which cannot be saved: the lock stays held until it expires in a working quorum", "error", err)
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
