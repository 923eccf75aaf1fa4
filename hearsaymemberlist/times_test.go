package hearsaymemberlist

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"
)

var (
	timedMembers = flag.Int("members", 8, "the size of the cluster in TestNewsArrivesInTime")
	timedSamples = flag.Int("samples", 3, "how often TestNewsArrivesInTime measures each time")
)

// In virtual time no member waits for a core, so these are the times of the protocols alone.
func TestNewsArrivesInTime(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) {
			p.conf.RetransmitMult, p.conf.LogOutput, p.conf.Ping, p.conf.EnableCompression = 4, io.Discard, nil, false
		}
		for host := 1; host <= *timedMembers; host++ {
			c.start(fmt.Sprint("n", host), host, mode)
			time.Sleep(100 * time.Millisecond)
		}
		c.awaitComplete()

		took, freeHost := map[string][]time.Duration{}, *timedMembers+1
		// measure makes a change to a random member, and waits until all show it.
		measure := func(what string, limit time.Duration, change func(*program) (isShown func(*program) bool)) {
			time.Sleep(5*time.Second + time.Duration(c.random.Int64N(int64(2*time.Second))))
			began := time.Now()
			isShown := change(c.running[c.random.IntN(len(c.running))])
			c.await(limit-time.Since(began), what, isShown)
			took[what] = append(took[what], time.Since(began))
		}
		for sample := range *timedSamples {
			measure("new Meta", 200*time.Millisecond, func(p *program) func(*program) bool {
				p.locked(func() { p.meta = fmt.Sprint("sample ", sample) })
				go p.UpdateNode(time.Second) // in the mode Both, it waits for the original
				return c.isComplete
			})
			var crashed *program
			measure("a crash", crashLimit, func(p *program) func(*program) bool {
				crashed = p
				c.kill(p)
				return func(other *program) bool { return other.NumMembers() == len(c.running) }
			})
			c.start(crashed.conf.Name, crashed.host, mode)
			c.awaitComplete()
			measure("a new address", 2*time.Second, func(p *program) func(*program) bool {
				c.kill(p)
				c.start(p.conf.Name, freeHost, mode)
				freeHost++
				return c.isComplete
			})
		}
		for what, all := range took {
			slices.Sort(all)
			c.Logf("all see %s after %v (median) and %v (worst)", what, all[len(all)/2], all[len(all)-1])
		}
	})
}
