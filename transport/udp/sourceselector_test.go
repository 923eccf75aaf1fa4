package udp

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
)

// selection is a sourceSelector with one peer, on a host whose routes the test decides.
type selection struct {
	sourceSelector
	now      time.Time
	isSecond bool
	err      error
}

var selectedPeer = netip.MustParseAddrPort("10.0.0.2:7946")

func newSelection() *selection {
	s := &selection{now: time.Unix(1e9, 0), isSecond: true}
	s.bound = netip.IPv6Unspecified()
	s.advertised = func(string) netip.AddrPort { return netip.MustParseAddrPort("10.0.0.101:7946") }
	s.isSecondSource = func(netip.Addr, netip.AddrPort) (bool, error) { return s.isSecond, s.err }
	return s
}

// probeAfter plans a probe after some time. The peer answers the trials from the sources that it admits.
func (s *selection) probeAfter(wait time.Duration, admitted ...sourceUse) sourceUse {
	s.now = s.now.Add(wait)
	plan := s.plan(transport.Outbound{Target: selectedPeer, ExpectedID: "b", Envelope: &hearsayv1.Envelope{Probe: 1}}, s.now)
	trials := map[sourceUse]uint32{useSecond: plan.secondTrial, useSystem: plan.systemTrial}
	for _, source := range admitted {
		s.noteAcks([]transport.Inbound{{}, {Envelope: &hearsayv1.Envelope{Ack: trials[source]}}}, s.now)
	}
	return plan.use
}

func TestSourceFollowsWhatThePeerAdmits(t *testing.T) {
	s := newSelection()
	both, second, system := []sourceUse{useSecond, useSystem}, []sourceUse{useSecond}, []sourceUse{useSystem}
	for i, step := range []struct {
		wait     time.Duration
		admitted []sourceUse
		want     sourceUse
	}{
		{0, both, useBoth},
		{0, both, useSecond},
		{trialInterval, system, useSecond}, // the firewall has changed
		{trialInterval, system, useBoth},
		{trialInterval, system, useSystem},
		{trialInterval, second, useSystem},
		{0, second, useSecond},
		{proofLifetime, nil, useBoth},
	} {
		if got := s.probeAfter(step.wait, step.admitted...); got != step.want {
			t.Fatalf("step %d uses the sources %d, want %d", i, got, step.want)
		}
	}
}

func TestSourceFollowsTheAddressesOfTheHost(t *testing.T) {
	s := newSelection()
	s.isSecond = false
	if got := s.probeAfter(0); got != useSystem || s.concerns(&hearsayv1.Envelope{Ack: 1}) || s.mayBeRejected(selectedPeer, s.now) {
		t.Errorf("an ordinary node uses the sources %d, or examines more than probes and joins", got)
	}
	s.isSecond = true
	s.probeAfter(routeLifetime, useSecond)
	s.isSecond, s.err = false, errors.New("too many open files")
	if got := s.probeAfter(routeLifetime, useSecond); got != useSecond {
		t.Errorf("the sources are %d while the system cannot be asked, want the second", got)
	}
	s.err = nil
	if got := s.probeAfter(routeLifetime); got != useSystem {
		t.Errorf("the sources are %d after the host has lost the address, want the system's", got)
	}
	s.sweep(s.now.Add(time.Minute))
	if len(s.paths)+len(s.open) > 0 || s.hasChoice.Load() {
		t.Errorf("%d paths and %d trials remain", len(s.paths), len(s.open))
	}
}

func TestOnlyAProvenSourceReportsAClosedPort(t *testing.T) {
	s := newSelection()
	s.probeAfter(0, useSecond)
	if !s.mayBeRejected(selectedPeer, s.now) {
		t.Error("the rejection of a copy counts as a closed port")
	}
	s.probeAfter(5*trialInterval, useSecond)
	if s.mayBeRejected(selectedPeer, s.now) {
		t.Error("a closed port does not count, although only the proven source is in use")
	}
}

func TestSourceStaysForOtherFamiliesAndScopes(t *testing.T) {
	s := newSelection()
	for _, target := range []string{"127.0.0.1:1", "[fd00::2]:1", "169.254.0.2:1"} {
		out := transport.Outbound{Target: netip.MustParseAddrPort(target), ExpectedID: "b", Envelope: &hearsayv1.Envelope{Probe: 1}}
		if plan := s.plan(out, s.now); plan != (sourcePlan{}) {
			t.Errorf("the plan for %s is %+v", target, plan)
		}
	}
}
