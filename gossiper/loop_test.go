package gossiper_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang/mock/gomock"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mockgossiper"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/wire"
)

// fakeCoordinator records its calls. Tests change its fields in Do only, and
// read the records with tickTimes and handledSoFar.
type fakeCoordinator struct {
	// next returns the deadline that the nth tick, at now, returns.
	next      func(now membership.Instant, n int) membership.Instant
	events    []membership.Event
	out       []membership.Outbound
	view      *membership.View
	isStopped bool

	mu      sync.Mutex
	ticks   []time.Duration
	handled []membership.Inbound
}

func newFakeCoordinator() *fakeCoordinator {
	return &fakeCoordinator{
		view: &membership.View{Version: 1},
		next: func(membership.Instant, int) membership.Instant { return membership.Never },
	}
}

func (s *fakeCoordinator) Tick(now membership.Instant, _ time.Time) membership.Instant {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ticks = append(s.ticks, time.Duration(now))
	return s.next(now, len(s.ticks))
}
func (s *fakeCoordinator) Handle(_ membership.Instant, in membership.Inbound) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in.Envelope = nil // valid during the call only
	s.handled = append(s.handled, in)
}
func (s *fakeCoordinator) Events() []membership.Event {
	events := s.events
	s.events = nil
	return events
}
func (s *fakeCoordinator) Outbound() []membership.Outbound {
	out := s.out
	s.out = nil
	return out
}
func (s *fakeCoordinator) Forgotten() []netip.AddrPort { return nil }
func (s *fakeCoordinator) View() *membership.View      { return s.view }
func (s *fakeCoordinator) Stopped() bool               { return s.isStopped }

func (s *fakeCoordinator) tickTimes() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.ticks)
}

func (s *fakeCoordinator) handledSoFar() []membership.Inbound {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.handled)
}

// fixture is a gossiper in a synctest bubble, with a memory transport.
type fixture struct {
	*gossiper.Gossiper
	coordinator *fakeCoordinator
	network     *memory.Network
	transport   transport.Transport
}

func newFixture(t *testing.T, change func(*gossiper.Config, *fakeCoordinator)) *fixture {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	s := &fixture{coordinator: newFakeCoordinator(), network: network}
	s.transport = s.open(t, "a")
	cfg := gossiper.Config{
		Transport:    s.transport,
		Coordinator:  s.coordinator,
		Publisher:    gossiper.NewStream(s.coordinator.view),
		TickInterval: tickInterval,
	}
	if change != nil {
		change(&cfg, s.coordinator)
	}
	if s.Gossiper, err = gossiper.New(cfg); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *fixture) open(t *testing.T, id string) transport.Transport {
	t.Helper()
	tr, err := memory.Config{Network: s.network}.Open(transport.LocalNode{NodeID: id, Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}

// runLoop starts a gossiper in a synctest bubble, calls body, and stops the
// gossiper.
func runLoop(t *testing.T, change func(*gossiper.Config, *fakeCoordinator), body func(t *testing.T, s *fixture)) {
	testenv.Virtual(t, func(t *testing.T) {
		s := newFixture(t, change)
		if err := s.Start(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		body(t, s)
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// sleep advances the bubble's time by d and waits until the loop is idle.
func sleep(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

const (
	ms = time.Millisecond
	// tickInterval is the TickInterval of these tests.
	tickInterval = 100 * ms
)

func expectTicks(t *testing.T, s *fixture, want ...time.Duration) {
	t.Helper()
	if got := s.coordinator.tickTimes(); !slices.Equal(got, want) {
		t.Errorf("the coordinator ticked at %v, want %v", got, want)
	}
}

func TestLoopStepsAtOnceAndThenInEveryTickInterval(t *testing.T) {
	runLoop(t, nil, func(t *testing.T, s *fixture) {
		expectTicks(t, s, 0)
		sleep(350 * ms)
		expectTicks(t, s, 0, 100*ms, 200*ms, 300*ms)
	})
}

func TestLoopWakesForEarlierDeadline(t *testing.T) {
	deadlines := []membership.Instant{
		membership.Instant(30 * ms),  // before the ticker
		membership.Instant(35 * ms),  // again
		membership.Instant(300 * ms), // after the ticker
		membership.Never,
	}
	runLoop(t, func(_ *gossiper.Config, s *fakeCoordinator) {
		s.next = func(_ membership.Instant, n int) membership.Instant { return deadlines[min(n, len(deadlines))-1] }
	}, func(t *testing.T, s *fixture) {
		sleep(300 * ms)
		expectTicks(t, s, 0, 30*ms, 35*ms, 135*ms, 235*ms)
	})
}

func TestLoopDoesNotSpinOnPastDeadline(t *testing.T) {
	runLoop(t, func(_ *gossiper.Config, s *fakeCoordinator) {
		s.next = func(now membership.Instant, _ int) membership.Instant { return now - 5 }
	}, func(t *testing.T, s *fixture) {
		sleep(10 * ms)
		if n := len(s.coordinator.tickTimes()); n < 2 || n > 101 {
			t.Errorf("%d steps in 10 ms, want at most one per 100 µs", n)
		}
	})
}

func TestFailedSendCausesEarlyStep(t *testing.T) {
	runLoop(t, func(_ *gossiper.Config, s *fakeCoordinator) {
		s.out = []membership.Outbound{{Target: netip.MustParseAddrPort("192.0.2.1:1")}} // Send fails: there is no envelope
	}, func(t *testing.T, s *fixture) {
		expectTicks(t, s, 0)
		sleep(bounds.MinTickInterval)
		if got := s.coordinator.handledSoFar(); len(got) != 1 || got[0].Notice == membership.NoticeNone {
			t.Errorf("handled %+v, want the notice of the failed send", got)
		}
		sleep(tickInterval)
		expectTicks(t, s, 0, bounds.MinTickInterval, bounds.MinTickInterval+tickInterval)
	})
}

func TestTickerIsResetAfterEachStep(t *testing.T) {
	ctrl := gomock.NewController(t)
	ticker := mockgossiper.NewMockTicker(ctrl)
	var ticks chan time.Time
	ticker.EXPECT().C().DoAndReturn(func() <-chan time.Time { return ticks }).AnyTimes()
	gomock.InOrder(
		ticker.EXPECT().Reset(70*ms),
		ticker.EXPECT().Reset(tickInterval),
		ticker.EXPECT().Stop(),
	)
	runLoop(t, func(cfg *gossiper.Config, s *fakeCoordinator) {
		ticks = make(chan time.Time) // in the bubble, to which it belongs
		cfg.NewTicker = func(d time.Duration) gossiper.Ticker {
			if d != tickInterval {
				t.Errorf("the first interval of the ticker is %v", d)
			}
			return ticker
		}
		s.next = func(now membership.Instant, n int) membership.Instant {
			return now.Add([]time.Duration{70 * ms, time.Hour}[min(n, 2)-1])
		}
	}, func(t *testing.T, s *fixture) {
		ticks <- time.Now()
		synctest.Wait()
		expectTicks(t, s, 0, 0)
	})
}

func TestArrivalWakesLoop(t *testing.T) {
	runLoop(t, nil, func(t *testing.T, s *fixture) {
		peer := s.open(t, "b")
		sleep(10 * ms)
		err := peer.Send(transport.Outbound{
			Target:   s.transport.Info().LocalAddr,
			Envelope: &hearsayv1.Envelope{Sender: wire.Key("b"), Sequence: 7},
		})
		if err != nil {
			t.Fatal(err)
		}
		s.network.Advance(time.Hour) // the network has its own time
		synctest.Wait()
		expectTicks(t, s, 0, 10*ms)
		if got := s.coordinator.handledSoFar(); len(got) != 1 || got[0].Source != peer.Info().LocalAddr {
			t.Errorf("handled %+v, want the envelope of %v", got, peer.Info().LocalAddr)
		}
	})
}

func TestDoWakesLoop(t *testing.T) {
	runLoop(t, nil, func(t *testing.T, s *fixture) {
		sleep(10 * ms)
		changed := &membership.View{Version: 2}
		err := s.Do(t.Context(), func(now membership.Instant) {
			if now != membership.Instant(10*ms) {
				t.Errorf("the function runs at %v", time.Duration(now))
			}
			s.coordinator.view = changed
		})
		if err != nil {
			t.Fatal(err)
		}
		if s.View() != changed {
			t.Error("Do returned before the view was stored")
		}
		expectTicks(t, s, 0, 10*ms)
	})
}

func TestPostedFunctionsRunInOrder(t *testing.T) {
	const count = 500 // more than the mailbox holds
	runLoop(t, nil, func(t *testing.T, s *fixture) {
		next := 0
		for i := range count {
			if err := s.Post(t.Context(), func(membership.Instant) {
				if next == i {
					next++
				}
			}); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Do(t.Context(), func(membership.Instant) {}); err != nil || next != count {
			t.Errorf("%d functions ran in order, error %v", next, err)
		}
	})
}

func TestDoRunsAllFunctionsOfManyCallers(t *testing.T) {
	const calls = 500 // more than the mailbox holds
	runLoop(t, nil, func(t *testing.T, s *fixture) {
		n := 0
		var callers sync.WaitGroup
		for range calls {
			callers.Go(func() {
				if err := s.Do(t.Context(), func(membership.Instant) { n++ }); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		if n != calls {
			t.Errorf("%d functions ran, want %d", n, calls)
		}
	})
}

func TestStartAndStopInAnyOrder(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := newFixture(t, nil)
		if err := s.Stop(); !errors.Is(err, gossiper.ErrNotStarted) {
			t.Errorf("Stop before Start returns %v", err)
		}
		if err := s.Start(); err != nil {
			t.Fatalf("Start after an early Stop returns %v", err)
		}
		if err := s.Start(); !errors.Is(err, gossiper.ErrStarted) {
			t.Errorf("the second Start returns %v", err)
		}
		if err := s.Err(); err != nil {
			t.Errorf("Err is %v while the loop runs", err)
		}
		var stops sync.WaitGroup
		for range 16 {
			stops.Go(func() {
				if err := s.Stop(); err != nil {
					t.Error(err)
				}
				select {
				case <-s.Done():
				default:
					t.Error("Stop returned before the end of the loop")
				}
			})
		}
		stops.Wait()
		if err := s.Start(); !errors.Is(err, gossiper.ErrStopped) {
			t.Errorf("Start after Stop returns %v", err)
		}
		if err := s.Err(); err != nil {
			t.Errorf("Err is %v after Stop", err)
		}
		err := s.Do(t.Context(), func(membership.Instant) { t.Error("a function runs after the end of the loop") })
		if !errors.Is(err, gossiper.ErrStopped) {
			t.Errorf("Do after Stop returns %v", err)
		}
	})
}

func TestLoopEndsWhenTransportIsClosed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := newFixture(t, nil)
		if err := s.Start(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := s.transport.Close(); err != nil {
			t.Fatal(err)
		}
		<-s.Done()
		if err := s.Err(); !errors.Is(err, gossiper.ErrTransportClosed) || !errors.Is(err, transport.ErrClosed) {
			t.Errorf("Err is %v", err)
		}
		if err := s.Start(); !errors.Is(err, gossiper.ErrStopped) {
			t.Errorf("Start after the end returns %v", err)
		}
		if err := s.Stop(); err != nil {
			t.Errorf("Stop after the end returns %v", err)
		}
	})
}

func TestLoopEndsWhenCoordinatorStops(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var published []membership.Event
		ended := make(chan error, 2)
		var s *fixture
		s = newFixture(t, func(cfg *gossiper.Config, _ *fakeCoordinator) {
			cfg.Publisher = publisherFunc(func(events ...membership.Event) { published = append(published, events...) })
			cfg.OnEnd = func() { ended <- s.Err() }
		})
		if err := s.Start(); err != nil {
			t.Fatal(err)
		}
		last := membership.Superseded{Generation: 5}
		err := s.Do(t.Context(), func(membership.Instant) {
			s.coordinator.isStopped = true
			s.coordinator.events = []membership.Event{last}
		})
		if err != nil {
			t.Error(err)
		}
		<-s.Done()
		if err := s.Err(); !errors.Is(err, gossiper.ErrCoordinatorStopped) {
			t.Errorf("Err is %v", err)
		}
		synctest.Wait()
		if n := len(ended); n != 1 || !errors.Is(<-ended, gossiper.ErrCoordinatorStopped) {
			t.Errorf("OnEnd was called %d times, want once after Done", n)
		}
		if len(published) != 1 || published[0] != last {
			t.Errorf("published %v, want the last event %v", published, last)
		}
	})
}

type publisherFunc func(...membership.Event)

func (f publisherFunc) Publish(events ...membership.Event) { f(events...) }

// The loop stops and contexts end while many callers use Do.
func TestDoReturnsErrorOnlyIfItsFunctionNeverRuns(t *testing.T) {
	for range 50 {
		g, _ := newSteady(t)
		if err := g.Start(); err != nil {
			t.Fatal(err)
		}
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				for i := range 50 {
					if i == 25 {
						callers.Go(cancel)
					}
					ran := false
					err := g.Do(ctx, func(membership.Instant) { ran = true })
					if ran != (err == nil) {
						t.Errorf("ran: %v, error: %v", ran, err)
					}
				}
			})
		}
		callers.Go(func() { _ = g.Stop() })
		callers.Wait()
	}
}
