package fault

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/state"
)

// Quarantine makes one selection of nodes ignore another for a time.
func Quarantine(by, targets string, d time.Duration) sim.Fault {
	return try(fmt.Sprintf("quarantine at %s: %s for %v", by, targets, d), by, func(c *sim.Cluster, n *sim.Node) error {
		return try("", targets, func(_ *sim.Cluster, target *sim.Node) error {
			if n == target {
				return nil
			}
			n.Impair() // its reports about the target are wrong on purpose
			return n.Quarantine(target, d)
		}).Apply(c)
	})
}

// Join makes nodes join the cluster of another node.
func Join(nodes, other string) sim.Fault {
	return try("join "+nodes+" to "+other, nodes, func(c *sim.Cluster, n *sim.Node) error {
		return each("", other, func(_ *sim.Cluster, other *sim.Node) { n.Join(other) }).Apply(c)
	})
}

// AwaitConverged makes nodes report when all members have the same view.
func AwaitConverged(nodes string) sim.Fault {
	return each("await convergence at "+nodes, nodes, func(_ *sim.Cluster, n *sim.Node) { n.AwaitConverged() })
}

// Update changes the record of nodes: each gets a new zone.
func Update(nodes string) sim.Fault {
	return try("update "+nodes, nodes, func(c *sim.Cluster, n *sim.Node) error {
		return n.SetZone(fmt.Sprintf("z%d", c.Now()/time.Millisecond))
	})
}

// WriteState makes one random node write one to three random changes of its
// replicated state.
func WriteState(nodes string, rng *rand.Rand) sim.Fault {
	return withNodes("write state at one of "+nodes, nodes, func(_ *sim.Cluster, selected []*sim.Node) error {
		n := selected[rng.IntN(len(selected))]
		for range 1 + rng.IntN(3) {
			if err := n.Write(randomChange(rng)); err != nil {
				return err
			}
		}
		return nil
	})
}

// WriteValue makes nodes write the same field of their replicated state: a value of a
// number of bytes. The monitor measures the time until all other nodes have it.
func WriteValue(nodes string, size int) sim.Fault {
	return try(fmt.Sprintf("write %d bytes at %s", size, nodes), nodes, func(c *sim.Cluster, n *sim.Node) error {
		value := fmt.Sprintf("%0*d", size, c.Now())
		err := n.Write(state.Change{Slot: state.Slot{Type: randomType, Field: 1}, Value: []byte(value[len(value)-size:])})
		c.Monitor().StateWritten(n)
		return err
	})
}

// randomType is a state type that no node knows.
const randomType = 77

// randomChange returns a change of one of few slots, so that most slots are written
// several times. Most values are small.
func randomChange(rng *rand.Rand) state.Change {
	ch := state.Change{
		Slot:     state.Slot{Type: randomType, Field: 1 + rng.Uint32N(3), Key: fmt.Sprint(rng.IntN(8))},
		Priority: state.Priority(rng.IntN(3)),
	}
	ch.Deleted = rng.IntN(4) == 0
	if ch.Deleted {
		return ch
	}
	length := rng.IntN(200)
	if rng.IntN(60) == 0 {
		length = 5000 // larger than a datagram
	}
	ch.Value = []byte(fmt.Sprint(rng.Uint64()) + strings.Repeat("v", length))
	return ch
}
