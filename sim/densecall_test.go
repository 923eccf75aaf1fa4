package sim_test

import (
	"context"
	"slices"
	"strings"
	"testing"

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
			list = &wire.ListValue{Values: []wire.Value{{Kind: wire.ValueKindListValue, ListValue: list}}}
		}
		return list
	}
	for name, list := range map[string]*wire.ListValue{
		"114 booleans":              {Values: slices.Repeat([]wire.Value{{Kind: wire.ValueKindBoolValue, BoolValue: true}}, 114)},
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
