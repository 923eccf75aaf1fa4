package gossiper_test

import (
	"net/netip"
	"testing"

	"github.com/golang/mock/gomock"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

func TestLinkLocalTargetsGetTheZoneOfTheirLink(t *testing.T) {
	r, at := newRig(t, nil), netip.MustParseAddrPort
	envelope := &hearsayv1.Envelope{Sender: 1}
	r.polls([]transport.Inbound{
		{Source: at("[fe80::1%eth1]:7"), Envelope: envelope},
		{Source: at("[fe80::2%eth2]:7"), Envelope: envelope},
	})
	r.coordinator.EXPECT().Handle(gomock.Any(), gomock.Any()).Times(2)
	r.coordinator.EXPECT().Tick(gomock.Any(), gomock.Any())
	var outbound []membership.Outbound
	for target, want := range map[string]string{
		"[fe80::1]:7": "[fe80::1%eth1]:7", "[fe80::2]:7": "[fe80::2%eth2]:7", "[fe80::3]:7": "[fe80::3%eth1]:7",
		"[fe80::4%eth4]:7": "[fe80::4%eth4]:7", "[fd00::1]:7": "[fd00::1]:7", "169.254.0.1:7": "169.254.0.1:7",
	} {
		outbound = append(outbound, membership.Outbound{Target: at(target), Envelope: envelope})
		r.transport.EXPECT().Send(transport.Outbound{Target: at(want), Envelope: envelope})
	}
	r.coordinator.EXPECT().Outbound().Return(outbound)
	r.coordinator.EXPECT().Forgotten().Return([]netip.AddrPort{at("[fe80::3]:7")})
	r.transport.EXPECT().Forget(at("[fe80::3%eth1]:7"))
	r.coordinator.EXPECT().Events()
	if err := r.Step(1); err != nil {
		t.Error(err)
	}
}
