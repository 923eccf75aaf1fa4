package main

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// cronStart is what one start of "hearsay lock job -every 1h" asks of its agent.
type cronStart struct {
	holder
	admin.LockRun
}

func startFromCron(t *testing.T, client *admin.Client, ttl time.Duration) *cronStart {
	t.Helper()
	run, err := client.BeginRun(t.Context(), "job", time.Hour, admin.LockOptions{Timeout: 2 * time.Minute, TTL: ttl})
	s := &cronStart{holder{client: client, token: run.Token}, run}
	if err == nil && run.IsDue {
		err = s.renew(t)
	}
	if err != nil {
		t.Error(err)
	}
	return s
}

func (s *cronStart) release(t *testing.T) {
	t.Helper()
	if err := s.client.ReleaseLock(t.Context(), "job", s.token); err != nil {
		t.Fatal(err)
	}
}

// The clock of a bubble begins at midnight.
func TestRunIsDueOnceInEachPeriod(t *testing.T) {
	testenv.Slow(t)
	for name, ttl := range map[string]time.Duration{"default lease": 0, "long lease": 10 * time.Second} {
		runInBubble(t, name, func(t *testing.T, h host) {
			a := h.startAgent(t, "a", "-set=probe_interval=1s", "-expect=1", "-set=agent.quorum.ephemeral=true")
			asClient := []string{"-set=probe_interval=1s", "-set=agent.quorum.client=true", "-join", a.bound}
			b, c := h.startAgent(t, "b", asClient...), h.startAgent(t, "c", asClient...)
			atA, atB, atC := h.clientOf(t, a.address), h.clientOf(t, b.address), h.clientOf(t, c.address)
			next := make(chan *cronStart, 1)
			startLater := func(client *admin.Client) { go func() { next <- startFromCron(t, client, ttl) }() }

			failing := startFromCron(t, atA, ttl)
			startLater(atB)
			failing.keep(t, 3*time.Second)
			failing.release(t)
			dying := <-next
			startLater(atC)
			b.kill(t)
			succeeding := <-next
			if !failing.IsDue || !dying.IsDue || !succeeding.IsDue {
				t.Fatalf("without a success, the starts get %+v, %+v and %+v", failing.LockRun, dying.LockRun, succeeding.LockRun)
			}

			startLater(atA)
			if err := atC.RecordRun(t.Context(), "job", succeeding.token); err != nil {
				t.Fatal(err)
			}
			succeeding.release(t)
			requireRefusal(t, atC.RecordRun(t.Context(), "job", succeeding.token), admin.CodeLockLost, "released")
			if waiting := <-next; waiting.IsDue || waiting.LastRun.IsZero() {
				t.Errorf("after a success, a waiting start gets %+v", waiting.LockRun)
			}
			time.Sleep(time.Minute)
			if late := startFromCron(t, atC, ttl); late.IsDue {
				t.Error("a late start of the same period is due")
			}
			plain := acquireWith(t, atA, ttl)
			requireRefusal(t, atA.RecordRun(t.Context(), "job", plain.token), admin.CodeBadRequest, "begin-run")
		})
	}
}

func TestWaitForTheLockKeepsAStartInItsPeriod(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-set=probe_interval=1s", "-expect=1", "-set=agent.quorum.ephemeral=true")
		client := h.clientOf(t, a.address)
		begin := func() admin.LockRun {
			run, err := client.BeginRun(t.Context(), "job", time.Minute, admin.LockOptions{})
			if err != nil {
				t.Error(err)
			}
			return run
		}
		slow := cronStart{holder: holder{client: client, token: begin().Token}}
		if err := slow.renew(t); err != nil {
			t.Fatal(err)
		}
		waiting := make(chan admin.LockRun, 1)
		go func() { waiting <- begin() }()
		slow.keep(t, 40*time.Second)
		if err := client.RecordRun(t.Context(), "job", slow.token); err != nil {
			t.Fatal(err)
		}
		slow.release(t)
		if run := <-waiting; run.IsDue {
			t.Fatal("the start that has waited for the run is due")
		}
		if run := begin(); !run.IsDue {
			t.Errorf("a start of the next minute gets %+v", run)
		}
	})
}

func TestPeriodOfALockIsChecked(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for _, period := range []string{"0s", "-1h", "10ms"} {
			h.requireFailure(t, exitUsage, "give a period of at least 1s", "lock", "job", "-every", period, "--", "true")
		}
	})
}
