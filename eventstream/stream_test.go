package eventstream_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hearsay-gossip/hearsay/eventstream"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// stateful returns a stream of strings. "s…" is a change of the state, "f(s…)"
// a full event, and "lagged n" a gap. Other strings have no state.
func stateful() *eventstream.Stream[string] {
	return eventstream.New(eventstream.Config[string]{
		Retain: func(e string) bool { return e[0] == 's' },
		Full:   func(e string) string { return "f(" + e + ")" },
		Lagged: func(missed uint64) string { return fmt.Sprint("lagged ", missed) },
	})
}

func publish(s *eventstream.Stream[string], events ...string) {
	for _, e := range events {
		s.Publish(e)
	}
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestSubscribersReceiveEventsInOrderOfPublishing(t *testing.T) {
	// In a synctest bubble, Wait returns when all subscriptions have begun.
	testenv.Virtual(t, func(t *testing.T) {
		s := eventstream.New(eventstream.Config[string]{})
		var got [3][]string
		var loops sync.WaitGroup
		for i := range got {
			loops.Go(func() {
				for e := range s.Subscribe(t.Context(), 8) {
					got[i] = append(got[i], e)
				}
			})
		}
		synctest.Wait()
		publish(s, "a", "b", "c")
		s.Close()
		loops.Wait()
		for i := range got {
			expect(t, got[i], "a", "b", "c")
		}
	})
}

// subscribeBlocked subscribes and blocks in the loop after the first event.
// release unblocks the loop, closes the stream, and returns all received
// events.
func subscribeBlocked(t *testing.T, s *eventstream.Stream[string], buffer int) (release func() []string) {
	t.Helper()
	open, done := make(chan struct{}), make(chan struct{})
	var got []string
	go func() {
		defer close(done)
		for e := range s.Subscribe(t.Context(), buffer) {
			if got = append(got, e); len(got) == 1 {
				<-open
			}
		}
	}()
	synctest.Wait()
	return func() []string {
		close(open)
		synctest.Wait()
		s.Close()
		<-done
		return got
	}
}

func TestSlowSubscriberLosesOldestEvents(t *testing.T) {
	tests := []struct {
		name    string
		before  []string
		buffer  int
		publish []string
		want    []string
	}{
		{"no loss while the buffer suffices", []string{"s0"}, 3, []string{"a", "s1", "s2"},
			[]string{"f(s0)", "a", "s1", "s2"}},
		{"the first change after a gap is full", []string{"s0"}, 2, []string{"s1", "a", "s2", "s3"},
			[]string{"f(s0)", "lagged 2", "f(s2)", "s3"}},
		{"the remaining events come first", []string{"s0"}, 3, []string{"s1", "a", "b", "s2"},
			[]string{"f(s0)", "lagged 1", "a", "b", "f(s2)"}},
		{"without a remaining change the state follows", []string{"s0"}, 2, []string{"s1", "a", "b"},
			[]string{"f(s0)", "lagged 1", "a", "b", "f(s1)"}},
		{"a buffer of 1", []string{"s0"}, 1, []string{"s1", "s2", "s3", "a"},
			[]string{"f(s0)", "lagged 3", "a", "f(s3)"}},
		{"the last of several retained events", []string{"s0", "a", "s1", "b"}, 4, []string{"c"},
			[]string{"f(s1)", "c"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				s := stateful()
				publish(s, test.before...)
				release := subscribeBlocked(t, s, test.buffer)
				publish(s, test.publish...)
				missed := s.Stats().Missed
				expect(t, release(), test.want...)
				if kept := len(test.publish) - int(missed); kept != min(len(test.publish), test.buffer) {
					t.Errorf("Stats().Missed is %d of %d, with a buffer of %d", missed, len(test.publish), test.buffer)
				}
			})
		})
	}
}

func TestEachGapIsReportedInItsPlace(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := stateful()
		s.Publish("s0")
		var got []string
		go func() {
			for e := range s.Subscribe(t.Context(), 2) {
				got = append(got, e)
				switch e {
				case "f(s0)": // these events arrive before the next read
					publish(s, "a", "b", "s1", "c")
				case "f(s1)": // and these after a part of them was read
					publish(s, "d", "s2", "e")
				}
			}
		}()
		synctest.Wait()
		expect(t, got, "f(s0)", "lagged 2", "f(s1)", "lagged 2", "f(s2)", "e")
		s.Close()
	})
}

func TestWithoutFunctionsNoEventIsRetainedOrReportedAsMissed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := eventstream.New(eventstream.Config[string]{})
		s.Publish("s0")
		var got []string
		go func() {
			for e := range s.Subscribe(t.Context(), 2) {
				if got = append(got, e); e == "s1" {
					publish(s, "s2", "s3", "s4")
				}
			}
		}()
		synctest.Wait()
		s.Publish("s1")
		synctest.Wait()
		expect(t, got, "s1", "s3", "s4")
		s.Close()
	})
}

func TestSubscriptionEndsWhenItsContextEnds(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := stateful()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ended := make(chan int)
		go func() {
			n := 0
			for range s.Subscribe(ctx, 8) {
				n++
			}
			ended <- n
		}()
		synctest.Wait()
		s.Publish("a")
		synctest.Wait()
		cancel()
		if n := <-ended; n != 1 {
			t.Errorf("the loop received %d events, want 1", n)
		}
		if n := s.Stats().Subscribers; n != 0 {
			t.Errorf("%d subscribers remain", n)
		}
	})
}

func TestNoEventIsDeliveredAfterContextHasEnded(t *testing.T) {
	s := stateful()
	s.Publish("s0")
	ctx, cancel := context.WithCancel(t.Context())
	var got []string
	for e := range s.Subscribe(ctx, 8) {
		got = append(got, e)
		s.Publish("a")
		cancel()
	}
	cancel()
	expect(t, got, "f(s0)")
}

func TestLeavingLoopEndsSubscription(t *testing.T) {
	s := stateful()
	s.Publish("s0")
	for range s.Subscribe(t.Context(), 8) {
		break
	}
	func() {
		defer func() { _ = recover() }()
		for range s.Subscribe(t.Context(), 8) {
			panic("in the loop")
		}
	}()
	if n := s.Stats().Subscribers; n != 0 {
		t.Errorf("%d subscribers remain", n)
	}
}

func TestEachRangeIsSeparateSubscription(t *testing.T) {
	s := stateful()
	s.Publish("s0")
	events := s.Subscribe(t.Context(), 8)
	for outer := range events {
		if n := s.Stats().Subscribers; n != 1 {
			t.Errorf("%d subscribers in the outer loop, want 1", n)
		}
		for inner := range events {
			expect(t, []string{outer, inner}, "f(s0)", "f(s0)")
			break
		}
		break
	}
}

func TestClosedStreamDeliversNothing(t *testing.T) {
	s := stateful()
	s.Publish("s0")
	s.Close()
	s.Close()
	s.Publish("s1")
	for e := range s.Subscribe(t.Context(), 8) {
		t.Errorf("a closed stream delivers %q", e)
	}
}

func TestFunctionsOfConfigMayUseStream(t *testing.T) {
	var s *eventstream.Stream[string]
	use := func() {
		s.Stats()
		for range s.Subscribe(t.Context(), 1) {
			return
		}
	}
	depth := 0
	s = eventstream.New(eventstream.Config[string]{
		Retain: func(e string) bool { s.Stats(); return true },
		Full: func(e string) string {
			if depth++; depth == 1 {
				use()
			}
			return e
		},
	})
	s.Publish("s0")
	for range s.Subscribe(t.Context(), 1) {
		use()
		break
	}
	if depth < 2 {
		t.Errorf("Full was called %d times", depth)
	}
}

func TestBufferBelow1BecomesDefault(t *testing.T) {
	for _, buffer := range []int{-1, 0} {
		s := stateful()
		s.Publish("s0")
		n := 0
		for range s.Subscribe(t.Context(), buffer) {
			if n++; n == 1 {
				for range eventstream.DefaultBuffer {
					s.Publish("a")
				}
				continue
			}
			break
		}
		if missed := s.Stats().Missed; missed != 0 {
			t.Errorf("a buffer of %d lost %d of %d events", buffer, missed, eventstream.DefaultBuffer)
		}
	}
}

func TestPublishingAllocatesNothing(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s := eventstream.New(eventstream.Config[string]{
			Retain: func(e string) bool { return e[0] == 's' },
		})
		s.Publish("s0")
		release := subscribeBlocked(t, s, 4) // a subscriber with a full buffer
		go func() {
			for range s.Subscribe(t.Context(), 4) {
			}
		}()
		synctest.Wait()
		if n := testing.AllocsPerRun(100, func() { s.Publish("s1"); s.Publish("a") }); n != 0 {
			t.Errorf("two publications allocate %v times", n)
		}
		if got := s.Stats(); got.Subscribers != 2 || got.Missed == 0 {
			t.Errorf("stats are %+v; want 2 subscribers and some missed events", got)
		}
		release()
	})
}
