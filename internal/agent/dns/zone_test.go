package dns

import (
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestUnreachableMemberLeavesTheZoneAndReturns(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, suspect := synthetic.Start(t, 0), member("a", "10.0.0.1").Member
		suspect.Status = hearsay.StatusSuspect
		node.Set(suspect)
		rosters, err := members.Updates(t.Context(), node)
		if err != nil {
			t.Fatal(err)
		}
		z := newZone("c.test", "self")
		var got []string
		for roster := range rosters {
			z.advance(roster)
			answer, _ := ask(t, z, question("a.node.c.test.", dns.TypeA), overTCP)
			if got = append(got, summary(answer)); len(got) == 3 {
				break
			}
			suspect.Unreachable = !suspect.Unreachable
			node.Set(suspect)
		}
		if want := []string{"NOERROR; 10.0.0.1", "NXDOMAIN; SOA", "NOERROR; 10.0.0.1"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestSimulatedStaleZonePutsAnsweringMembersFirst(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		for _, size := range []struct{ left, all int }{{1, 2}, {1, 3}, {2, 5}} {
			config := func(int) hearsay.Config { return hearsay.Config{Services: map[string]string{"http": "80"}} }
			c, err := sim.New(sim.Options{Nodes: size.all, Seed: seed, Config: config})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			run := func() {
				if err := c.Run(time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			run()
			z, survivor := newZone("c.test", "self"), c.Nodes()[0]
			survivor.Go(func() { z.follow(t.Context(), survivor) })
			for _, n := range c.Nodes()[size.left:] {
				n.CrashFor(70 * time.Second)
			}
			run()
			wantFirst(t, z, survivor.View(), size.left, size.all)
			run()
			wantFirst(t, z, survivor.View(), size.all, size.all)
		}
	})
}

// wantFirst checks that each answer has all members, and the live ones in front, in any order.
func wantFirst(t *testing.T, z *zone, view *hearsay.View, live, all int) {
	t.Helper()
	isLive, wasFirst := map[string]bool{}, map[string]bool{}
	for m := range view.Members() {
		isLive[m.Endpoints[0].Address.Addr().String()] = true
		isLive[m.ID+".node.c.test."] = true
	}
	for range 100 {
		addresses, _ := ask(t, z, question("http.service.c.test.", dns.TypeA), overTCP)
		services, _ := ask(t, z, question("http.service.c.test.", dns.TypeSRV), overTCP)
		if len(addresses.Answer) != all || len(services.Answer) != all {
			t.Fatalf("want %d records, got %v and %v", all, addresses.Answer, services.Answer)
		}
		wasFirst[addresses.Answer[0].String()] = true
		for i := range all {
			a, srv, want := addresses.Answer[i].(*dns.A), services.Answer[i].(*dns.SRV), i < live
			if isLive[a.A.String()] != want || isLive[srv.Target] != want || (srv.Priority == 1) != want {
				t.Fatalf("want %v first, got %v and %v", isLive, addresses.Answer, services.Answer)
			}
		}
	}
	if len(wasFirst) != live {
		t.Errorf("of %d live members, only %v come first", live, wasFirst)
	}
}
