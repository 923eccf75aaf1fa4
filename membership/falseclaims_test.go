package membership

import (
	"math/rand/v2"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// falseClaim returns a random false record of a node, about its present generation or a later one:
// a death, a removal, or a successor at an address that does not answer.
func falseClaim(random *rand.Rand, about *testNode) hearsayv1.NodeRecord {
	rec := hearsayv1.NodeRecord{ID: about.cfg.ID, Generation: uint64(about.Generation())}
	if random.IntN(2) == 0 {
		rec.Generation += 1 << 32
	}
	switch random.IntN(3) {
	case 0:
		rec.Verdict = hearsayv1.VerdictDead
	case 1:
		rec.Verdict = hearsayv1.VerdictRemoved
	case 2:
		cfg := about.cfg.withDefaults()
		cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(1000)}}
		rec.Generation = uint64(records.NewGeneration(about.Generation().Counter()+1, random.Uint32()))
		rec.Version, rec.Owner = 1, ownerPartOf(&cfg, hearsayv1.NodeStatusUp).AppendTo(nil)
	}
	return rec
}

// For three seconds, a program with the cluster's key makes random false claims about all members,
// some of which have joined only just before. They find each other again.
func TestClusterRecoversFromFalseClaims(t *testing.T) {
	var longest time.Duration
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := 2 + random.IntN(5)
		c := newCluster(t, seed)
		c.grow(n)
		c.within(600*time.Millisecond, "all are Up", func() bool { return c.allSee(n, StatusUp) })
		c.run(time.Duration(random.IntN(3))*time.Second, nil)
		for range 30 {
			for _, to := range c.nodes {
				env := &hearsayv1.Envelope{Sender: 1, Generation: 1, Flags: uint32(hearsayv1.EnvelopeFlagNoRecord), Delta: &hearsayv1.MembershipDelta{}}
				for _, about := range c.nodes {
					if random.IntN(2) == 0 {
						env.Delta.Records = append(env.Delta.Records, falseClaim(random, about))
					}
				}
				to.Handle(c.now, Inbound{Source: addressOf(999), Network: "udp", Version: 1, Envelope: env})
				c.step(to)
			}
			c.run(100*time.Millisecond, nil)
		}
		took := c.within(108*time.Second, "all are Up again", func() bool { return c.allSee(n, StatusUp) })
		longest = max(longest, took)
	}
	t.Logf("at most %v", longest)
}
