package dns

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// wavering is a node whose view is current, then stale, and then current again.
type wavering struct{ hearsay.AnyNode }

func (n wavering) Views(context.Context) iter.Seq[*hearsay.View] {
	stale := *n.View()
	stale.Freshness = hearsay.FreshnessStale
	return slices.Values([]*hearsay.View{n.View(), &stale, n.View()})
}

func TestClosedPortRemovesASuspectOnlyFromACurrentZone(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, suspect := synthetic.Start(t, 0), member("a", "10.0.0.1").Member
		suspect.Status, suspect.Evidence, suspect.Accusers = hearsay.StatusSuspect, hearsay.EvidenceClosedPort, []string{"b", "self"}
		node.Set(suspect)
		rosters, err := hearsay.Rosters(t.Context(), wavering{node}, node.Metadata())
		if err != nil {
			t.Fatal(err)
		}
		z := newZone("c.test", "self")
		var got []string
		for roster := range rosters {
			z.advance(roster)
			answer, _ := ask(t, z, question("a.node.c.test.", dns.TypeA), overTCP)
			got = append(got, summary(answer))
		}
		if want := []string{"NXDOMAIN; SOA", "NOERROR; 10.0.0.1", "NXDOMAIN; SOA"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
