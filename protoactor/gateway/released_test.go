package gateway

import (
	"errors"
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	protoactorv1 "github.com/hearsay-gossip/hearsay/protoactor/gateway/internal/gen/hearsay/protoactor/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// TestReleasedState fails if members of a release would misread the values of today's, or the reverse.
func TestReleasedState(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) { // the clock gives the sequence number
		s := &State{published: protoactorv1.NewPublishedReplica(), mirror: protoactorv1.NewMirrorReplica()}
		heard, err := anypb.New(wrapperspb.String("of an actor system"))
		if err := errors.Join(
			err,
			s.Set("load", wrapperspb.String("of a member")),
			mirror{replica: s.mirror}.merge("n2", map[string]*cluster.GossipKeyValue{"load": {SequenceNumber: 7, Value: heard}}),
		); err != nil {
			t.Fatal(err)
		}
		names := make(compat.Names)
		for name, deltaSince := range map[string]func(uint64) (state.Delta, error){"published": s.published.DeltaSince, "mirrored": s.mirror.DeltaSince} {
			delta, err := deltaSince(0)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range delta.Changes {
				names[fmt.Sprintf("%s value %q", name, c.Key)] = fmt.Sprintf("type %#x, field %d, bytes %q", c.Type, c.Field, c.Value)
			}
		}
		compat.Check(t, names)
	})
}
