package scenario

import (
	"fmt"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/internal/sim/fault"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// largeCluster is the size from which clusters start converged, except in scenarios
// about joining.
const largeCluster = 256

// start sets the options for the start of the cluster. It returns the time after
// which the cluster has formed and is quiet.
func (p *Plan) start(nodes int) time.Duration {
	if nodes >= largeCluster {
		p.Options.Converged = true
		return 5 * time.Second
	}
	return p.join()
}

// join is start for clusters that cannot start converged.
func (p *Plan) join() time.Duration {
	p.Options.StartSpread = 2 * time.Second
	return 15 * time.Second
}

// quietWindow is the traffic window at the end of a run.
const quietWindow = "quiet"

// endQuiet extends the run by a pause and 10 s in which the cluster must be quiet.
func (p *Plan) endQuiet(pause time.Duration) {
	const length = 10 * time.Second
	p.at(p.Length+pause, fault.Measure(quietWindow, length))
	p.Length += pause + length
	p.Expect = append(p.Expect, converged(), quiet())
}

func nodeID(index, nodes int) string {
	return fmt.Sprintf("n%0*d", len(strconv.Itoa(nodes-1)), index)
}

// lan returns the link of a local network.
func lan() memory.Link { return lossy(0) }

// lossy returns the link of a local network that loses a share of the datagrams.
func lossy(share float64) memory.Link {
	return memory.Link{Latency: sim.DefaultLatency, Spread: sim.DefaultLatency, Loss: share}
}

// heal ends splits and cuts, and starts to measure the time until all nodes agree.
func heal() sim.Fault { return fault.All(fault.Heal(), fault.Mark("healed")) }
