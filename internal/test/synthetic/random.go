package synthetic

import (
	"math/rand/v2"

	"github.com/hearsay-gossip/hearsay"
)

// Disturb makes one random change to one of the first members of Member: to its status, health, generation or zone, or it
// calls publish. That can be for a generation that the view does not show yet.
func (n *Node) Disturb(random *rand.Rand, members int, publish func(hearsay.Member)) {
	m := Member(random.IntN(members))
	if known, ok := n.View().Get(m.ID); ok {
		m = known
	}
	switch random.IntN(9) {
	case 0, 1:
		m.Status = hearsay.Status(random.IntN(int(hearsay.StatusRemoved) + 1))
	case 2, 3:
		m.Status, m.Health = hearsay.StatusUp, hearsay.Health(random.IntN(int(hearsay.HealthUnhealthy)+1))
	case 4:
		m.Generation++
		m.Zone = Member(random.IntN(3)).Zone
	case 5:
		m.Generation++
		fallthrough
	default:
		publish(m)
		return
	}
	n.Set(m)
}
