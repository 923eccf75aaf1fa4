package sim_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// A split of five nodes heals, and then a node crashes. The example covers up to four
// minutes of virtual time.
func Example() {
	c, err := sim.New(sim.Options{Nodes: 5, Seed: 7})
	if err != nil {
		fmt.Println(err)
		return
	}
	// wait waits for a condition, and prints the members that the first node sees.
	wait := func(name string, condition func() bool) {
		if err := c.Until(condition, time.Minute); err != nil {
			fmt.Println(err)
		}
		fmt.Print(name, ":")
		for m := range c.Node("n0").Members() {
			fmt.Print(" ", m.ID)
		}
		fmt.Println()
	}
	left, right := c.Nodes()[:2], c.Nodes()[2:]

	wait("joined", func() bool { return c.Agreed() })
	c.Split(left, right)
	wait("split", func() bool { return c.Agreed(left...) && c.Agreed(right...) })
	c.Heal()
	wait("healed", func() bool { return c.Agreed() })
	c.Node("n3").Crash()
	wait("crashed", func() bool { return c.Agreed() })
	// Output:
	// joined: n0 n1 n2 n3 n4
	// split: n0 n1
	// healed: n0 n1 n2 n3 n4
	// crashed: n0 n1 n2 n4
}

// Main runs at every start of a node. Here it opens a replica of the user's own schema.
func ExampleOpen() {
	demands := map[string]*limiterv1.DemandReplica{}
	c, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Main: func(n *sim.Node) error {
		r, err := hearsay.Attach(n, limiterv1.NewDemandReplica())
		if err != nil {
			return err
		}
		demands[n.ID()] = r
		return r.SetRate(uint32(10 * (n.Index() + 1)))
	}})
	if err != nil {
		fmt.Println(err)
		return
	}
	isComplete := func() bool {
		received := 0
		for _, demand := range demands["n0"].All() {
			if demand.Rate > 0 {
				received++
			}
		}
		return received == 3
	}
	if err := c.Until(isComplete, 10*time.Second); err != nil {
		fmt.Println(err)
	}
	for id, demand := range demands["n0"].All() {
		fmt.Println(id, demand.Rate)
	}
	// Output:
	// n0 10
	// n1 20
	// n2 30
}

// The run ends at the instant at which a rule is broken. The error names the seed that
// repeats the run.
func ExampleCluster_Always() {
	c, err := sim.New(sim.Options{Nodes: 3, Seed: 4, Converged: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	c.Always("a majority runs", func() error {
		running := 0
		for _, n := range c.Nodes() {
			if n.Running() {
				running++
			}
		}
		if running < 2 {
			return fmt.Errorf("%d of 3 nodes run", running)
		}
		return nil
	})
	c.At(10*time.Second, c.Node("n1").Crash)
	c.At(20*time.Second, c.Node("n2").Crash)
	var failure *sim.Failure
	if errors.As(c.Run(time.Minute), &failure) {
		fmt.Printf("seed %d, after %v: %s: %v\n", failure.Seed, failure.At, failure.Rule, failure.Err)
	}
	// Output:
	// seed 4, after 20s: a majority runs: 1 of 3 nodes run
}

// A service handles events and uses timers.
func ExampleNode_Events() {
	c, err := sim.New(sim.Options{Nodes: 2, Seed: 2, Converged: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	n := c.Node("n0")
	defer c.Close()
	n.Go(func() {
		for event := range n.Events(context.Background(), 0) {
			if e, ok := event.(hearsay.MemberStatusChanged); ok {
				fmt.Println(e.Member.ID, "is", e.Member.Status)
			}
		}
	})
	n.After(time.Minute, func() { fmt.Println("the time is", n.Now().Format(time.TimeOnly)) })
	c.Node("n1").Crash()
	if err := c.Run(2 * time.Minute); err != nil {
		fmt.Println(err)
	}
	// Output:
	// n1 is dead
	// the time is 00:01:00
}

// Code that waits runs as it is: here a request to another member, and a graceful exit.
func ExampleNode_Go() {
	c, err := sim.New(sim.Options{Nodes: 2, Seed: 1, Link: sim.Link{Latency: time.Millisecond}, Main: func(n *sim.Node) error {
		n.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = n.Await(n.Context(time.Minute), func() bool { return false }) // hard work
			fmt.Fprint(w, "hello from ", n.ID())
		}))
		return nil
	}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	n := c.Node("n0")
	n.Go(func() {
		ctx := context.Background()
		if err := n.WaitJoined(ctx); err != nil {
			fmt.Println(err)
			return
		}
		from := n.Now()
		response, err := n.Client().Get("http://n1/")
		if err != nil {
			fmt.Println(err)
			return
		}
		text, _ := io.ReadAll(response.Body)
		fmt.Printf("%s, after %v\n", text, n.Now().Sub(from))
		fmt.Println("left:", n.LeaveAndWait(ctx))
	})
	if err := c.Run(2 * time.Minute); err != nil {
		fmt.Println(err)
	}
	// Output:
	// hello from n1, after 1m0.002s
	// left: <nil>
}
