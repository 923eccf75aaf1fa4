package snippets_test

import (
	"context"
	"slices"
	"testing"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mockhearsay"
	"github.com/hearsay-gossip/hearsay/wire"
)

var _ hearsay.AnyNode = (*mockhearsay.MockAnyNode)(nil)

var setLevel = hearsay.NewMethod[wire.StringValue, wire.Empty]("log/set-level")

// setLevelEverywhere is the code under test. It returns the members that may still have the old level.
func setLevelEverywhere(ctx context.Context, node hearsay.Caller, name string) (failed []string) {
	answers, _ := setLevel.CallAll(ctx, node, &wire.StringValue{Value: name})
	for _, answer := range answers {
		if answer.Err != nil {
			failed = append(failed, answer.Member)
		}
	}
	return failed
}

func TestSetLevelNamesTheMemberThatDoesNotAnswer(t *testing.T) {
	node := mockhearsay.NewMockCaller(gomock.NewController(t))
	request := &wire.StringValue{Value: "debug"}
	node.EXPECT().CallAll(gomock.Any(), setLevel.Name(), request.AppendTo(nil)).Return([]hearsay.Answer[[]byte]{
		{Member: "n1", Response: new(wire.Empty).AppendTo(nil)},
		{Member: "n2", Err: hearsay.ErrNoAnswer},
	}, hearsay.ErrNoAnswer)

	if failed := setLevelEverywhere(t.Context(), node, "debug"); !slices.Equal(failed, []string{"n2"}) {
		t.Errorf("got %q", failed)
	}
}

func TestMockGetsTheContextOfItsCaller(t *testing.T) {
	node := mockhearsay.NewMockCaller(gomock.NewController(t))
	node.EXPECT().CallAll(t.Context(), setLevel.Name(), gomock.Any())
	setLevelEverywhere(t.Context(), node, "debug")
}
