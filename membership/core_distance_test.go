package membership

import "testing"

func TestRoundTripsEndWithTheirProcessAndZone(t *testing.T) {
	c := formed(t, 2, 3, func(cfg *Config) { cfg.Zone = cfg.ID })
	n, restarted, crashed := c.nodes[0], c.nodes[1], c.nodes[2]
	c.run(10*period, nil)
	isKnown := func(id, zone string) bool { _, ok := n.RoundTrip(Member{ID: id, Zone: zone}); return ok }
	if !isKnown(restarted.cfg.ID, "") || !isKnown("", crashed.cfg.Zone) {
		t.Fatal("the node has measured nothing")
	}
	generation, cfg := restarted.Generation(), restarted.cfg
	c.crash(restarted)
	cfg.Seed[0]++
	c.start(cfg, n.at)
	c.within(massStartTime, "the restart", func() bool { return n.table.Lookup(restarted.key).Generation() != generation })
	if isKnown(restarted.cfg.ID, "") {
		t.Error("the new process has the round trip of the old one")
	}
	c.crash(crashed)
	c.run(2*distanceSweepPeriods*period, nil)
	if isKnown("", crashed.cfg.Zone) {
		t.Error("a zone without members has a round trip")
	}
}

func TestOneLateProbeShowsALongerRoute(t *testing.T) {
	c := formed(t, 3, 2, nil)
	n, other := c.nodes[0], c.nodes[1]
	c.crash(other)
	c.within(2*nextProbeTime, "a second attempt", func() bool { return len(n.prober.probes) == 1 && n.prober.probes[0].attemptCount == 2 })
	const roundTrip = period / 5
	probe := n.prober.probes[0]
	for _, attempt := range probe.attempts[:2] {
		ack := other.header()
		ack.Ack = attempt.sequence
		n.Handle(attempt.sentAt.Add(roundTrip), Inbound{Source: other.at, Network: "udp", Version: 1, Envelope: &ack})
	}
	if wait := n.distanceWait(n.table.Lookup(other.key)); wait < roundTrip {
		t.Errorf("the next probe waits for %v", wait)
	}
}
