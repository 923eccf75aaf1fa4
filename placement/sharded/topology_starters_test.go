package sharded

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// largeDisk is a DurableStore that takes time to list its keys.
type largeDisk struct {
	DurableStore
	read func()
}

func (d largeDisk) Keys() ([]string, error) {
	d.read()
	return d.DurableStore.Keys()
}

func TestEmptyMemberWaitsForThoseThatReadTheirDisks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, test := range []struct {
		beforeStart, inStart time.Duration
		empty                string
	}{
		{0, 20 * time.Second, "n9"},
		{0, 100 * time.Second, "n9"},
		{45 * time.Second, 0, "n9"},
		{45 * time.Second, 45 * time.Second, "n2"},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			all, isSlow := disks{}, map[string]bool{}
			delay := func(n *sim.Node, d time.Duration) {
				if isSlow[n.ID()] {
					sleep(n, d)
				}
			}
			c := simulate(t, setup{
				seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 2,
				wrap: func(n *sim.Node, data store) Store {
					delay(n, test.beforeStart)
					return largeDisk{all.wrap(n, data).(DurableStore), func() { delay(n, test.inStart) }}
				},
				options: func(o *sim.Options) { o.Main = inBackground(t, o.Main) },
			})
			c.must(http.MethodPost, c.Node("n0"), "a", "old")
			for _, n := range c.Nodes() {
				n.Crash()
				isSlow[n.ID()] = n.ID() != test.empty
			}
			delete(all, test.empty)
			for _, n := range c.Nodes() {
				n.Start()
			}
			if _, isKnown := isSlow[test.empty]; !isKnown {
				c.Add(test.empty)
			}
			empty := c.Node(test.empty)
			c.run(test.beforeStart + test.inStart - defaultTimeout - time.Second)
			c.expect(http.MethodPost, empty, "a", "lost", http.StatusServiceUnavailable, "n0, n1")
			kind := kindNotBegun
			if test.inStart == 0 { // the others do not read their disks yet
				kind = kindDataMissing
			}
			if test.beforeStart > 0 && c.finding(empty, kind) == "" {
				t.Error("no finding explains the wait")
			}
			c.run(5 * time.Second)
			c.expectValue(empty, "a", "old")
		})
	}
}

// inBackground returns a Main that may wait.
func inBackground(t *testing.T, main func(*sim.Node) error) func(*sim.Node) error {
	return func(n *sim.Node) error {
		n.Go(func() {
			if err := main(n); err != nil {
				t.Error(err)
			}
		})
		return nil
	}
}

func TestNewServiceBeginsAmongMembersThatComeAndGo(t *testing.T) {
	c, err := newCluster(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: disks{}.wrap})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 7 {
		job := c.Add(fmt.Sprint(clientID, i))
		c.run(20 * time.Second)
		job.Leave()
	}
	c.must(http.MethodPut, c.Node("n0"), "a", "x")
}

func TestRestartOfTheSeedsLosesNoWrite(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, test := range []struct {
		nodes, seeds int
		dir          string
	}{{3, 1, ""}, {3, 1, "data"}, {5, 2, ""}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			sim.Seeds(t, 4, func(t *testing.T, seed uint64) {
				c := simulate(t, setup{seed: seed, nodes: test.nodes, copies: 3, shards: 2, options: func(o *sim.Options) {
					o.SeedNodes = test.seeds
					changeNodes(o, func(config *hearsay.Config) { config.DataDir = test.dir })
				}})
				seeds := c.Nodes()[:test.seeds]
				c.must(http.MethodPost, seeds[0], "a", "old")
				for _, n := range seeds {
					if err := c.stop(n); err != nil {
						t.Fatal(err)
					}
				}
				c.run(time.Minute + time.Duration(c.Rand().Int64N(int64(time.Minute))))
				for _, n := range seeds {
					n.Start()
				}
				want := "old"
				for range 3 {
					if status, _ := c.do(http.MethodPost, seeds[0], "a", "+"); status == http.StatusOK {
						want += "+"
					}
				}
				c.until(c.isSettled)
				c.expectValue(c.Nodes()[test.seeds], "a", want)
			})
		})
	}
}

// The member holds all shards, and the quorum remembers the members that had their data.
func TestServiceIsNotNewAfterACrashOfAll(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1})
	n := c.Node("n0")
	c.run(70 * time.Second) // until the state file has all members
	for _, other := range c.Nodes() {
		other.Crash()
	}
	n.Start()
	c.client.Start()
	c.run(time.Minute)
	c.expect(http.MethodGet, n, "a", "", http.StatusServiceUnavailable, "waits for the data")
}

// changeNodes changes the configuration of all nodes.
func changeNodes(o *sim.Options, change func(*hearsay.Config)) {
	original := o.Config
	o.Config = func(node int) hearsay.Config {
		config := original(node)
		change(&config)
		return config
	}
}
