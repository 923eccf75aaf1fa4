package blocks_test

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay/docs/snippets/blocks"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mockgossiper"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mocktransport"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

var seed = netip.MustParseAddrPort("127.0.0.1:7946")

// mockedNode returns a real coordinator and gossiper on a mock transport. The test takes the steps itself.
func mockedNode(t *testing.T) (*blocks.Node, *mocktransport.MockTransport) {
	link := mocktransport.NewMockTransport(gomock.NewController(t))
	link.EXPECT().Info().Return(transport.Info{Networks: []string{"udp"}, LocalAddr: netip.MustParseAddrPort("127.0.0.1:7947")})
	node, err := blocks.Assemble(transport.LocalNode{NodeID: "n2", Cluster: "test"}, link, seed)
	if err != nil {
		t.Fatal(err)
	}
	return node, link
}

func TestFirstStepAsksTheSeed(t *testing.T) {
	node, link := mockedNode(t)
	link.EXPECT().Poll(gomock.Any()).Return(0, nil)
	link.EXPECT().Send(gomock.Any()).Do(func(out transport.Outbound) {
		if out.Target != seed || out.Envelope.Join == nil {
			t.Errorf("the node sends %+v to %v", out.Envelope, out.Target)
		}
	})
	if err := node.Loop.Step(0); err != nil {
		t.Fatal(err)
	}
}

func TestFullQueueIsReportedAndCounted(t *testing.T) {
	node, link := mockedNode(t)
	link.EXPECT().Poll(gomock.Any()).Return(0, nil)
	link.EXPECT().Send(gomock.Any()).Return(&transport.SendError{Target: seed, Err: transport.ErrQueueFull})
	err := node.Loop.Step(0)
	if failed := node.Loop.Stats().SendsFailed; !errors.Is(err, transport.ErrQueueFull) || failed != 1 {
		t.Errorf("got %v, and %d failed sends", err, failed)
	}
}

func TestPolledDeltaReachesTheCoordinatorBeforeItsTick(t *testing.T) {
	mocks := gomock.NewController(t)
	link := mocktransport.NewMockTransport(mocks)
	coordinator := mockgossiper.NewMockCoordinator(mocks)
	publisher := mockgossiper.NewMockPublisher(mocks)

	const now = membership.Instant(time.Second)
	envelope := &hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{{ID: "n3"}}}}
	update := membership.TopologyUpdated{View: new(membership.View), Joined: []membership.Member{{ID: "n3"}}}
	coordinator.EXPECT().View().Return(update.View).AnyTimes()
	gomock.InOrder(
		link.EXPECT().Poll(gomock.Any()).DoAndReturn(func(batch []transport.Inbound) (int, error) {
			batch[0] = transport.Inbound{Source: seed, Envelope: envelope}
			return 1, nil
		}),
		coordinator.EXPECT().Handle(now, membership.Inbound{Source: seed, Envelope: envelope}),
		coordinator.EXPECT().Tick(now, gomock.Any()).Return(now.Add(time.Second)),
		coordinator.EXPECT().Outbound(),
		coordinator.EXPECT().Forgotten(),
		coordinator.EXPECT().Events().Return([]membership.Event{update}),
		publisher.EXPECT().Publish(update),
	)

	loop, err := gossiper.New(gossiper.Config{Transport: link, Coordinator: coordinator, Publisher: publisher, TickInterval: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if err := loop.Step(now); err != nil {
		t.Fatal(err)
	}
}
