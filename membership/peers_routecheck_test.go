package membership

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// probeWithNotice makes n0 probe n3, and hands it a notice with the address of that probe. It returns the probe, or nil if it is void.
func (s *multiNetwork) probeWithNotice(network string, notice Notice) *pendingProbe {
	n, key := s.nodes[0], s.nodes[3].key
	n.begin(s.now)
	n.prober.probes = nil
	n.detector.probe(n.livePeer(key))
	n.Handle(s.now, Inbound{Source: addressBy("quic", 3), Network: network, Notice: notice})
	if len(n.prober.probes) == 0 {
		return nil
	}
	return &n.prober.probes[0]
}

func TestRejectedNetworkIsNoEvidence(t *testing.T) {
	s := newStreet(t, 4)
	s.closed[addressBy("quic", 3)], s.notice = true, NoticeUnreachable
	s.run(20 * period)
	for from, n := range s.nodes[:3] {
		if s.byWhich(from, 3) != "udp" || n.Stats().Accusations > 0 || n.View().Freshness != FreshnessCurrent {
			t.Errorf("n%d uses %s, has made %d accusations, and its view is %v", from, s.byWhich(from, 3), n.Stats().Accusations, n.View().Freshness)
		}
	}
	if probe := s.probeWithNotice("quic", NoticeUnreachable); probe.HasHardEvidence != hearsayv1.EvidenceUnspecified {
		t.Error("one lost datagram on the fallback route would now prove a crash")
	}
}

// A handshake computes, so on a busy host it takes much longer than the round trips that this node has measured.
func TestRejectedProbeWaitsForAHandshakeOnTheSecondNetwork(t *testing.T) {
	const handshake = period * 3 / 4
	for name, noticeDelay := range map[string]time.Duration{"prompt notice": 0, "notice after the timeout": 30 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			s := newStreet(t, 4)
			s.run(20 * period) // the timeout falls to its minimum
			n, other := s.nodes[0], s.nodes[3]
			s.closed[addressBy("quic", 3)], s.closed[addressBy("udp", 3)] = true, true
			n.begin(s.now)
			n.detector.probe(n.livePeer(other.key))
			s.run(noticeDelay)
			n.Handle(s.now, Inbound{Source: addressBy("quic", 3), Network: "quic", Notice: NoticeUnreachable})
			s.run(handshake)
			if n.trackingOf(other.key).isPortClosed {
				t.Error("the member counts as unreachable during the handshake")
			}
			if s.run(period); !n.trackingOf(other.key).isPortClosed {
				t.Error("the probe still waits")
			}
		})
	}
}

func TestPortsClosedOnBothNetworksNeedNoWait(t *testing.T) {
	s := newStreet(t, 4)
	s.run(20 * period)
	n, other := s.nodes[0], s.nodes[3]
	s.closed[addressBy("quic", 3)], s.closed[addressBy("udp", 3)], s.notice = true, true, NoticeUnreachable
	n.begin(s.now)
	n.detector.probe(n.livePeer(other.key))
	if s.run(roundTimeouts * n.rtt.Timeout()); !n.trackingOf(other.key).isPortClosed {
		t.Error("the crash is not noticed within a round")
	}
}

func TestNoticeOfAnotherNetworkLeavesAProbeAlone(t *testing.T) {
	s := newStreet(t, 4)
	for _, notice := range []Notice{NoticeUnreachable, NoticeExpired} {
		if probe := s.probeWithNotice("udp", notice); probe == nil || probe.FoundPortClosed() {
			t.Errorf("after the notice %d, the probe is %+v", notice, probe)
		}
	}
}

func TestExpiredRouteCheckVoidsNoProbe(t *testing.T) {
	s := newStreet(t, 4)
	s.nodes[0].peers.routes.check(s.nodes[0].livePeer(s.nodes[3].key))
	if s.probeWithNotice("quic", NoticeExpired) == nil {
		t.Error("the probe is void")
	}
}

func TestFirstNetworkWinsIfBothAnswer(t *testing.T) {
	s := newStreet(t, 4)
	n, other := s.nodes[0], s.nodes[3]
	for _, order := range [][]string{{"quic", "udp"}, {"udp", "quic"}} {
		n.peers.routes.probe(n.livePeer(other.key), 2)
		for _, network := range order {
			n.Handle(s.now, Inbound{Source: addressBy(network, 3), Network: network, Version: 1,
				Envelope: &hearsayv1.Envelope{Sender: other.key, Generation: other.nonce, Ack: n.peers.routes.sequence}})
		}
		if got := s.byWhich(0, 3); got != "quic" {
			t.Errorf("after acks over %v, the route is %s", order, got)
		}
	}
}

func TestRejectedNetworkDoesNotProveTheEndOfTheOnlyPeer(t *testing.T) {
	s := newStreet(t, 2)
	s.closed[addressBy("quic", 1)], s.notice = true, NoticeUnreachable
	s.run(5 * period)
	s.closed[addressBy("udp", 0)], s.nodes = true, s.nodes[:1]
	if s.run(2 * period); s.nodes[0].assessor.hasOutlivedOnlyPeer() {
		t.Error("a partition counts as a crash")
	}
}
