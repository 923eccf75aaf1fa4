package sharded

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

type text = wire.BytesValue

func textOf(s string) *text { return &text{Value: []byte(s)} }

func textMethod(name string) Method[text, text] {
	return ByKey(hearsay.NewMethod[text, text]("texts/" + name))
}

var (
	appendText = textMethod("append")
	readText   = textMethod("read").ReadOnly()
	otherText  = textMethod("other")
)

// appendTo appends to the value of a key, and returns the result.
func appendTo(data Store, key string, request *text) (*text, error) {
	saved, _ := data.Save(key)
	sum := textOf(string(saved) + string(request.Value))
	return sum, data.Load(key, sum.Value)
}

// handleTexts is a value for servers.Routes that handles appendText and readText.
func handleTexts(m *server, _ *http.ServeMux) {
	err := errors.Join(
		appendText.Handle(m.service, func(_ context.Context, key string, request *text) (*text, error) {
			return appendTo(m.store, key, request)
		}),
		readText.Handle(m.service, func(_ context.Context, key string, _ *text) (*text, error) { return textOf(m.store.text(key)), nil }),
	)
	if err != nil {
		panic(err)
	}
}

// checkCallError checks that an error matches the wanted ones, and none of the others that the documentation names.
func checkCallError(t *testing.T, err error, want ...error) {
	t.Helper()
	wanted := errors.Join(want...)
	for _, target := range []error{hearsay.ErrNotCalled, hearsay.ErrNoHandler, hearsay.ErrTooLarge, ErrUnconfirmed, context.Canceled, context.DeadlineExceeded} {
		if errors.Is(err, target) != errors.Is(wanted, target) || errors.As(err, new(*hearsay.HandlerError)) {
			t.Errorf("got %q, want %q", err, want)
			return
		}
	}
}

func TestMethodRunsAtTheHolderWithoutHTTP(t *testing.T) {
	servers{Copies: 2, Routes: handleTexts}.run(t, 3, func(t *testing.T, c *servers) {
		for _, key := range []string{"a", "", "\xff/\x00"} {
			roles, want := c.roles(key), ""
			for _, m := range roles {
				want += m.ID()
				sum, err := appendText.Call(t.Context(), m.service, key, textOf(m.ID()))
				c.check(err)
				if string(sum.Value) != want || roles[1].store.text(key) != want || roles[2].store.text(key) != "" {
					t.Errorf("%q at %s: the result is %q, and the copy %q", key, m.ID(), sum.Value, roles[1].store.text(key))
				}
				if got, err := readText.Call(t.Context(), m.service, key, nil); err != nil || string(got.Value) != want {
					t.Errorf("%q at %s: read %v, %v", key, m.ID(), got, err)
				}
			}
		}
	})
}

func TestMethodReturnsTheFailureOfItsHandler(t *testing.T) {
	servers{Copies: 2, Routes: func(m *server, _ *http.ServeMux) {
		_ = otherText.Handle(m.service, func(_ context.Context, key string, request *text) (*text, error) {
			_, _ = appendTo(m.store, key, textOf("x"))
			switch string(request.Value) {
			case "panicked":
				panic("at once")
			case "the limit is":
				return &text{Value: make([]byte, fragmentBytes)}, nil
			case "nothing":
				return nil, nil
			}
			return nil, fmt.Errorf("%s \xff %w %s", request.Value, ErrUnconfirmed, strings.Repeat("x", hearsay.MaxCallBytes))
		})
	}}.run(t, 2, func(t *testing.T, c *servers) {
		kept := 0
		for _, m := range c.all {
			for _, request := range []string{"refused", "panicked", "the limit is", "nothing"} {
				response, err := otherText.Call(t.Context(), m.service, "a", textOf(request))
				failure, hasFailed := errors.AsType[*hearsay.HandlerError](err)
				if request == "nothing" {
					if err != nil || response == nil {
						t.Errorf("without a response: %v, %v", response, err)
					}
				} else if !hasFailed || !strings.Contains(failure.Text, request) || errors.Is(err, hearsay.ErrNotCalled) || errors.Is(err, ErrUnconfirmed) {
					t.Errorf("%s at %s: %.200v", request, m.ID(), err)
				}
				if request != "panicked" {
					kept++
				}
				if len(c.roles("a")[1].store.text("a")) != kept {
					t.Fatalf("after %s, the copy has not %d changes", request, kept)
				}
			}
		}
	})
}

func TestMethodThatCannotRunIsNotCalled(t *testing.T) {
	servers{Routes: handleTexts}.run(t, 2, func(t *testing.T, c *servers) {
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		call := func(ctx context.Context, m *server, method Method[text, text], key string, want ...error) {
			t.Helper()
			_, err := method.Call(ctx, m.service, key, textOf("x"))
			checkCallError(t, err, append(want, hearsay.ErrNotCalled)...)
		}
		for _, m := range c.all {
			call(t.Context(), m, otherText, "a", hearsay.ErrNoHandler)
			call(t.Context(), m, Method[text, text]{}, "a", hearsay.ErrNoHandler)
			call(t.Context(), m, appendText.ReadOnly(), "a", hearsay.ErrNoHandler)
			call(t.Context(), m, appendText, strings.Repeat("k", fragmentBytes), hearsay.ErrTooLarge)
			call(canceled, m, appendText, "a", context.Canceled)
		}
		for _, m := range c.all {
			c.check(m.Close())
			call(t.Context(), m, appendText, "a")
			if keys := m.store.keys(); len(keys) > 0 {
				t.Errorf("%s has the keys %.20q", m.ID(), keys)
			}
		}
	})
}

func TestMethodHasOneHandler(t *testing.T) {
	servers{Routes: handleTexts}.run(t, 1, func(t *testing.T, c *servers) {
		s, handler := c.all[0].service, func(context.Context, string, *text) (*text, error) { return nil, nil }
		if err := appendText.Handle(s, handler); !errors.Is(err, hearsay.ErrHandled) {
			t.Errorf("a second handler: %v", err)
		}
		if otherText.Handle(s, nil) == nil || (Method[text, text]{}).Handle(s, handler) == nil {
			t.Error("a method needs no name or no handler")
		}
	})
}

func TestLargestCallReachesAnotherMember(t *testing.T) {
	const framing = 4 // of a BytesValue
	servers{Routes: func(m *server, _ *http.ServeMux) {
		_ = otherText.Handle(m.service, func(context.Context, string, *text) (*text, error) {
			return &text{Value: make([]byte, fragmentBytes-framing)}, nil
		})
	}}.run(t, 2, func(t *testing.T, c *servers) {
		key := strings.Repeat("k", fragmentBytes/2)
		request := &text{Value: make([]byte, fragmentBytes-len(key)-len(otherText.method.Name())-framing)}
		if response, err := otherText.Call(t.Context(), c.roles(key)[1].service, key, request); err != nil || len(response.Value) != fragmentBytes-framing {
			t.Error(err)
		}
	})
}

func TestOnlyReadOnlyHandlersOfAShardOverlap(t *testing.T) {
	slowRead := textMethod("slow").ReadOnly()
	servers{Routes: func(m *server, _ *http.ServeMux) {
		slow := func(context.Context, string, *text) (*text, error) { time.Sleep(time.Second); return nil, nil }
		_, _ = slowRead.Handle(m.service, slow), otherText.Handle(m.service, slow)
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for i, method := range []Method[text, text]{slowRead, otherText} {
			began := time.Now()
			var callers sync.WaitGroup
			for _, m := range c.all {
				callers.Go(func() { _, err := method.Call(t.Context(), m.service, "a", nil); checkCallError(t, err) })
			}
			if callers.Wait(); time.Since(began).Truncate(time.Second) != time.Duration(i+1)*time.Second {
				t.Errorf("two calls of %s took %v", method.method.Name(), time.Since(began))
			}
		}
	})
}

func TestCanceledCallIsInDoubtOnlyIfItChanges(t *testing.T) {
	slowRead := textMethod("slow").ReadOnly()
	var waited atomic.Int64
	servers{Routes: func(m *server, _ *http.ServeMux) {
		slow := func(ctx context.Context, _ string, _ *text) (*text, error) {
			began := time.Now()
			<-ctx.Done()
			waited.Store(int64(time.Since(began)))
			time.Sleep(time.Second)
			return nil, nil
		}
		_, _ = slowRead.Handle(m.service, slow), otherText.Handle(m.service, slow)
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for want, method := range map[error]Method[text, text]{hearsay.ErrNotCalled: slowRead, ErrUnconfirmed: otherText} {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			began := time.Now()
			_, err := method.Call(ctx, c.roles("a")[1].service, "a", nil)
			if checkCallError(t, err, want, context.Canceled); time.Since(began) != time.Second {
				t.Errorf("the call took %v", time.Since(began))
			}
			if time.Sleep(2 * defaultTimeout); time.Duration(waited.Swap(0)).Truncate(time.Second) != time.Second {
				t.Error("the handler has not learned of the cancellation")
			}
		}
	})
}

// The holder crashes before the copy has the change, or after that and before its answer.
func TestCallTakesEffectOnceOverACrash(t *testing.T) {
	for _, isCopied := range []bool{false, true} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, link: sim.Link{Latency: 10 * time.Millisecond}})
		roles, runs := c.roles("a"), 0
		for _, n := range roles {
			_ = appendText.Handle(c.services[n.ID()], func(_ context.Context, key string, request *text) (*text, error) {
				if runs++; runs == 1 && !isCopied {
					c.Cut(n, roles[1])
				}
				return appendTo(c.stores[n.ID()], key, request)
			})
		}
		var err error
		isDone := false
		roles[2].Go(func() {
			_, err = appendText.Call(context.Background(), c.services[roles[2].ID()], "a", textOf("x"))
			isDone = true
		})
		c.until(func() bool { return runs > 0 && (!isCopied || c.stores[roles[1].ID()]["a"] != nil) })
		roles[0].Crash()
		if c.until(func() bool { return isDone }); isCopied {
			checkCallError(t, err, ErrUnconfirmed)
		} else {
			checkCallError(t, err)
		}
		if got := c.must(http.MethodGet, roles[2], "a", ""); got != "x" {
			t.Errorf("the value is %q after %d runs", got, runs)
		}
	}
}

func TestCallWithoutAMajorityIsNotCalled(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2})
	alone := c.member("a", true)
	c.Split([]*sim.Node{alone})
	c.run(15 * time.Second)
	c.in(alone, func() {
		_, err := appendText.Call(context.Background(), c.services[alone.ID()], "a", nil)
		checkCallError(t, err, hearsay.ErrNotCalled)
	})
}

func TestServiceCanBeOpenedAgain(t *testing.T) {
	for _, isCache := range []bool{false, true} {
		change := func(_ *server, config *Config) { config.Cache = isCache }
		servers{Copies: 2, Change: change, Routes: handleTexts}.run(t, 3, func(t *testing.T, c *servers) {
			roles, want := c.roles("a"), ""
			for _, m := range roles[:2] {
				_, err := appendText.Call(t.Context(), roles[2].service, "a", textOf(m.ID()))
				c.check(err)
				old := m.service
				old.Shards().Close()
				m.store, want = &lockedStore{data: store{}}, want+m.ID()
				config := Config{Placement: placement.Config{Shards: 8, Copies: 2, Quorum: m.group}, Cache: isCache}
				m.service, err = Start(m.Node, config, m.store)
				c.check(err)
				handleTexts(m, nil)
				c.settle()
				for _, m := range roles {
					if got, err := readText.Call(t.Context(), m.service, "a", nil); err != nil || string(got.Value) != want {
						t.Errorf("at %s: %v, %v", m.ID(), got, err)
					}
				}
				_, err = appendText.Call(t.Context(), old, "a", textOf("closed"))
				checkCallError(t, err, hearsay.ErrNotCalled)
			}
		})
	}
}

// make test-race runs the tests whose names begin like this one.
func TestConcurrentRequestsDuringMoves(t *testing.T) {
	testenv.Slow(t)
	routes := func(m *server, mux *http.ServeMux) {
		handleTexts(m, mux)
		mux.Handle("/all", m.service.All(answering(http.StatusOK, m.ID())))
	}
	servers{Copies: 2, Routes: routes}.run(t, 3, requestDuringMoves)
}

// requestDuringMoves appends to some keys by calls and by HTTP, while one member starts and another one drains.
func requestDuringMoves(t *testing.T, c *servers) {
	const keys, rounds = 4, 10
	var clients sync.WaitGroup
	members := c.all[:3]
	for _, m := range members {
		for i := range keys {
			clients.Go(func() {
				key := fmt.Sprint(i)
				for round := range rounds {
					_, err := appendText.Call(t.Context(), m.service, key, textOf("c"))
					checkCallError(t, err)
					c.expect(http.StatusOK, c.send(http.MethodPost, m, "/keys/"+key, "h"))
					if got, err := readText.Call(t.Context(), m.service, key, nil); err != nil || len(got.Value) < 2*(round+1) {
						t.Errorf("after %d rounds: %v, %v", round+1, got, err)
					}
					if i == 0 {
						c.expect(http.StatusOK, c.send(http.MethodGet, m, "/all", ""))
					}
					time.Sleep(600 * time.Millisecond)
				}
			})
		}
	}
	added := c.add("new")
	time.Sleep(2 * time.Second)
	if err := members[0].Drain(testenv.Context(t)); err != nil {
		t.Error(err)
	}
	clients.Wait()
	for i := range keys {
		got := c.send(http.MethodGet, added, fmt.Sprint("/keys/", i), "").body
		if want := rounds * len(members); strings.Count(got, "c") != want || strings.Count(got, "h") != want {
			t.Errorf("the key %d is %q, want %d of each change", i, got, want)
		}
	}
}
