package sharded

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestNoOrderOfAStopLosesAWriteSilently(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for order, wantsError := range map[string]bool{
		"leave": false, "drain leave": false, "leave close": false, "drain close leave": false, "drain leave close": false,
		"close leave": true, "close wait drain leave": true, "cut leave": true, "cut wait close leave": true, "hurry": true,
	} {
		t.Run(order, func(t *testing.T) {
			c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 2})
			nodes := c.roles("a")
			n := nodes[0]
			c.must(http.MethodPut, n, "a", "precious")
			var err error
			steps := map[string]func(){
				"drain": func() { err = errors.Join(err, n.Drain(n.Context(time.Minute))) },
				"leave": func() { err = errors.Join(err, n.LeaveAndWait(context.Background())) },
				"hurry": func() { err = n.LeaveAndWait(n.Context(time.Nanosecond)) },
				"close": c.services[n.ID()].Shards().Close,
				"cut":   func() { n.CutOff(time.Hour) },
				"wait":  func() { sleep(n, 20*time.Second) },
			}
			c.in(n, func() {
				for name := range strings.FieldsSeq(order) {
					steps[name]()
				}
			})
			remedy := "give the stop more time"
			if strings.Contains(order, "close") { // only a program can make that mistake
				remedy = "call Drain"
			}
			if (err != nil) != wantsError || wantsError && !strings.Contains(err.Error(), remedy) {
				t.Fatalf("the calls return %v", err)
			}
			if !wantsError {
				c.expectValue(nodes[1], "a", "precious")
			}
		})
	}
}

func TestServiceThatAllHaveClosedIsNoErrorOfLeave(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1})
	n := c.Node("n0")
	c.must(http.MethodPut, n, "a", "x")
	for _, member := range c.Nodes()[:2] {
		c.services[member.ID()].Shards().Close()
	}
	c.run(5 * time.Second)
	c.in(n, func() {
		if err := n.LeaveAndWait(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

func TestEmptyMemberThatHasNeverJoinedDrainsAtOnce(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1, shards: 1})
	n := c.Add("n9")
	n.CutOff(time.Hour)
	c.run(5 * time.Second)
	if err := c.drain(n, time.Second); err != nil {
		t.Error(err)
	}
}
