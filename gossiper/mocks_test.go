package gossiper_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay/gen/mocks/mockgossiper"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mocktransport"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

var (
	wall  = time.Date(2026, 11, 22, 8, 30, 0, 0, time.UTC)
	peerA = netip.MustParseAddrPort("127.0.0.1:7001")
	peerB = netip.MustParseAddrPort("[::1]:7002")
)

// pollBatch is the number of items that a gossiper polls at a time.
const pollBatch = 16

// rig is a gossiper with a mock transport and a mock coordinator. It records
// the published events.
type rig struct {
	*gossiper.Gossiper
	transport   *mocktransport.MockTransport
	coordinator *mockgossiper.MockCoordinator
	// view is the view of the coordinator. A test may replace it.
	view *membership.View
	// published holds the events of all steps, and publishCalls counts the
	// calls.
	published    []membership.Event
	publishCalls int
	// viewAtPublish is the view of the gossiper in the last call of Publish.
	viewAtPublish *membership.View
}

// Publish records the events.
func (r *rig) Publish(events ...membership.Event) {
	r.published = append(r.published, events...)
	r.publishCalls++
	r.viewAtPublish = r.View()
}

func newRig(t *testing.T, change func(*gossiper.Config)) *rig {
	t.Helper()
	ctrl := gomock.NewController(t)
	r := &rig{
		transport:   mocktransport.NewMockTransport(ctrl),
		coordinator: mockgossiper.NewMockCoordinator(ctrl),
		view:        &membership.View{Version: 1},
	}
	r.coordinator.EXPECT().View().DoAndReturn(func() *membership.View { return r.view }).AnyTimes()
	cfg := gossiper.Config{
		Transport:    r.transport,
		Coordinator:  r.coordinator,
		Publisher:    r,
		TickInterval: gossiper.DefaultTickInterval,
		WallClock:    func() time.Time { return wall },
	}
	if change != nil {
		change(&cfg)
	}
	var err error
	if r.Gossiper, err = gossiper.New(cfg); err != nil {
		t.Fatal(err)
	}
	return r
}

// polls makes Poll return one batch after the other, and then nothing.
func (r *rig) polls(batches ...[]transport.Inbound) *gomock.Call {
	return r.transport.EXPECT().Poll(gomock.Len(pollBatch)).DoAndReturn(func(dst []transport.Inbound) (int, error) {
		if len(batches) == 0 {
			return 0, nil
		}
		n := copy(dst, batches[0])
		batches = batches[1:]
		return n, nil
	})
}

// ticks expects the calls of the coordinator that follow the polling in the
// step at now.
func (r *rig) ticks(now membership.Instant, out []membership.Outbound, events []membership.Event) {
	c := r.coordinator.EXPECT()
	c.Tick(now, wall).Return(now.Add(time.Second))
	c.Outbound().Return(out)
	c.Forgotten().Return(nil)
	c.Events().Return(events)
}
