package dns

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestUnreachableMemberLeavesTheZoneAndReturns(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, suspect := synthetic.Start(t, 0), member("a", "10.0.0.1").Member
		suspect.Status = hearsay.StatusSuspect
		node.Set(suspect)
		rosters, err := hearsay.Rosters(t.Context(), node, node.Metadata())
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
