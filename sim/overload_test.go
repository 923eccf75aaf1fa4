package sim_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestFarMemberAnswersAThousandCallsASecond(t *testing.T) {
	testenv.Slow(t)
	testFarLoad(t, 1000, 1000)
}

func TestFarMemberKeepsItsRateUnderOverload(t *testing.T) {
	testenv.Long(t)
	testFarLoad(t, 10_000, 10_000)
	testFarLoad(t, 52_000, 24_000) // 2,048 calls in each round trip are 25,600 a second
}

// testFarLoad makes empty calls for three seconds, and judges the last one.
func testFarLoad(t *testing.T, perSecond, wantAnswers int) {
	const roundTrip = 80 * time.Millisecond
	busy, other := hearsay.NewMethod[wire.Empty, wire.Empty]("busy"), hearsay.NewMethod[wire.Empty, wire.Empty]("other")
	handle := func(context.Context, *wire.Empty) (*wire.Empty, error) { return nil, nil }
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Link: sim.Link{Latency: roundTrip / 2}, Main: func(n *sim.Node) error {
		return errors.Join(busy.Handle(n, handle), other.Handle(n, handle))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	n, answers, inDoubt := c.Node("n0"), 0, 0
	call := func() {
		ctx, cancel := n.WithTimeout(context.Background(), time.Second/2)
		defer cancel()
		if _, err := busy.Call(ctx, n, "n1", nil); err == nil {
			answers++
		} else if !errors.Is(err, hearsay.ErrNotCalled) {
			inDoubt++
		}
	}
	n.Every(time.Millisecond, func() {
		for range perSecond / 1000 {
			n.Go(call)
		}
	})
	err = c.Run(2 * time.Second)
	answers = 0
	err = errors.Join(err, c.Run(time.Second))
	began, inLastSecond := c.Now(), answers
	_, otherErr := other.Call(n.Context(time.Second), n, "n1", nil)
	took := c.Now() - began
	t.Logf("%d calls a second: %d answers, %d in doubt; another method takes %v", perSecond, inLastSecond, inDoubt, took)
	if err = errors.Join(err, otherErr); err != nil || inLastSecond < wantAnswers || inDoubt > 0 || took > 3*roundTrip {
		t.Errorf("want %d answers, none in doubt, and three round trips; error: %v", wantAnswers, err)
	}
}
