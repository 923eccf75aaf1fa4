package sharded

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestDrainWaitsForTheOnlyOtherMember(t *testing.T) {
	for _, test := range []struct {
		before, pause time.Duration // from the begin of the pause to Drain, and to its end
		wantsError    bool
	}{{0, 10 * time.Second, false}, {10 * time.Second, 20 * time.Second, false}, {0, time.Hour, true}, {10 * time.Minute, time.Hour, true}} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "precious")
		nodes[1].Pause(test.pause)
		c.run(test.before)
		err := c.drain(nodes[0], 30*time.Second)
		if hasMoved := c.stores[nodes[1].ID()]["a"] != nil; hasMoved == test.wantsError || test.wantsError != (err != nil) ||
			err != nil && !strings.Contains(err.Error(), nodes[1].ID()+" does not answer") {
			t.Errorf("%+v: the key has moved: %v; Drain: %v", test, hasMoved, err)
		}
	}
}

func TestMembersThatStopTogetherWaitForOneThatIsAway(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 1})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "precious")
	nodes[2].Pause(30 * time.Second)
	c.run(10 * time.Second)
	nodes[1].Go(func() { _ = nodes[1].Drain(nodes[1].Context(time.Minute)) })
	c.run(time.Second)
	if err := c.drain(nodes[0], time.Minute); err != nil || c.stores[nodes[2].ID()]["a"] == nil {
		t.Errorf("Drain returns %v, and the member that has returned has %q", err, c.stores[nodes[2].ID()])
	}
}

func TestDrainWaitsForAMemberThatStartsAgain(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		c := simulate(t, setup{seed: seed, nodes: 2, copies: 2, shards: 1, link: sim.Link{Latency: 100 * time.Millisecond}})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "precious")
		nodes[1].CrashFor(15 * time.Second)
		if err := c.drain(nodes[0], time.Minute); err != nil || c.stores[nodes[1].ID()]["a"] == nil || !nodes[1].Joined() {
			t.Errorf("%v: Drain returns %v, and the new process has %q", c.Now(), err, c.stores[nodes[1].ID()])
		}
	})
}

// The disk keeps the change, and the other member, which returns without it, waits for that disk.
func TestDurableMemberStopsWithoutTheOnlyOtherOne(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: disks{}.wrap})
	nodes := c.roles("a")
	c.must(http.MethodPut, nodes[0], "a", "x")
	nodes[1].Pause(time.Minute)
	c.run(15 * time.Second)
	c.must(http.MethodDelete, nodes[0], "a", "")
	if err := c.stop(nodes[0]); err != nil {
		t.Errorf("Drain: %v", err)
	}
	c.run(time.Minute)
	c.expect(http.MethodGet, nodes[1], "a", "", http.StatusServiceUnavailable, "waits for the data")
	nodes[0].Start()
	c.expect(http.MethodGet, nodes[1], "a", "", http.StatusNotFound, "")
}

// The second of the remaining owners has crashed, but is not declared dead yet.
func TestDrainingMemberKeepsItsCopyWhileAnOwnerIsSuspect(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1})
	nodes := c.roles("a")
	status := func() hearsay.Status { m, _ := nodes[0].View().Get(nodes[1].ID()); return m.Status }
	c.must(http.MethodPut, nodes[0], "a", "x")
	nodes[1].Pause(time.Hour)
	c.until(func() bool { return status() == hearsay.StatusSuspect })
	_ = nodes[2].SetHealth(hearsay.HealthUnhealthy)
	if c.until(func() bool { return c.stores[nodes[2].ID()]["a"] == nil }); status() != hearsay.StatusDead {
		t.Errorf("the copy is dropped while the other owner is %v", status())
	}
}

func TestLastMemberSaysThatItsDataEnds(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2})
	c.must(http.MethodPut, c.Nodes()[0], "a", "x")
	for i, n := range c.Nodes()[:2] {
		if err := c.stop(n); err != nil || strings.Contains(c.log.String(), "keys=1") != (i == 1) {
			t.Errorf("%v: %v, with the log %s", n, err, c.log.String())
		}
	}
}

func TestNoRequestFailsInRollingRestarts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forCopies(t, 1, restarts(4))
}

func TestNoRequestFailsIn100RollingRestarts(t *testing.T) {
	testenv.Long(t)
	forCopies(t, 1, restarts(100))
}

// restarts returns a test that restarts members one after the other, while clients append at all members that are not stopping.
func restarts(count int) func(t *testing.T, seed uint64, copies int) {
	return func(t *testing.T, seed uint64, copies int) {
		const members, clients = 4, 12
		c := simulate(t, setup{seed: seed, nodes: members, copies: copies, link: wideLink})
		var stopping *sim.Node
		open, appended, running := map[*sim.Node]int{}, [clients]int{}, clients
		hasEnded := false
		for i := range clients {
			c.client.Go(func() {
				for ; !hasEnded; sleep(c.client, time.Duration(c.Rand().Int64N(int64(200*time.Millisecond)))) {
					n := c.Nodes()[c.Rand().IntN(members)]
					if n == stopping {
						continue
					}
					open[n]++
					status, body, err := c.send(http.MethodPost, n.ID(), fmt.Sprint("log", i), "x")
					if open[n]--; status != http.StatusOK {
						t.Errorf("%v: POST at %v: %d %s %v", c.Now(), n, status, body, err)
					}
					appended[i]++
				}
				running--
			})
		}
		for i := range count {
			n := c.Nodes()[i%members]
			if err := c.drain(n, 25*time.Second); err != nil {
				t.Fatal(err)
			}
			stopping = n
			c.until(func() bool { return open[n] == 0 }) // as in http.Server.Shutdown
			c.in(n, func() { _ = n.LeaveAndWait(context.Background()) })
			n.Start()
			stopping = nil
			c.in(n, func() { _ = n.WaitJoined(context.Background()) })
			c.run(time.Duration(c.Rand().Int64N(int64(2 * time.Second))))
		}
		hasEnded = true
		c.until(func() bool { return running == 0 })
		for i, count := range appended {
			c.expectValue(c.Nodes()[0], fmt.Sprint("log", i), strings.Repeat("x", count))
		}
		if t.Log(appended, "appends"); c.log.Len() > 0 {
			t.Errorf("the log has %s", c.log.String())
		}
	}
}
