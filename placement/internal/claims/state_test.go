package claims

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/internal/shardset"
)

// modelMembers is the number of members in a handoverModel.
const modelMembers = 3

// handoverModel has the claims of one shard, in a time so short that nothing expires.
type handoverModel [modelMembers]modelMember

type modelMember struct {
	*State
	// inbox has the published claims that are on their way from each member, and seen the last ones that have arrived.
	inbox [modelMembers][]publishedClaim
	seen  [modelMembers]publishedClaim
	// offers are on their way to this member.
	offers []uint64
}

type publishedClaim struct {
	isClaimed bool
	fence     uint64
}

// review is gossipLease.review of package placement, for a member in contact.
func (m *handoverModel) review(i int) {
	c, others := &m[i], shardset.New(1)
	for _, p := range c.seen {
		c.NoteFence(p.fence)
		if p.isClaimed {
			others.Add(0)
		}
	}
	c.Reviews++
	c.GiveUp(others, shardset.New(1))
	c.ClaimFree(others, 1)
	c.Take(others, true, 1)
	for j := range m {
		if j != i {
			m[j].inbox[i] = append(m[j].inbox[i], publishedClaim{c.Claimed.Has(0), c.GreatestFence})
		}
	}
}

// deliver lets member i see the last of some claims of member j.
func (m *handoverModel) deliver(i, j, count int) {
	if c := &m[i]; count > 0 {
		c.seen[j], c.inbox[j] = c.inbox[j][count-1], c.inbox[j][count:]
		m.review(i)
	}
}

// handoverSteps are the things that member i can do, with another member j.
var handoverSteps = []struct {
	name string
	do   func(m *handoverModel, i, j int)
}{
	{"owns", func(m *handoverModel, i, _ int) { m[i].Owned.Add(0); m.review(i) }},
	{"disowns", func(m *handoverModel, i, _ int) { m[i].Owned.Remove(0); m.review(i) }},
	{"hears some", func(m *handoverModel, i, j int) { m.deliver(i, j, len(m[i].inbox[j])/2) }},
	{"hears all", func(m *handoverModel, i, j int) { m.deliver(i, j, len(m[i].inbox[j])) }},
	{"converges", func(m *handoverModel, i, _ int) {
		review := m[i].Reviews
		for j := range m {
			m.deliver(j, i, len(m[j].inbox[i]))
			m.deliver(i, j, len(m[i].inbox[j]))
		}
		m[i].ConfirmUpTo(review)
		m.review(i)
	}},
	{"releases", func(m *handoverModel, i, j int) {
		if fence, _ := m[i].Release(0, fmt.Sprint(j)); fence != 0 {
			m[j].offers = append(m[j].offers, fence)
		}
	}},
	{"takes", func(m *handoverModel, i, _ int) {
		if c := &m[i]; len(c.offers) > 0 {
			c.NoteRelease(0, c.offers[0])
			c.offers = c.offers[1:]
			m.review(i)
		}
	}},
}

// playHandovers plays steps, each with its index in handoverSteps, i and j. It counts the offers that have made a holder.
func playHandovers(steps [][3]int, hasHandover, isSharded bool) (taken int, hasTwoHolders bool) {
	var m handoverModel
	for i := range m {
		m[i].State = New(1, hasHandover)
		m[i].KeepsUntilRelease = isSharded
	}
	for _, s := range steps {
		c := &m[s[1]]
		offers, wasHeld := len(c.offers), c.Held.Has(0)
		handoverSteps[s[0]].do(&m, s[1], s[2])
		if len(c.offers) < offers && !wasHeld && c.Held.Has(0) {
			taken++
		}
		holders := 0
		for i := range m {
			holders += m[i].Held.Count()
		}
		if holders > 1 {
			return taken, true
		}
	}
	return taken, false
}

func TestHandoversInAnyOrderLeaveOneHolder(t *testing.T) {
	rng, steps := rand.New(rand.NewPCG(testenv.Seed(1), 0)), make([][3]int, 150)
	handovers := 0
	for run := range 6000 {
		for at := range steps {
			i := rng.IntN(modelMembers)
			steps[at] = [3]int{rng.IntN(len(handoverSteps)), i, (i + 1 + rng.IntN(modelMembers-1)) % modelMembers}
		}
		hasHandover, isSharded := run%3 > 0, run%3 > 1
		if taken, hasTwoHolders := playHandovers(steps, hasHandover, isSharded); !hasTwoHolders {
			handovers += taken
			continue
		}
		for at := len(steps) - 1; at >= 0; at-- {
			fewer := slices.Concat(steps[:at], steps[at+1:])
			if _, hasTwoHolders := playHandovers(fewer, hasHandover, isSharded); hasTwoHolders {
				steps, at = fewer, len(fewer)
			}
		}
		for _, s := range steps {
			t.Logf("%d %s (%d)", s[1], handoverSteps[s[0]].name, s[2])
		}
		t.Fatalf("two holders in run %d; handover %t, sharded %t", run, hasHandover, isSharded)
	}
	if handovers < 100 {
		t.Errorf("only %d offers have made a holder, so the runs show little", handovers)
	}
}

// Between the claim and its confirmation, another member has held the shard and withdrawn its claim again.
func TestTokenIsAboveThoseOfHoldersThatWereNeverSeen(t *testing.T) {
	clockFence, none := uint64(1000), shardset.New(2)
	c := New(2, true)
	c.Reviews = 1
	c.Owned.Add(0)
	c.Owned.Add(1)
	c.ClaimFree(none, clockFence)
	c.GreatestFence, c.OthersFence = 1005, 1005
	c.ConfirmUpTo(1)
	c.Take(none, true, clockFence)
	if first, second := c.taken[0].Load(), c.taken[1].Load(); first != 1006 || second != 1006 || c.GreatestFence != 1006 {
		t.Errorf("the tokens are %d and %d, and the published one is %d, want 1006", first, second, c.GreatestFence)
	}
}
