package membership

import (
	"fmt"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// A member claims greater versions of another member's state, ten times a second.
func TestClaimsCauseFewTransfers(t *testing.T) {
	onlyWithoutRace(t)
	const nodes, size, periods, pause = 8, 20_000, 30, 1 + 20_000/replacedBytes
	for name, claim := range map[string]func(c *cluster, to, liar, owner *testNode, i uint64){
		"GC versions": func(c *cluster, to, liar, owner *testNode, i uint64) {
			c.claimState(to, liar, owner, state.Delta{GCVersion: i << 20, LatestVersion: i << 20})
		},
		"state versions": func(c *cluster, to, liar, owner *testNode, i uint64) {
			rec := owner.table.Self().Record()
			rec.StateVersion = i << 20
			c.hearsay(to, liar, rec)
		},
		"false hashes": func(c *cluster, _, liar, owner *testNode, i uint64) {
			version := owner.OwnState().LatestVersion()
			owner.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
				Sender: liar.key, Generation: liar.nonce, Sequence: 1, SyncRequest: &hearsayv1.SyncRequest{
					States: []hearsayv1.StateRequest{{Owner: owner.key, Generation: uint64(owner.Generation()), From: version, Hash: i}},
				},
			}})
			c.step(owner)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 3410, nodes, nil)
			owner, liar := c.nodes[7], c.nodes[6]
			c.write(owner, field(1, "", strings.Repeat("x", size)), field(2, "", "y"))
			c.stateWithin(300*time.Millisecond, "the state is everywhere")
			c.run(pause*time.Second, nil)
			before := 0
			for _, n := range c.nodes {
				before -= n.bytes
			}
			for i := range uint64(10 * periods) {
				claim(c, c.nodes[i%6], liar, owner, i+1)
				c.run(100*time.Millisecond, nil)
			}
			sent := before
			for _, n := range c.nodes {
				sent += n.bytes
			}
			transfers := float64(sent) / (size * (nodes - 1))
			t.Logf("%.1f transfers to each node, %d replacements", transfers, owner.Stats().StateReplaced)
			if transfers > 1.5*(periods/pause+1) {
				t.Errorf("%d claims cause %.1f transfers of the state to each node", 10*periods, transfers)
			}
			c.stateWithin(550*time.Millisecond, "the owner's state is everywhere")
			c.check()
		})
	}
}

// A member invents others and claims that they have written state.
func TestMissingStateIsGivenUp(t *testing.T) {
	onlyWithoutRace(t)
	const invented = 2000
	c := formed(t, 3411, 3, nil)
	delta := &hearsayv1.MembershipDelta{}
	for i := range invented {
		rec := recordOf(fmt.Sprintf("invented-%d", i), 1)
		rec.StateVersion = 5
		delta.Records = append(delta.Records, rec)
	}
	n, liar := c.nodes[0], c.nodes[1]
	n.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: liar.key, Generation: liar.nonce, Delta: delta,
	}})
	c.step(n)
	if gaps := n.Stats().StateGaps; gaps < invented {
		t.Fatalf("%d gaps", gaps)
	}
	c.run(30*time.Second, nil)
	asked := n.Stats().StateRequests
	c.run(10*time.Second, nil)
	if s := n.Stats(); s.StateGaps > 0 || s.StateRequests > asked {
		t.Errorf("%d gaps remain, and %d requests were sent in 10 s", s.StateGaps, s.StateRequests-asked)
	}
}
