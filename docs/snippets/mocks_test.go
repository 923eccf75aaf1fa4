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

var forget = hearsay.NewMethod[wire.StringValue, wire.Empty]("users/forget")

// forgetEverywhere is the code under test. It returns the members that may still have the user.
func forgetEverywhere(ctx context.Context, node hearsay.Caller, user string) (failed []string) {
	answers, _ := forget.CallAll(ctx, node, &wire.StringValue{Value: user})
	for _, answer := range answers {
		if answer.Err != nil {
			failed = append(failed, answer.Member)
		}
	}
	return failed
}

func TestForgetNamesTheMemberThatDoesNotAnswer(t *testing.T) {
	node := mockhearsay.NewMockCaller(gomock.NewController(t))
	request := &wire.StringValue{Value: "alice"}
	node.EXPECT().CallAll(gomock.Any(), forget.Name(), request.AppendTo(nil)).Return([]hearsay.Answer[[]byte]{
		{Member: "n1", Response: new(wire.Empty).AppendTo(nil)},
		{Member: "n2", Err: hearsay.ErrNoAnswer},
	}, hearsay.ErrNoAnswer)

	if failed := forgetEverywhere(t.Context(), node, "alice"); !slices.Equal(failed, []string{"n2"}) {
		t.Errorf("got %q", failed)
	}
}
