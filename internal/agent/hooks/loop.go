package hooks

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
)

// After a failure, the program runs again after a pause, which doubles with each further failure.
const (
	firstPause = time.Second
	maxPause   = time.Minute
)

// loop runs the program of one hook.
type loop struct {
	Hook
	set *Set
	// end lets no further run begin. ended is closed after the last one.
	end   context.CancelFunc
	ended chan struct{}
	// problem is the error of the last run. The mutex of the set guards it.
	problem error

	feed *changes.Feed
	// unsent has the changes since the last run that has succeeded.
	unsent       changes.Net
	hasSucceeded bool
	// freshness is that of the last run that has succeeded.
	freshness hearsay.Freshness
	// pause is the time until the next attempt, or 0 if the last run has succeeded.
	pause time.Duration
}

func (l *loop) hasEnded() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// follow runs the program with the first roster, and after each change, until ctx or the node ends.
func (l *loop) follow(ctx context.Context) {
	var err error
	if l.feed, err = changes.Follow(ctx, l.set.node, l.filter); err != nil {
		return
	}
	l.unsent.Filter = l.filter
	for ctx.Err() == nil && l.set.node.Err() == nil {
		l.run()
		l.awaitReason(ctx)
	}
}

// run runs the program with the latest state.
func (l *loop) run() {
	latest, present := l.feed.TakeAll()
	l.keep(latest)
	all := l.unsent.Take()
	in := input{
		IsStart: !l.hasSucceeded, Changes: []changes.Change{}, Members: present.Members,
		Freshness: present.Freshness, hasNewFreshness: l.wantsFreshness(present.Freshness),
	}
	for _, c := range all {
		if l.wants(c) {
			in.Changes = append(in.Changes, c)
		}
	}
	if len(in.Changes) == 0 && !in.hasNewFreshness && l.hasSucceeded && l.pause == 0 {
		return // the change was undone at once
	}
	job := l.job(in)
	result, err := l.set.run(l.set.running, l.program, job)
	if l.set.running.Err() != nil {
		return // the agent has ended the program
	}
	log := l.set.node.Logger().With("program", l.program.String(), "event", job.Variables["EVENT"])
	if err == nil {
		l.hasSucceeded, l.freshness, l.pause = true, in.Freshness, 0
		log.Debug("event handler has run", "output", string(result.Output[:min(len(result.Output), maxLoggedBytes)]))
	} else {
		l.retry(all)
		log.Warn("event handler failed", "error", err, "retry_in", l.pause)
	}
	l.set.noteRun(l, err)
}

// wantsFreshness reports whether a freshness starts the program. It never starts one that selects its changes.
func (l *loop) wantsFreshness(freshness hearsay.Freshness) bool {
	return len(l.settings.Changes) == 0 && l.hasSucceeded && freshness != l.freshness
}

// maxLoggedBytes is how much of a program's output is in the log.
const maxLoggedBytes = 1024

// retry plans the next attempt, which gets the changes of the failed one again.
func (l *loop) retry(failed []changes.Change) {
	l.keep(failed)
	l.pause = min(max(2*l.pause, firstPause), maxPause)
}

func (l *loop) keep(all []changes.Change) {
	for _, c := range all {
		l.unsent.Add(c)
	}
}

// awaitReason waits for a change that the hook wants, or for the end of the pause, of ctx or of the node.
func (l *loop) awaitReason(ctx context.Context) {
	if l.pause > 0 {
		var cancel context.CancelFunc
		ctx, cancel = l.set.node.WithTimeout(ctx, l.pause)
		defer cancel()
	}
	for ctx.Err() == nil && l.set.node.WaitSignal(ctx, l.feed.Ready()) == nil {
		latest := l.feed.Take()
		isWanted := slices.ContainsFunc(latest, l.wants) || l.wantsFreshness(l.feed.Freshness())
		if isWanted || l.pause > 0 {
			l.keep(latest)
		}
		if isWanted {
			return
		}
	}
}
