package sim_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/before"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The same method in two versions of a schema.
var (
	workBefore = hearsay.NewMethod[before.Worker, before.Worker]("test/work")
	workAfter  = hearsay.NewMethod[after.Worker, after.Worker]("test/work")
)

// upgrade is a cluster in which n0 handles workBefore, and n1 workAfter.
type upgrade struct {
	// caller is n0 inside a wrapper, which must not turn the check off.
	caller hearsay.Caller
	// received is the last request that the handler of n1 has seen, or nil.
	received *after.Worker
	// response is what that handler returns.
	response *after.Worker
}

func startUpgrade(t *testing.T) *upgrade {
	u := &upgrade{}
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		if n.ID() == "n0" {
			return workBefore.Handle(n, func(context.Context, *before.Worker) (*before.Worker, error) { return nil, nil })
		}
		return workAfter.Handle(n, func(_ context.Context, request *after.Worker) (*after.Worker, error) {
			u.received = request
			return u.response, nil
		})
	}})
	u.caller = struct{ hearsay.AnyNode }{c.Node("n0")}
	return u
}

func requireConflict(t *testing.T, err error, field string) {
	t.Helper()
	_, isOfHandler := errors.AsType[*hearsay.HandlerError](err)
	for _, want := range []string{workBefore.Name(), "field " + field, "add a field with a new number"} {
		if !isOfHandler || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want a HandlerError with %q", err, want)
		}
	}
}

func TestCallFailsInsteadOfMisreadingAField(t *testing.T) {
	u := startUpgrade(t)
	ctx := hearsay.WithHeader(t.Context(), "tenant", "a")
	requests := map[string]*before.Worker{
		"load as int32 instead of sint32":   {Load: 4},
		"ratio as float instead of fixed32": {Ratio: 0.5},
		"shards.key as int32":               {Shards: map[int32]string{4: "x"}},
		"part.next.weight as int32":         {Part: &before.Part{Next: &before.Part{Weight: 4}}},
	}
	for _, field := range slices.Sorted(maps.Keys(requests)) {
		request := requests[field]
		_, err := workBefore.Call(ctx, u.caller, "n1", request)
		requireConflict(t, err, field)
		answers, err := workBefore.CallAll(ctx, u.caller, request)
		requireConflict(t, err, field)
		if answers[0].Err != nil || u.received != nil {
			t.Errorf("%s: n0 has the error %v, and n1 has handled %v", field, answers[0].Err, u.received)
		}
	}
	responses := map[string]*after.Worker{
		"load as sint32 instead of int32":       {Load: 4},
		"parts.value.weight as sint32":          {Parts: map[string]*after.Part{"a": {Weight: 4}}},
		"widened.key as int64 instead of int32": {Widened: map[int64]string{1 << 40: "x"}},
	}
	for _, field := range slices.Sorted(maps.Keys(responses)) {
		u.response = responses[field]
		_, err := workBefore.Call(ctx, u.caller, "n1", nil)
		requireConflict(t, err, field)
	}
}

func TestCallSurvivesCompatibleChangesOfItsSchema(t *testing.T) {
	u := startUpgrade(t)
	u.response = &after.Worker{Title: "response", Added: "x", Widened: map[int64]string{2: "b"}}
	request := &before.Worker{Name: "request", Removed: "x", Widened: map[int32]string{1: "a"}}
	response, err := workBefore.Call(t.Context(), u.caller, "n1", request)
	if err != nil {
		t.Fatal(err)
	}
	if got := u.received.Title + u.received.Widened[1] + response.Name + response.Widened[2]; got != "requestaresponseb" {
		t.Errorf("the two members have read %q", got)
	}
}

func TestUntypedCallIsNotChecked(t *testing.T) {
	u := startUpgrade(t)
	_, err := u.caller.Call(t.Context(), workBefore.Name(), (&before.Worker{Load: 4}).AppendTo(nil), "n1")
	if err != nil {
		t.Error(err)
	}
}
