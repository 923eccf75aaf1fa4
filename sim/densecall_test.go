package sim_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestCallsDecodeDenseMessages(t *testing.T) {
	echo := hearsay.NewMethod[wire.ListValue, wire.ListValue]("test/echo")
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		return echo.Handle(n, func(_ context.Context, list *wire.ListValue) (*wire.ListValue, error) { return list, nil })
	}})
	nested := func(lists int) *wire.ListValue { // each list is in a Value
		list := &wire.ListValue{}
		for range lists {
			list = &wire.ListValue{Values: []wire.Value{{Kind: &wire.Value_ListValue{ListValue: list}}}}
		}
		return list
	}
	for name, list := range map[string]*wire.ListValue{
		"114 booleans":              {Values: slices.Repeat([]wire.Value{{Kind: &wire.Value_BoolValue{BoolValue: true}}}, 114)},
		"256 KiB of empty elements": {Values: make([]wire.Value, 128<<10)},
		"10,000 nested messages":    nested(5000),
	} {
		if got, err := echo.Call(t.Context(), c.Node("n0"), "n1", list); err != nil || !got.Equal(list) {
			t.Errorf("%s: the response differs, with the error %v", name, err)
		}
	}
	if _, err := echo.Call(t.Context(), c.Node("n0"), "n1", nested(5001)); err == nil || !strings.Contains(err.Error(), "more than 10000 nested messages") {
		t.Errorf("a request that is too deep gives the error %v", err)
	}
}

func TestSenderOfACallRefusesWhatCannotBeDecoded(t *testing.T) {
	shorten := hearsay.NewMethod[wire.StringValue, wire.StringValue]("test/shorten")
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		return shorten.Handle(n, func(_ context.Context, text *wire.StringValue) (*wire.StringValue, error) {
			return &wire.StringValue{Value: text.Value[:4]}, nil
		})
	}})
	n, invalid := c.Node("n0"), &wire.StringValue{Value: "caf\xc3"}
	_, toOne := shorten.Call(t.Context(), n, "n1", invalid)
	_, toAll := shorten.CallAll(t.Context(), n, invalid)
	for _, err := range []error{toOne, toAll} {
		if !errors.Is(err, hearsay.ErrNotCalled) || !errors.Is(err, wire.ErrUTF8) {
			t.Errorf("an invalid request gives the error %v", err)
		}
	}
	_, err := shorten.Call(t.Context(), n, "n1", &wire.StringValue{Value: "café"})
	if failure, ok := errors.AsType[*hearsay.HandlerError](err); !ok || !strings.Contains(failure.Text, "has run") {
		t.Errorf("an invalid response gives the error %v", err)
	}
}

// Each request takes almost 8 MiB when it is decoded.
func TestDecodedRequestsShareOneBudget(t *testing.T) {
	testenv.Slow(t)
	hold, other := hearsay.NewMethod[wire.ListValue, wire.Empty]("test/hold"), hearsay.NewMethod[wire.ListValue, wire.Empty]("test/other")
	list := &wire.ListValue{Values: make([]wire.Value, 130_000)}
	begun, answered, release := 0, 0, make(chan struct{})
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		err := other.Handle(n, func(context.Context, *wire.ListValue) (*wire.Empty, error) { return nil, nil })
		return errors.Join(err, hold.Handle(n, func(ctx context.Context, _ *wire.ListValue) (*wire.Empty, error) {
			begun++
			return nil, n.WaitSignal(ctx, release)
		}))
	}})
	n := c.Node("n0")
	for range 32 {
		n.Go(func() {
			if _, err := hold.Call(context.Background(), n, "n1", list); err == nil {
				answered++
			}
		})
	}
	if err := c.Run(20 * time.Second); err != nil || begun < 4 || begun > 9 {
		t.Fatalf("%d handlers have their requests, with the error %v", begun, err)
	}
	if _, err := other.Call(n.Context(time.Second), n, "n1", list); err != nil {
		t.Errorf("another method fails: %v", err)
	}
	if _, err := hold.Call(n.Context(time.Second), n, "n1", list); !errors.Is(err, hearsay.ErrNoAnswer) {
		t.Errorf("a call that waits too long has the error %v", err)
	}
	err := c.Run(time.Second)
	close(release)
	if err = errors.Join(err, c.Run(time.Second)); err != nil || begun != 32 || answered != 32 {
		t.Errorf("%d handlers have begun and %d have answered, with the error %v", begun, answered, err)
	}
}
