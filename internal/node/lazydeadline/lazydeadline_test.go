package lazydeadline

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestLazyDeadlineEndsLikeTheStandardOne(t *testing.T) {
	const kinds = 5
	testenv.Virtual(t, func(t *testing.T) {
		for history := range kinds * kinds * kinds * kinds {
			parent, stop := context.WithCancelCause(t.Context())
			got := New(parent, time.Now().Add(time.Second))
			want, cancel := context.WithDeadline(parent, got.deadline)
			for steps := history; steps > 0; steps /= kinds {
				[kinds]func(){
					func() { got.Done() },
					func() { _ = got.Err() },
					func() { time.Sleep(time.Second); synctest.Wait() },
					func() { stop(errors.New("stopped")) },
					func() { cancel(); got.Cancel() },
				}[steps%kinds]()
			}
			child, release := context.WithCancel(got)
			// After both the deadline and the parent's end, an unobserved context cannot know which was first.
			isAmbiguous := parent.Err() != nil && time.Until(got.deadline) <= 0
			if (child.Err() == nil) != (want.Err() == nil) || !isAmbiguous && (got.Err() != want.Err() || context.Cause(child) != context.Cause(want)) {
				t.Errorf("history %d ends with %v, want %v", history, context.Cause(child), context.Cause(want))
			}
			release()
			cancel()
			stop(nil)
		}
	})
}
