package membership

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// quarantined returns the names in the last TopologyUpdated.
func (n *testNode) quarantined() []string {
	updates := eventsOf[TopologyUpdated](n)
	return updates[len(updates)-1].Quarantined
}

func TestQuarantineIgnoresAndHidesAMember(t *testing.T) {
	address := addressOf(4)
	for _, test := range []struct {
		name   string
		target QuarantineTarget
		names  []string
	}{
		{"ID", QuarantineTarget{ID: "node-004"}, []string{"node-004"}},
		{"address", QuarantineTarget{Address: address}, []string{"10.0.0.4:7946", "node-004"}},
		{"prefix", QuarantineTarget{Prefix: netip.MustParsePrefix("10.0.0.4/32")}, []string{"10.0.0.4/32", "node-004"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := formed(t, 70, 5, nil)
			n, other, target := c.nodes[0], c.nodes[1], c.nodes[4]
			if err := n.Quarantine(c.now, test.target, 20*time.Second); err != nil {
				t.Fatal(err)
			}
			c.step(n)
			c.spy = func(from *testNode, out Outbound, _ int) {
				if from == n && out.Target == address {
					t.Fatalf("the node sends %+v to the target", out.Envelope)
				}
			}
			handled := n.Stats().EnvelopesHandled
			c.ask(n, target.at, target.header())
			if s := n.Stats(); s.EnvelopesHandled != handled || s.QuarantinedInputs != 1 {
				t.Errorf("%d envelopes of the target were handled, %d dropped", s.EnvelopesHandled-handled, s.QuarantinedInputs)
			}
			if n.statusOf("node-004") != StatusUnknown || n.View().Len() != 4 {
				t.Errorf("the target is visible:\n%v", n.View())
			}
			if got := n.quarantined(); !slices.Equal(got, test.names) {
				t.Errorf("the event lists %q, want %q", got, test.names)
			}
			c.run(19*time.Second, nil)
			if n.View().Len() != 4 || other.View().Len() != 5 || n.table.Digest() != other.table.Digest() || n.View().Hash == other.View().Hash {
				t.Errorf("after 19 s the node sees\n%v\nand another one\n%v", n.View(), other.View())
			}
			c.spy = nil
			c.within(time.Second+showTime, "the target is visible again", func() bool { return c.allSee(5, StatusUp) })
			if got := n.quarantined(); len(got) != 0 {
				t.Errorf("after the quarantine, the event lists %q", got)
			}
		})
	}
}

func TestReleaseEndsAQuarantine(t *testing.T) {
	c := formed(t, 71, 4, nil)
	n, target := c.nodes[0], QuarantineTarget{ID: "node-002"}
	if n.Release(c.now, target) {
		t.Error("Release returns true without a quarantine")
	}
	if err := n.Quarantine(c.now, target, time.Hour); err != nil {
		t.Fatal(err)
	}
	c.step(n)
	c.run(5*time.Second, nil)
	if !n.Release(c.now, target) {
		t.Fatal("Release returns false")
	}
	c.step(n)
	if !c.allSee(4, StatusUp) || len(n.View().Quarantines) != 0 {
		t.Errorf("after Release the node sees\n%v", n.View())
	}
}

func TestQuarantineTargetIncludesAddressesInAnyForm(t *testing.T) {
	for _, test := range []struct {
		target  QuarantineTarget
		address string
		want    bool
	}{
		{QuarantineTarget{Prefix: netip.MustParsePrefix("10.1.0.0/16")}, "10.1.2.3:7946", true},
		{QuarantineTarget{Prefix: netip.MustParsePrefix("10.1.2.3/16")}, "10.1.9.9:1", true},
		{QuarantineTarget{Prefix: netip.MustParsePrefix("10.1.0.0/16")}, "10.2.0.1:7946", false},
		{QuarantineTarget{Prefix: netip.PrefixFrom(netip.MustParseAddr("::ffff:10.1.0.0"), 112)}, "10.1.2.3:7946", true},
		{QuarantineTarget{Prefix: netip.MustParsePrefix("fe80::/10")}, "[fe80::1%eth0]:7946", true},
		{QuarantineTarget{Prefix: netip.MustParsePrefix("fe80::/10")}, "[fd00::1]:7946", false},
		{QuarantineTarget{Address: netip.MustParseAddrPort("[::ffff:10.1.2.3]:7946")}, "10.1.2.3:7946", true},
		{QuarantineTarget{Address: netip.MustParseAddrPort("10.1.2.3:7946")}, "10.1.2.3:7947", false},
	} {
		target, err := test.target.normal()
		if got := target.covers(netip.MustParseAddrPort(test.address)); err != nil || got != test.want {
			t.Errorf("%v includes %s: %v, want %v; error %v", test.target, test.address, got, test.want, err)
		}
	}
}

func TestViewListsQuarantinesAtOnce(t *testing.T) {
	c := formed(t, 74, 3, nil)
	n := c.nodes[0]
	id, prefix := QuarantineTarget{ID: "node-002"}, QuarantineTarget{Prefix: netip.MustParsePrefix("192.0.2.0/24")}
	quarantine := func(target QuarantineTarget, d time.Duration) time.Time {
		t.Helper()
		if err := n.Quarantine(c.now, target, d); err != nil {
			t.Fatal(err)
		}
		c.step(n)
		return c.wall().Add(d)
	}
	expect := func(when string, want ...Quarantine) {
		t.Helper()
		if got := n.View().Quarantines; !slices.EqualFunc(got, want, Quarantine.equal) {
			t.Errorf("%s: the view lists %v, want %v", when, got, want)
		}
	}
	before := n.View()
	first := Quarantine{id, quarantine(id, time.Minute)}
	expect("after one call", first)
	second := Quarantine{prefix, quarantine(prefix, 5*time.Second)}
	extended := Quarantine{id, quarantine(id, time.Hour)}
	expect("after another duration for the first target", second, extended)
	if len(before.Quarantines) != 0 {
		t.Errorf("an older view lists %v", before.Quarantines)
	}
	c.run(5*time.Second, nil)
	expect("after the end of one quarantine", extended)
	// The harness has checked that the events lead to the same view.
	if built := n.builder.View(); !built.Equal(n.View()) {
		t.Errorf("the events lead to\n%v\nwant\n%v", built, n.View())
	}
}

func TestMemberInQuarantineOfAllMembersIsHiddenEverywhere(t *testing.T) {
	c := formed(t, 72, 5, nil)
	for _, n := range c.nodes[:4] {
		if err := n.Quarantine(c.now, QuarantineTarget{ID: "node-004"}, time.Hour); err != nil {
			t.Fatal(err)
		}
		c.step(n)
	}
	c.run(20*time.Second, nil)
	for _, n := range c.nodes[:4] {
		if n.View().Len() != 4 || n.View().Hash != c.nodes[0].View().Hash {
			t.Errorf("%s sees\n%v", n.cfg.ID, n.View())
		}
	}
}

func TestInvalidQuarantineIsRefused(t *testing.T) {
	c := formed(t, 73, 2, nil)
	n := c.nodes[0]
	for name, target := range map[string]QuarantineTarget{
		"no field":                    {},
		"two fields":                  {ID: "x", Address: addressOf(9)},
		"the node itself":             {ID: n.cfg.ID},
		"the address of the node":     {Address: n.at},
		"a range with the node in it": {Prefix: netip.PrefixFrom(n.at.Addr(), 8)},
		"an invalid prefix":           {Prefix: netip.PrefixFrom(n.at.Addr(), 99)},
		"a long ID":                   {ID: string(make([]byte, 65))},
	} {
		if err := n.Quarantine(c.now, target, time.Second); !errors.Is(err, ErrInvalidQuarantine) {
			t.Errorf("%s: error %v", name, err)
		}
	}
	if err := n.Quarantine(c.now, QuarantineTarget{ID: "x"}, 0); !errors.Is(err, ErrInvalidQuarantine) {
		t.Errorf("no duration: error %v", err)
	}
	if len(n.quarantine.entries) != 0 {
		t.Errorf("%d quarantines are in force after errors", len(n.quarantine.entries))
	}
	for i := range 1025 {
		target := QuarantineTarget{Address: netip.AddrPortFrom(netip.MustParseAddr("9.9.9.9"), uint16(i+1))}
		err := n.Quarantine(c.now, target, time.Hour)
		if errors.Is(err, ErrInvalidQuarantine) != (i == 1024) {
			t.Fatalf("quarantine %d: error %v", i+1, err)
		}
	}
}
