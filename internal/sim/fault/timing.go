package fault

import (
	"fmt"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
)

// Every repeats a fault at an interval, the first time at once. until is a time
// since the beginning of the run.
func Every(interval, until time.Duration, repeated sim.Fault) sim.Fault {
	f := sim.Fault{Name: fmt.Sprintf("every %v: %s", interval, repeated.Name)}
	f.Apply = func(c *sim.Cluster) error {
		if interval <= 0 {
			return fmt.Errorf("interval = %v: give more than 0", interval)
		}
		if c.Now()+interval < until {
			c.After(interval, f)
		}
		return repeated.Apply(c)
	}
	return f
}

// All applies several faults at one instant, in order.
func All(faults ...sim.Fault) sim.Fault {
	names := make([]string, len(faults))
	for i, f := range faults {
		names[i] = f.Name
	}
	return sim.Fault{Name: strings.Join(names, "; "), Apply: func(c *sim.Cluster) error {
		for _, f := range faults {
			if err := f.Apply(c); err != nil {
				return err
			}
		}
		return nil
	}}
}

// Mark starts to measure the time until all running nodes agree.
func Mark(name string) sim.Fault {
	return action("mark "+name, func(c *sim.Cluster) { c.Monitor().Mark(name) })
}

// Measure counts the traffic of a period.
func Measure(name string, d time.Duration) sim.Fault {
	return action(fmt.Sprintf("measure %s for %v", name, d), func(c *sim.Cluster) {
		end := c.Traffic().Open(name)
		c.After(d, action("end measure "+name, func(*sim.Cluster) { end() }))
	})
}
