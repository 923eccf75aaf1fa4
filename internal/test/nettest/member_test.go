package nettest

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// invented returns the record of a node that does not exist, at an address.
func invented(id string, at netip.AddrPort) hearsayv1.NodeRecord {
	part := hearsayv1.OwnerPart{Status: hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1}
	for _, network := range []string{"udp", "quic"} {
		part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{Transport: network, IP: at.Addr().AsSlice(), Port: uint32(at.Port())})
	}
	return hearsayv1.NodeRecord{ID: id, Generation: uint64(records.NewGeneration(1, 5)), Version: 1, Owner: part.AppendTo(nil)}
}

// falseClaims returns envelopes with false statements about a node: the greatest generation that is
// accepted, a successor at another address, a removal, and a deletion of its replicated state.
func falseClaims(about *testNode) map[string]hearsayv1.Envelope {
	record := func(rec hearsayv1.NodeRecord) hearsayv1.Envelope {
		rec.ID = about.ID()
		return hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}}
	}
	greatest := records.NewGeneration(records.CounterLimit(time.Now())-1, 1)
	successor := invented(about.ID(), netip.MustParseAddrPort("127.0.0.1:1"))
	successor.Generation = uint64(about.Generation()) + 1<<32
	return map[string]hearsayv1.Envelope{
		"a greater generation": record(hearsayv1.NodeRecord{Generation: uint64(greatest), Verdict: hearsayv1.VerdictDead}),
		"a successor":          record(successor),
		"a removal":            record(hearsayv1.NodeRecord{Generation: uint64(about.Generation()), Verdict: hearsayv1.VerdictRemoved}),
		"deleted state": {State: []hearsayv1.StateDelta{{
			Owner: wire.Key(about.ID()), Generation: uint64(about.Generation()), To: 1000, Latest: 1000, GCVersion: 1000,
		}}},
	}
}

// A program with a valid key or certificate, but without a record of its own, makes false statements
// about all members. Each member corrects them.
func TestFalseClaimsHaveNoLastingEffect(t *testing.T) {
	for name, start := range map[string]func(t *lab) ([]*testNode, transport.Opener){
		"udp": func(t *lab) ([]*testNode, transport.Opener) {
			nodes := startCluster(t, 3)
			return nodes, udp.Config{Conn: listen(t), Keys: nodes[0].keys}
		},
		"quic": func(t *lab) ([]*testNode, transport.Opener) {
			s := newQUICCluster(t, 3, nil)
			return s.nodes, s.config("hostile")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *lab) {
				nodes, opener := start(t)
				for _, b := range nodes {
					if err := b.SetHealth(hearsay.HealthHealthy); err != nil {
						t.Fatal(err)
					}
				}
				hostile, err := opener.Open(transport.LocalNode{NodeID: "hostile", Cluster: clusterName})
				if err != nil {
					t.Fatal(err)
				}
				defer hostile.Close()
				for _, claim := range []string{"a greater generation", "a successor", "a removal", "deleted state"} {
					nodesAreHealthy(t, nodes...)
					handled := make([]uint64, len(nodes))
					for i, b := range nodes {
						handled[i] = b.Stats().Membership.EnvelopesHandled
					}
					for i := range 10 {
						for _, about := range nodes {
							env := falseClaims(about)[claim]
							env.Sender, env.Generation, env.Flags = wire.Key("hostile"), 1, uint32(hearsayv1.EnvelopeFlagNoRecord)
							for _, to := range nodes {
								if err := hostile.Send(transport.Outbound{Target: to.LocalAddr(), Envelope: &env}); err != nil {
									t.Fatalf("%s, attempt %d: %v", claim, i, err)
								}
							}
						}
					}
					for i, b := range nodes {
						await(t, claim+" arrives", func() bool { return b.Stats().Membership.EnvelopesHandled >= handled[i]+20 })
					}
					waitPeriods(2) // the views show the claims, or not
				}
				nodesAreHealthy(t, nodes...)
				for _, b := range nodes {
					if err := b.Err(); err != nil {
						t.Errorf("%s has ended: %v", b.ID(), err)
					}
					if stats := b.Stats().Membership; stats.Generations == 0 || stats.StateReplaced == 0 {
						t.Errorf("%s has corrected its generation %d times, and its state %d times", b.ID(), stats.Generations, stats.StateReplaced)
					}
				}
			})
		})
	}
}

// nodesAreHealthy waits until each node shows exactly these nodes, all up and healthy.
func nodesAreHealthy(t *lab, nodes ...*testNode) {
	t.Helper()
	await(t, "all nodes show all others up and healthy", func() bool {
		for _, b := range nodes {
			for m := range b.View().Members() {
				if m.Health != hearsay.HealthHealthy {
					return false
				}
			}
			if !hasView(b, nodes) {
				return false
			}
		}
		return true
	})
}
