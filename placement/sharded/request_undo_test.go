package sharded

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// expectText checks that a key has a value on both its owners.
func (c *servers) expectText(key, want string) {
	c.t.Helper()
	for _, m := range c.roles(key)[:2] {
		if got := m.store.text(key); got != want {
			c.t.Errorf("%s has %q for the key %q, want %q", m.ID(), got, key, want)
		}
	}
}

// forUnfinishedWrites runs a test for a key that exists and one that does not, through each member. The handler of otherText
// writes, and then calls finish.
func forUnfinishedWrites(t *testing.T, finish func(context.Context), check func(*testing.T, error)) {
	servers{Copies: 2, Routes: func(m *server, mux *http.ServeMux) {
		handleTexts(m, mux)
		_ = otherText.Handle(m.service, func(ctx context.Context, key string, request *text) (*text, error) {
			sum, err := appendTo(m.store, key, request)
			finish(ctx)
			return sum, err
		})
	}}.run(t, 3, func(t *testing.T, c *servers) {
		_, err := appendText.Call(t.Context(), c.all[0].service, "used", textOf("whole"))
		c.check(err)
		for key, before := range map[string]string{"used": "whole", "unused": ""} {
			for _, m := range c.all {
				_, err := otherText.Call(t.Context(), m.service, key, textOf(" and a half"))
				check(t, err)
				time.Sleep(defaultTimeout)
				c.expectText(key, before)
			}
			_, err = appendText.Call(t.Context(), c.all[0].service, key, textOf("!"))
			c.check(err)
			c.expectText(key, before+"!")
		}
	})
}

func TestPanicLeavesTheKeyAsItWas(t *testing.T) {
	forUnfinishedWrites(t, func(context.Context) { panic("halfway") }, func(t *testing.T, err error) {
		if !errors.As(err, new(*hearsay.HandlerError)) {
			t.Errorf("the call has returned %v", err)
		}
	})
}

func TestReturnAfterTheTimeoutIsNoSuccess(t *testing.T) {
	forUnfinishedWrites(t, func(ctx context.Context) { <-ctx.Done() }, func(t *testing.T, err error) {
		if !errors.Is(err, ErrUnconfirmed) {
			t.Errorf("the call has returned %v", err)
		}
	})
}

func TestWriteBeyondTheLimitLeavesTheKeyAsItWas(t *testing.T) {
	servers{Copies: 2, Routes: func(m *server, mux *http.ServeMux) {
		handleTexts(m, mux)
		_ = otherText.Handle(m.service, func(_ context.Context, key string, _ *text) (*text, error) {
			_, err := appendTo(m.store, key, &text{Value: tooBig})
			return nil, err
		})
	}}.run(t, 2, func(t *testing.T, c *servers) {
		_, err := appendText.Call(t.Context(), c.all[0].service, "a", textOf("whole"))
		c.check(err)
		for _, m := range c.all {
			_, err := otherText.Call(t.Context(), m.service, "a", nil)
			wantErrorText(t, err, "distribute the data")
			if got, err := readText.Call(t.Context(), m.service, "a", nil); err != nil || string(got.Value) != "whole" {
				t.Fatalf("the read at %s has failed with %v, or has another value", m.ID(), err)
			}
			c.expectText("a", "whole")
		}
	})
}

func TestReadThatOutlastsTheTimeoutHasNoResult(t *testing.T) {
	slowRead := otherText.ReadOnly()
	servers{Routes: func(m *server, _ *http.ServeMux) {
		_ = slowRead.Handle(m.service, func(ctx context.Context, _ string, _ *text) (*text, error) {
			<-ctx.Done()
			return textOf("some of the rows"), nil
		})
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for _, m := range c.all {
			if response, err := slowRead.Call(t.Context(), m.service, "a", nil); !errors.Is(err, hearsay.ErrNotCalled) {
				t.Errorf("at %s: %v, %v", m.ID(), response, err)
			}
		}
	})
}

func TestPanicInDoLeavesTheKeyAsItWasOnDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	onDisks(t, 3, func(d *deployment) {
		holder := d.member("k0", true)
		var cause any
		d.in(holder, func() {
			defer func() { cause = recover() }()
			_ = d.services[holder.ID()].Do(holder.Context(time.Second), "k0", func(uint64) {
				d.stores[holder.ID()]["k0"] = []byte("half")
				panic("halfway")
			})
		})
		if cause != "halfway" {
			d.t.Errorf("Do has panicked with %v", cause)
		}
		d.expectAll("old")
		for _, n := range d.hosts {
			n.Restart()
		}
		d.settle()
		d.expectAll("old")
	})
}

// armedStore panics in the first Save after isArmed is set.
type armedStore struct {
	store
	isArmed *bool
}

func (s armedStore) Save(key string) ([]byte, error) {
	if *s.isArmed {
		*s.isArmed = false
		panic("in Save")
	}
	return s.store.Save(key)
}

func TestRequestIsNoLongerRunningAfterAPanicOfTheStore(t *testing.T) {
	isArmed := false
	c := simulate(t, setup{
		seed: testenv.Seed(1), nodes: 3, copies: 2, shards: 1,
		wrap: func(_ *sim.Node, data store) Store { return armedStore{data, &isArmed} },
	})
	holder := c.member("k0", true)
	s := c.services[holder.ID()]
	var cause any
	c.in(holder, func() {
		defer func() { cause = recover() }()
		_ = s.Do(holder.Context(time.Second), "k0", func(uint64) { isArmed = true })
	})
	if running := s.shardOf("k0").running; cause != "in Save" || len(running) > 0 {
		t.Errorf("after the panic %v, %d requests count as running", cause, len(running))
	}
}
