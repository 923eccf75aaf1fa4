package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// callVariants are the columns of the comparison of calls. Serf has no message to one member, so its columns show
// memberlist there.
var callVariants = []variant{
	{nameSerf, false}, {nameHearsay, false}, {nameSerf, true}, {nameHearsay, true}, {nameQUIC, false},
}

var callRows = []row{
	{laterCallBytes, "300 bytes to all of 128: UDP payload for each delivery, × the message (targets: 1.35, encrypted 1.6)", 1},
	{firstCallBytes, "the same for the first message of a node", 1},
	{askAnswered, "ask all of 16: the last response arrives after, ms (target: 5)", milli},
	{askClosed, "the query ends after, ms", milli},
	{burstShare, "3,000 messages of 100 bytes to all of 16 at once: arrive within 10 s, % (target: 100)", 1e-2},
	{burstTime, "the last of these arrives after, s", 1},
	{smallCall, "100 bytes to one member: acknowledged, or received from memberlist's SendReliable, µs (target: 3 ×)", micro},
	{largeCall, "10 KB, µs", micro},
}

const (
	// clusterLimit is the maximum time of one cluster. Without enough CPU, a large one may never become quiet.
	clusterLimit = 2 * time.Minute
	// pairsEachRound is the number of turns that the variants take with two nodes in each round.
	pairsEachRound = 3
)

// callComparison has the results of the comparison of calls.
type callComparison struct {
	begin   time.Time
	results map[variant]samples
}

// compareCalls prints the table of calls. If it fails or is interrupted, it prints the results so far.
func compareCalls(ctx context.Context, rounds int) error {
	c := callComparison{time.Now(), map[variant]samples{}}
	for _, v := range callVariants {
		c.results[v] = samples{}
	}
	var err error
	for round := 0; round < rounds && err == nil; round++ {
		err = c.round(ctx, round)
	}
	if err == nil {
		err = c.traffic(ctx)
	}
	fmt.Printf("%s\n%s\n", table(callVariants, callRows, c.results), benchreport.Environment(nameMemberlist, nameSerf))
	return err
}

// traffic measures the bytes in large clusters, one at a time: without enough CPU, nodes repeat their messages. A
// cluster that fails does not stop the others.
func (c callComparison) traffic(ctx context.Context) (failed error) {
	for _, v := range callVariants {
		p := plan{Library: v.library, Size: 128, Quiet: 3 * time.Second, Calls: callPlan{Broadcasts: 10, Age: establishedAge}}
		if v.library == nameSerf {
			p.OneByOne, p.Calls.Age = true, 0
		}
		failed = errors.Join(failed, c.run(ctx, v, p))
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

// round measures times. The variants take turns. The times of serf are those of its timers, so it runs only once.
func (c callComparison) round(ctx context.Context, round int) error {
	for _, v := range callVariants {
		p := plan{Library: v.library, Size: 16, Calls: callPlan{Queries: 200, Burst: 3000}}
		if v.library == nameSerf {
			if round > 0 {
				continue
			}
			p.Calls.Queries = 9
		}
		if err := c.run(ctx, v, p); err != nil {
			return err
		}
	}
	for range pairsEachRound {
		for _, v := range callVariants {
			p := plan{Library: v.library, Size: 2, Calls: callPlan{Singles: 300}}
			if v.library == nameSerf {
				p.Library = nameMemberlist
			}
			if err := c.run(ctx, v, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// run adds the measurements of one cluster to those of a variant.
func (c callComparison) run(ctx context.Context, v variant, p plan) error {
	p.Sealed = v.sealed
	name := fmt.Sprintf("%d nodes, %v", p.Size, variant{p.Library, p.Sealed})
	fmt.Fprintf(os.Stderr, "%4.0f s: %s\n", time.Since(c.begin).Seconds(), name)
	ctx, cancel := context.WithTimeout(ctx, clusterLimit)
	defer cancel()
	got, err := runChild(ctx, p)
	if err != nil {
		return fmt.Errorf("%s: %w", name, cmp.Or(ctx.Err(), err))
	}
	c.results[v].merge(got)
	return nil
}
