package hooks

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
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

	source   source
	journal  *program.Journal
	standing standing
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

// follow runs the program with the first state, and after each change, until ctx or the node ends.
func (l *loop) follow(ctx context.Context) {
	if l.set.delay != nil {
		l.set.delay(ctx)
	}
	var err error
	if l.source, err = l.subject.follow(ctx, l.set); err != nil {
		return
	}
	node := l.set.node
	l.journal = program.NewJournal(node.Logger().With("program", l.program.String()), l.set.kind.name, l.set.kind.finding, node.Now)
	for ctx.Err() == nil && node.Err() == nil {
		l.run()
		l.awaitReason(ctx)
	}
}

// run runs the program with the latest state.
func (l *loop) run() {
	job, err := l.source.next(l.standing)
	if job == nil {
		return
	}
	logEnd := l.journal.Begin("event", job.Variables["EVENT"])
	var result program.Result
	job.Series = l.series
	if err == nil {
		result, err = l.set.run(l.set.running, l.program, *job)
	}
	switch {
	case l.set.running.Err() != nil: // the agent has ended the program
		logEnd(result, err)
		return
	case err == nil:
		l.standing, l.pause = upToDate, 0
		logEnd(result, nil)
	default:
		l.planRetry()
		logEnd(result, err, "retry_in", l.pause)
	}
	l.source.finish(err == nil)
	l.set.noteRun(l, err)
}

func (l *loop) planRetry() {
	l.pause = min(max(2*l.pause, firstPause), maxPause)
	if l.standing == upToDate {
		l.standing = retrying
	}
}

// awaitReason waits for a change that the hook wants, or for the end of the pause, of ctx or of the node.
func (l *loop) awaitReason(ctx context.Context) {
	if l.pause > 0 {
		var cancel context.CancelFunc
		ctx, cancel = l.set.node.WithTimeout(ctx, l.pause)
		defer cancel()
	}
	for ctx.Err() == nil && l.set.node.WaitSignal(ctx, l.source.ready()) == nil {
		if l.source.collect(l.standing) {
			return
		}
	}
}
