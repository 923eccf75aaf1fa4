package program

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// takePlace waits until the limit allows another run. onQueued is that of Job.
func (r *Runner) takePlace(ctx context.Context, onQueued func()) (release func(), _ error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	noteQueued := func() {}
	if onQueued != nil {
		noteQueued = sync.OnceFunc(onQueued)
	}
	if err := r.takeToken(ctx, noteQueued); err != nil {
		return nil, err
	}
	unlock, err := r.takeLock(ctx, noteQueued)
	if err != nil {
		<-r.places
		return nil, err
	}
	return func() {
		unlock()
		<-r.places
	}, nil
}

// takeToken waits for the runs of this runner.
func (r *Runner) takeToken(ctx context.Context, noteQueued func()) error {
	select {
	case r.places <- struct{}{}:
		return nil
	default:
		noteQueued()
	}
	select {
	case r.places <- struct{}{}:
		return nil
	case <-r.open.Done():
		return ErrStopping
	case <-ctx.Done():
	}
	err := fmt.Errorf("%w, while others ran up to the limit of %d", context.Cause(ctx), cap(r.places))
	for _, run := range r.present() {
		if obstacle := run.asObstacle(); obstacle != nil && run.isStuck() {
			return fmt.Errorf("%w; %v", err, obstacle)
		}
	}
	return err
}

// takeLock waits for the runs of other runners with the same Config.Locks.
func (r *Runner) takeLock(ctx context.Context, noteQueued func()) (unlock func(), _ error) {
	if r.cfg.Locks == "" {
		return func() {}, nil
	}
	_ = safefile.MakeFolder(r.cfg.Locks, 0o700) // a broken disk must not stop the program that would repair it
	for {
		for i := range cap(r.places) {
			if unlock, ok := safefile.TryLock(filepath.Join(r.cfg.Locks, strconv.Itoa(i)+".lock")); ok {
				return unlock, nil
			}
		}
		noteQueued()
		select {
		case <-time.After(maxPoll):
		case <-r.open.Done():
			return nil, ErrStopping
		case <-ctx.Done():
			return nil, fmt.Errorf("%w, while runs from before the agent's restart filled the limit of %d", context.Cause(ctx), cap(r.places))
		}
	}
}
