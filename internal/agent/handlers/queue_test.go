package handlers

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// slowTarget keeps a call in the queue for a time, and then works for four seconds.
type slowTarget struct {
	target
	wait time.Duration
}

func pass(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

func (s slowTarget) start(ctx context.Context, _ *call, _ func()) error { return pass(ctx, s.wait) }

func (slowTarget) answer(ctx context.Context, _ *call) (program.Result, error) {
	return program.Result{}, pass(ctx, 4*time.Second)
}

func TestQueueLeavesTimeForTheRun(t *testing.T) {
	for _, test := range []struct {
		stopOn         string
		wait, deadline time.Duration
		want           string
	}{
		{settings.StopOnCancel, 4 * time.Second, time.Hour, "<nil>"},
		{settings.StopOnCancel, 6 * time.Second, time.Hour, "has waited for 5s"},
		{settings.StopOnCancel, 4 * time.Second, 6 * time.Second, "has waited for 2.5s"},
		{settings.StopOnTimeout, 4 * time.Second, 6 * time.Second, "<nil>"},
	} {
		testenv.Virtual(t, func(t *testing.T) {
			var log strings.Builder
			h := handler{target: slowTarget{wait: test.wait}, timeout: 5 * time.Second, stopOn: test.stopOn}
			h.journal = program.NewJournal(slog.New(slog.NewTextHandler(&log, nil)), "handler", "", time.Now)
			ctx, cancel := context.WithTimeout(t.Context(), test.deadline)
			defer cancel()
			c := &call{awaited: ctx}
			h.work(ctx, c)
			requirePart(t, c.err, test.want)
			if strings.Contains(log.String(), "handler running") != (c.err == nil) {
				t.Errorf("%+v: %s", test, &log)
			}
		})
	}
}
