package membership

import (
	"net/netip"
	"testing"
)

func TestCheckupTellsMembersApart(t *testing.T) {
	c := formed(t, 4715, 4, nil)
	c.nodes[1].AnswerCheckups(func(_ Instant, maxBytes int) []byte { return make([]byte, maxBytes) })
	c.crash(c.nodes[3])
	k := c.nodes[0].StartCheckup(c.now)
	if c.step(c.nodes[0]); c.nodes[0].StartCheckup(c.now) != k {
		t.Error("two checkups run")
	}
	c.within(checkupRounds*gossipInterval+period, "the checkup ends", func() bool { return k.IsDone })
	for _, a := range k.Answers {
		if len(k.Answers) != 3 || a.HasAnswered == (a.ID == c.nodes[3].cfg.ID) || len(a.Report) > 1000 != (a.ID == c.nodes[1].cfg.ID) {
			t.Errorf("%s: answered %v, %d bytes", a.ID, a.HasAnswered, len(a.Report))
		}
	}
}

func TestReportIsNoLongerThanItsQuestion(t *testing.T) {
	c := formed(t, 4716, 2, nil)
	n, in := probeOf(c)
	in.Source = netip.MustParseAddrPort("192.0.2.1:1")
	n.AnswerCheckups(func(Instant, int) []byte { return make([]byte, 500) })
	for padding, want := range map[int]int{100: 0, 600: 1} {
		in.Envelope.Checkup = make([]byte, padding)
		if n.Handle(c.now, in); len(n.Outbound()) != want {
			t.Errorf("%d answers to a question of %d bytes", len(n.Outbound()), padding)
		}
	}
}
