package membership

import "testing"

// A member that is rolled back reads only version 1, while the others still have the record of its previous process.
func TestNodesAnnounceWireVersion2AndSend1(t *testing.T) {
	c := formed(t, 5801, 3, nil)
	if m, _ := c.nodes[0].View().Get(c.nodes[1].cfg.ID); m.WireMin != 1 || m.WireMax != 2 {
		t.Fatalf("a member announces the versions %d to %d", m.WireMin, m.WireMax)
	}
	sent := 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		sent++
		if out.Version > 1 {
			t.Fatalf("%v gets version %d", out.Target, out.Version)
		}
	}
	c.run(5*period, nil)
	if sent == 0 {
		t.Error("nothing was sent")
	}
}
