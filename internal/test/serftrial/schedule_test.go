//go:build linux

package serftrial

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial/control"
)

// The modes after each of the four rolling restarts. All clusters begin with plain memberlist.
var (
	thereAndBack = []Mode{Both, Alone, Both, Plain}
	baseline     = []Mode{Plain, Plain, Plain, Plain}
)

// restart is the restart of one member, at its old address and with its old tags.
type restart struct {
	member, seed int
	isKill       bool
	// down is the time without a process, and pause the time from its Join to the next restart.
	down, pause time.Duration
}

// schedule has the restarts of each step.
type schedule [][]restart

// newSchedule restarts the members in a random order in each step, and kills half of them. With
// slowReturns, half of the killed members return at about the time at which the others declare them
// dead, which is 3 to 5 s after the kill with hearsay and 5 to 7 s with memberlist. All other members
// return at once or within a second.
func newSchedule(seed uint64, size int, slowReturns bool) schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(least, most time.Duration) time.Duration {
		return least + time.Duration(random.Int64N(int64(most-least)))
	}
	steps := make(schedule, len(thereAndBack))
	for step := range steps {
		ways := random.Perm(size)
		for i, member := range random.Perm(size) {
			r := restart{member: member, seed: (member + 1 + random.IntN(size-1)) % size, isKill: ways[i]%2 == 0}
			if slowReturns && ways[i]%4 == 0 {
				r.down = between(3*time.Second, 7*time.Second)
			} else if random.IntN(2) == 0 {
				r.down = between(0, time.Second)
			}
			r.pause = between(200*time.Millisecond, time.Second)
			steps[step] = append(steps[step], r)
		}
	}
	return steps
}

// run starts plain members in an empty cluster, and restarts them once for each mode. Each step ends
// when the cluster passes its check. The result has the time of each step, with that of the check.
func (s schedule) run(c *Cluster, modes []Mode) (steps []span, err error) {
	if err := fillChattering(c, slices.Repeat([]Mode{Plain}, len(s[0]))); err != nil {
		return nil, err
	}
	for i, restarts := range s {
		began := time.Now().UnixNano()
		for _, r := range restarts {
			if err := r.run(c, modes[i]); err != nil {
				return steps, err
			}
		}
		if err := Eventually(c.Check); err != nil {
			return steps, err
		}
		steps = append(steps, span{began, time.Now().UnixNano()})
	}
	return steps, nil
}

func (r restart) run(c *Cluster, mode Mode) error {
	old := c.Members[r.member]
	stop := old.Leave
	if r.isKill {
		stop = old.Kill
	}
	if err := stop(); err != nil {
		return err
	}
	time.Sleep(r.down)
	if _, err := c.Restart(r.member, mode, r.seed); err != nil {
		return err
	}
	_, err := c.Members[r.member].Do(control.Chatter, "")
	time.Sleep(r.pause)
	return err
}

// fillChattering fills a cluster with members that send user events.
func fillChattering(c *Cluster, modes []Mode) error {
	if err := c.Fill(modes); err != nil {
		return err
	}
	for _, p := range c.Members {
		if _, err := p.Do(control.Chatter, ""); err != nil {
			return err
		}
	}
	return nil
}
