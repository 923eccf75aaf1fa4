package main

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/sim"
)

// simulation is a simulated cluster. Its links take 1 to 2 ms, unless the options say otherwise.
type simulation struct {
	*sim.Cluster
	stores []*clusterstate.Store
	values []*values
}

// simulate starts a cluster, and lets it settle. open is nil for members without cluster state.
func simulate(options sim.Options, open func(*sim.Node) (*clusterstate.Store, *values)) *simulation {
	s := &simulation{stores: make([]*clusterstate.Store, options.Nodes+1), values: make([]*values, options.Nodes+1)}
	options.Seed, options.Converged = 1, true
	if open != nil {
		options.Main = func(n *sim.Node) error {
			s.stores[n.Index()], s.values[n.Index()] = open(n)
			return nil
		}
	}
	s.Cluster = must(sim.New(options))
	check(s.Run(20 * time.Second))
	return s
}

func openEmpty(n *sim.Node) (*clusterstate.Store, *values) { return openStore(n, "") }

// sent returns the bytes that a member has sent, on average.
func (s *simulation) sent() float64 {
	_, bytes := s.Sent()
	return float64(bytes) / float64(len(s.Nodes()))
}

// quiet returns the bytes that a member sends in a second without writes.
func (s *simulation) quiet() float64 {
	const window = 20 * time.Second
	before := s.sent()
	check(s.Run(window))
	return (s.sent() - before) / window.Seconds()
}

// spread returns the bytes for each member that single writes add to the quiet ones, and the median time until all have one.
func (s *simulation) spread(size int) (perMember float64, took time.Duration) {
	const writes = 11
	quiet, before, begin, n := s.quiet(), s.sent(), s.Now(), len(s.Nodes())
	var times []time.Duration
	for i := range writes {
		key, value, at, have := keyOf(i%3), valueOf(i, size), s.Now(), 0
		check(s.values[s.Rand().IntN(n)].Set(key, value))
		check(s.Until(func() bool {
			for ; have < n; have++ {
				if got, _ := s.values[have].Get(key); !bytes.Equal(got, value) {
					return false
				}
			}
			return true
		}, time.Minute))
		times = append(times, s.Now()-at)
		check(s.Run(3 * time.Second))
	}
	return (s.sent() - before - quiet*(s.Now()-begin).Seconds()) / writes, benchreport.Median(times)
}

func (r *run) writes() {
	figures("Quiet members and single writes, simulated. A time is the median until all members have the write.")
	for _, n := range r.sizes {
		without := simulate(sim.Options{Nodes: n}, nil)
		bar := math.Round(without.quiet())
		without.Close()
		s, members := simulate(sim.Options{Nodes: n}, openEmpty), count(n)+" members: "
		r.figure(members+"quiet, B/s per member (the bar is a cluster without stores)", math.Round(s.quiet()), bar)

		perMember, took := s.spread(valueBytes)
		bar = 1000
		if n > 128 {
			bar = noBar
		}
		r.figure(members+"one write, B per member", perMember, bar)
		r.figure(members+"one write, ms", millis(took), 25)
		if n == 128 {
			perMember, took = s.spread(1000)
			r.figure(members+"a value of 1,000 bytes, B per member", perMember, 2200)
			r.figure(members+"a value of 1,000 bytes, ms", millis(took), 60)
		}
		s.Close()
	}
}

func (r *run) load() {
	const members, seconds = 32, 3
	figures(fmt.Sprintf("%d simulated members write random ones of %s keys for %d s.", members, count(r.entries), seconds))
	for _, c := range []struct {
		perSecond int
		bar       float64
	}{{1000, 280}, {10_000, 200}} {
		s := simulate(sim.Options{Nodes: members}, openEmpty)
		before := s.sent()
		var keys []string
		for range seconds * 1000 {
			for range c.perSecond / 1000 {
				keys = append(keys, keyOf(s.Rand().IntN(r.entries)))
				check(s.values[s.Rand().IntN(members)].Set(keys[len(keys)-1], valueOf(len(keys), valueBytes)))
			}
			check(s.Run(time.Millisecond))
		}
		check(s.Run(2 * time.Second))
		s.verifyEqual(keys)
		r.figure(count(c.perSecond)+" writes a second, B per write and member", (s.sent()-before)/float64(len(keys)), c.bar)
		s.Close()
	}
}

func (s *simulation) verifyEqual(keys []string) {
	for _, key := range keys {
		want, _ := s.values[0].Get(key)
		for i := range s.Nodes() {
			if got, ok := s.values[i].Get(key); !ok || !bytes.Equal(got, want) {
				check(fmt.Errorf("the members differ in %s", key))
			}
		}
	}
}

func (r *run) farJoin() {
	figures(fmt.Sprintf("A simulated member joins, and receives %s entries.", count(r.entries)))
	h := newHistory(r.entries, 0, 100)
	s := simulate(sim.Options{Nodes: 1, Link: sim.Link{Latency: 25 * time.Millisecond}}, func(n *sim.Node) (*clusterstate.Store, *values) {
		if n.Index() > 0 {
			return openEmpty(n)
		}
		return openStore(n, h.save(r.folder, n.Cluster()))
	})
	defer s.Close()
	begin := s.Now()
	s.Add("new")
	check(s.Until(func() bool { return s.stores[1] != nil && s.stores[1].IsLoaded() }, 10*time.Minute))
	verify(s.values[1].Get, h.live)
	r.figure("join at a round trip of 50 ms, s", (s.Now() - begin).Seconds(), noBar)
}
