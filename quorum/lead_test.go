package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func doNothing(context.Context, uint64) error { return nil }

func TestLeaderStaysWhenMembersJoin(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		before := w.holders[job]
		for _, id := range []string{"a", "b", "z"} {
			w.Add(id)
			w.run(3 * time.Second)
		}
		if w.wantVoters(5); w.holders[job] != before {
			w.t.Errorf("the leader was %+v, and is %+v", before, w.holders[job])
		}
	})
}

func TestLeadersTakeTurns(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		const rounds = 5
		errDone := errors.New("done")
		var order []*process
		last, isBusy := uint64(0), false
		for _, p := range slices.Repeat(w.running(), 2) {
			p.node.Go(func() {
				for range rounds {
					err := p.Lead(context.Background(), "turns", func(ctx context.Context, token uint64) error {
						if isBusy || token <= last {
							w.t.Errorf("token %d follows %d, whose function runs: %v", token, last, isBusy)
						}
						last, isBusy = token, true
						p.sleep(ctx, 50*time.Millisecond)
						isBusy, order = false, append(order, p)
						return errDone
					})
					if err != errDone {
						w.t.Errorf("got %v", err)
					}
				}
			})
		}
		w.until("all turns", func() bool { return len(order) == 6*rounds }, 3*time.Second)
		if len(slices.Compact(order)) != 6*rounds {
			w.t.Error("a member has jumped the queue")
		}
	})
}

func TestContextEndsWithTheLeaseAndLeadWaitsAgain(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.running()[0]
		var tenures []context.Context
		p.node.Go(func() {
			_ = p.Lead(context.Background(), "solo", func(ctx context.Context, _ uint64) error {
				tenures = append(tenures, ctx)
				return p.node.WaitSignal(context.Background(), ctx.Done())
			})
		})
		w.run(time.Second)
		p.node.CutOff(10 * time.Second)
		if w.run(4 * time.Second); !nodecore.Receives(tenures[0].Done()) || context.Cause(tenures[0]) != ErrLeaseLost {
			w.t.Errorf("the cause is %v", context.Cause(tenures[0]))
		}
		w.until("the next term", func() bool { return len(tenures) == 2 }, 30*time.Second)
		p.node.Pause(time.Minute)
		if w.run(4 * time.Second); tenures[1].Err() == nil {
			w.t.Error("the context has waited for its timer")
		}
	})
}

func TestDrainWaitsForTheFunctionAndCanBeUndone(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		first, second := w.running()[0], w.running()[1]
		var result error
		hasFollowed := false
		first.node.Go(func() {
			result = first.Lead(context.Background(), "slow", func(ctx context.Context, _ uint64) error {
				_ = first.node.WaitSignal(ctx, nil)
				if first.sleep(context.Background(), 20*time.Second); hasFollowed {
					w.t.Error("the next leader has not waited")
				}
				return context.Cause(ctx)
			})
		})
		w.run(time.Second)
		second.node.Go(func() { hasFollowed = second.Lead(context.Background(), "slow", doNothing) == nil })
		w.must(w.on(first.node, first.node.Drain))
		if w.run(100 * time.Millisecond); result != ErrDraining || !hasFollowed {
			w.t.Errorf("Lead has returned %v; another has followed: %v", result, hasFollowed)
		}
		lead := func(ctx context.Context) error { return first.Lead(ctx, "slow", doNothing) }
		w.wantError(w.on(first.node, lead), "draining")
		w.must(first.node.SetHealth(hearsay.HealthHealthy))
		w.run(time.Second)
		w.must(w.on(first.node, lead))
	})
}

func TestLeadRefusesBadArguments(t *testing.T) {
	w := readyWorld(t, setup{nodes: 1})
	p := w.running()[0]
	for _, name := range []string{"", "\xff", strings.Repeat("x", 129)} {
		w.wantError(p.Lead(t.Context(), name, doNothing), "use 1 to 128 bytes")
	}
	w.wantError(p.Lead(t.Context(), "a", nil), "is nil")
	p.node.Restart()
	if err := p.Lead(t.Context(), "a", doNothing); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("after the end of its process, got %v", err)
	}
}

func TestManyShortLocksCostLittleAndStarveNobody(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 3, link: sim.Link{Latency: 20 * time.Millisecond, Spread: time.Millisecond}}, func(w *world) {
		busy, turns := w.processes[w.others(w.leader().node)[0]], map[*process]int{}
		queuedAt, turnsAhead := w.Now()+100*time.Millisecond, map[*process]int{} // after two round trips
		repeat := func(p *process, name string, count int) {
			work := func(ctx context.Context, _ uint64) error {
				p.sleep(ctx, w.upTo(300*time.Millisecond))
				return nil
			}
			p.node.Go(func() {
				for p.Lead(context.Background(), name, work) == nil {
					if turns[busy] > 0 || p == busy { // before that, its request may still be on its way
						turns[p] += count
					} else if w.Now() > queuedAt {
						if turnsAhead[p]++; turnsAhead[p] > 2 { // one that had begun, and one for which it had asked
							w.t.Errorf("%s overtakes the first request of the member", p.node.ID())
						}
					}
				}
			})
		}
		for i := range 50 {
			repeat(busy, fmt.Sprint("own", i), 0)
		}
		for _, p := range w.running() {
			repeat(p, "shared", 1)
		}
		for range 10 {
			_, before := busy.node.Sent()
			w.run(time.Second)
			if _, after := busy.node.Sent(); after-before > 100_000 {
				w.t.Fatalf("the member sends %d bytes in a second", after-before)
			}
		}
		if most := slices.Max(slices.Collect(maps.Values(turns))); turns[busy] < max(most-1, 5) {
			w.t.Errorf("the member has had %d turns, and another %d", turns[busy], most)
		}
	})
}

func TestCallsOfOneProcessTakeTurnsInOrder(t *testing.T) {
	for _, ttl := range []time.Duration{0, time.Minute} {
		scenario(t, setup{nodes: 3}, func(w *world) {
			p, order := w.running()[0], ""
			lead := func(ctx context.Context, caller string) error {
				return p.LeadWith(ctx, "ledger", LeadOptions{TTL: ttl}, func(ctx context.Context, _ uint64) error {
					order += caller
					p.sleep(ctx, 200*time.Millisecond)
					return nil
				})
			}
			p.node.Go(func() {
				for len(order) < 5 {
					w.must(lead(context.Background(), "w"))
				}
			})
			w.until("the first batch", func() bool { return order != "" }, 10*time.Second)
			p.node.Go(func() { _ = lead(p.node.Context(50*time.Millisecond), "impatient") })
			for _, caller := range []string{"a", "b"} {
				w.run(time.Millisecond)
				p.node.Go(func() { w.must(lead(context.Background(), caller)) })
			}
			w.run(10 * time.Second)
			if _, hasQueue := p.waits.turns[leadPrefix+"ledger"]; order != "wabww" || hasQueue {
				w.t.Errorf("with the TTL %v, the order is %q; the name still has a queue: %t", ttl, order, hasQueue)
			}
		})
	}
}
