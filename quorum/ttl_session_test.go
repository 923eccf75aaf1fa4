package quorum

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const (
	longTTL    = 30 * time.Second
	longExpiry = longTTL * 5 / 4
)

// contender is a call of LeadWith, whose function runs until its context ends.
type contender struct {
	// term is the first one.
	tenure *tenure
	stop   context.CancelFunc
}

func (c *contender) holds() bool { return c.tenure != nil && c.tenure.Err() == nil }

func (w *world) contend(n *sim.Node, name string, ttl time.Duration) *contender {
	ctx, cancel := context.WithCancel(context.Background())
	c, p := &contender{stop: cancel}, w.processes[n]
	n.Go(func() {
		_ = p.LeadWith(ctx, name, LeadOptions{TTL: ttl}, func(ctx context.Context, _ uint64) error {
			defer cancel()
			c.tenure = ctx.(*tenure)
			return n.WaitSignal(context.Background(), ctx.Done())
		})
	})
	return c
}

func (w *world) hold(n *sim.Node, name string, ttl time.Duration) *contender {
	w.t.Helper()
	c := w.contend(n, name, ttl)
	w.until("the lock "+name, c.holds, time.Second)
	return c
}

// takeOver waits until a node has the lock "backup", and fails if the last holder still has it then.
func (w *world) takeOver(n *sim.Node, last *contender) {
	w.t.Helper()
	w.until("the takeover", w.contend(n, "backup", 0).holds, longExpiry+repairLimit)
	if last.holds() {
		w.t.Fatalf("the last holder has %v left", last.tenure.Remaining())
	}
}

func (w *world) try(n *sim.Node, name string, ttl time.Duration) error {
	return w.on(n, func(ctx context.Context) error {
		return w.processes[n].LeadWith(ctx, name, LeadOptions{TTL: ttl, Try: true}, doNothing)
	})
}

// threeVotersAndAClient has the client last.
func threeVotersAndAClient() setup {
	return setup{nodes: 4, config: func(n *sim.Node) Config {
		if n.Index() == 3 {
			return Config{}
		}
		return Config{Expect: 3}
	}}
}

func TestLongLeaseSurvivesAnOutage(t *testing.T) {
	testenv.Slow(t)
	const outage, margin = 20 * time.Second, longTTL / 10 // "hearsay lock" sends SIGTERM within the margin
	holders := map[string]func(*world) *sim.Node{
		"leader":   func(w *world) *sim.Node { return w.leader().node },
		"follower": func(w *world) *sim.Node { return w.others(w.leader().node)[0] },
		"client":   func(w *world) *sim.Node { return w.Nodes()[3] },
	}
	outages := map[string]func(w *world, holder *sim.Node){
		"cut off":      func(_ *world, holder *sim.Node) { holder.CutOff(outage) },
		"paused":       func(_ *world, holder *sim.Node) { holder.Pause(outage) },
		"all cut off":  func(w *world, _ *sim.Node) { each(w.Nodes(), func(n *sim.Node) { n.CutOff(outage) }) },
		"others crash": func(w *world, holder *sim.Node) { each(w.others(holder), func(n *sim.Node) { n.CrashFor(outage) }) },
	}
	for role, pick := range holders {
		for kind, begin := range outages {
			t.Run(role+"/"+kind, func(t *testing.T) {
				scenario(t, threeVotersAndAClient(), func(w *world) {
					n := pick(w)
					first, second := w.hold(n, "backup", longTTL), w.contend(w.others(n)[0], "backup", 0)
					w.run(w.upTo(2 * time.Second))
					begin(w, n)
					least := longTTL
					for end := w.Now() + 2*outage; w.Now() < end; w.run(100 * time.Millisecond) {
						least = min(least, first.tenure.Remaining())
					}
					if least <= margin || !first.holds() || second.tenure != nil {
						w.t.Errorf("the lease fell to %v\n%s", least, w.describe())
					}
				})
			})
		}
	}
}

func TestLongLeaseDelaysOnlyItsOwnLock(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n := w.holders[job].process.node
		other := w.others(n)[0]
		long, awaited := w.hold(n, "backup", longTTL), w.hold(other, "awaited", time.Hour)
		w.contend(n, "awaited", time.Hour)
		w.run(time.Second)
		n.CutOff(time.Hour)
		awaited.stop() // the lock goes to the waiter that is gone
		next := w.contend(other, "awaited", 0)
		w.run(5 * time.Second)
		w.until("the other locks", func() bool { return w.isAllHeld() && next.holds() }, repairLimit)
		if !long.holds() {
			w.t.Error("the long lease has ended")
		}
		w.takeOver(other, long)
	})
}

func TestLongLeaseIsReleasedAtOnceAndLeavesNoSession(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		for _, n := range w.Nodes() {
			w.hold(n, "backup", time.Hour).stop()
		}
		w.run(7 * time.Second)
		if s := w.status(w.Nodes()[0]); s.Sessions != 3 {
			w.t.Errorf("%d sessions", s.Sessions)
		}
		w.hold(w.Nodes()[0], "backup", time.Hour)
		w.stop(w.Nodes()[0])
		w.hold(w.Nodes()[1], "backup", time.Hour)
	})
}

func TestRecoveryWaitsForALongLease(t *testing.T) {
	scenario(t, threeVotersAndAClient(), func(w *world) {
		survivor, client := w.Nodes()[0], w.Nodes()[3]
		long := w.hold(client, "backup", 2*longTTL)
		w.run(2 * time.Second)
		client.CutOff(time.Hour)
		each(w.others(survivor, client), (*sim.Node).Crash)
		survivor.Restart()
		w.run(10 * time.Second)
		w.must(w.on(survivor, w.processes[survivor].Recover))
		next := w.contend(survivor, "backup", 0)
		w.until("another lock", w.contend(survivor, "other", 0).holds, repairLimit)
		findings := w.status(survivor).Findings
		if len(findings) == 0 || findings[len(findings)-1].Kind != findingForming {
			w.t.Errorf("the findings are %v", findings)
		}
		w.until("the takeover", next.holds, 2*longExpiry)
		if long.holds() {
			w.t.Errorf("the last holder has %v left", long.tenure.Remaining())
		}
	})
}

func TestTryTellsAHolderFromALostQuorum(t *testing.T) {
	testenv.Slow(t)
	for _, ttl := range []time.Duration{0, longTTL} {
		s := setup{nodes: 3, link: sim.Link{Latency: 40 * time.Millisecond}} // a grant takes longer than the first wait
		scenario(t, s, func(w *world) {
			for _, n := range w.Nodes() {
				began := w.Now()
				err := w.try(n, "job", ttl)
				if !errors.Is(err, ErrHeld) || w.Now()-began > time.Second {
					w.t.Errorf("got %v after %v", err, w.Now()-began)
				}
				w.must(w.try(n, n.ID(), ttl))
				w.must(w.try(n, n.ID(), ttl)) // its own release is on its way
			}
			restarted := w.Nodes()[0]
			w.hold(restarted, "backup", time.Hour)
			restarted.Restart()
			w.run(repairLimit)
			w.wantError(w.try(restarted, "backup", ttl), "held by "+restarted.ID())
			w.leader().node.Crash()
			n := w.running()[0].node
			w.must(w.try(n, "during an election", ttl))
			n.CutOff(time.Hour)
			err := w.try(n, "free", ttl)
			if !errors.Is(err, context.DeadlineExceeded) {
				w.t.Errorf("without a quorum, got %v", err)
			}
		})
	}
}

func TestLockWithALongLeaseIsCounted(t *testing.T) {
	w := readyWorld(t, threeVotersAndAClient())
	client := w.Nodes()[3]
	w.hold(client, "backup", longTTL)
	p := w.processes[client]
	if got, want := p.heldLocks(), p.holdings.count+1; got != want {
		t.Errorf("%d locks are counted, want %d", got, want)
	}
}

// The checker takes a lost session for a holder whose work may go on until its lease ends.
func TestEndOfALeaseUndoesNoRelease(t *testing.T) {
	for stage, want := range map[longStage]longStage{
		stageWaiting: stageLost, stageHolding: stageLost, stageReleasing: stageReleasing, stageReleased: stageReleased,
	} {
		s := longSession{stage: stage}
		if s.lose(); s.stage != want {
			t.Errorf("stage %d has become %d, want %d", stage, s.stage, want)
		}
	}
}
