package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// member is a member of either system, on real sockets.
type member interface {
	Set(key string, value []byte) error
	Get(key string) ([]byte, bool)
	address() string
	join(address string)
	members() int
	// sent returns the bytes that it has sent, without the headers of UDP and TCP.
	sent() float64
	stop()
}

// starter starts a member that has a state, or none if h is nil. It returns when the member has the state of its seeds.
type starter func(name string, h *history, seeds ...string) member

type group []member

func (g group) sent() (bytes float64) {
	for _, m := range g {
		bytes += m.sent()
	}
	return bytes
}

func (g group) stop() {
	var all sync.WaitGroup
	for _, m := range g {
		all.Go(m.stop)
	}
	all.Wait()
}

// awaitCalm waits for a second in which no state travels.
func (g group) awaitCalm() {
	for before := g.sent(); ; {
		time.Sleep(time.Second)
		after := g.sent()
		if after-before < 300*float64(len(g)) {
			return
		}
		before = after
	}
}

func (r *run) await(holds func() bool) {
	for !holds() {
		check(r.ctx.Err())
		time.Sleep(200 * time.Microsecond)
	}
}

// cost is the result of one experiment.
type cost struct {
	took  time.Duration
	bytes float64
}

func medianCost(costs []cost) cost {
	var times []time.Duration
	var bytes []float64
	for _, c := range costs {
		times, bytes = append(times, c.took), append(bytes, c.bytes)
	}
	return cost{benchreport.Median(times), benchreport.Median(bytes)}
}

func (r *run) dskit() {
	defaults := dskitDefaults()
	table(fmt.Sprintf("Both systems on loopback, without encryption: hearsay over UDP, and dskit %s over TCP.\n"+
		"Both have their defaults: dskit gossips every %v, and exchanges the whole state every %v. Its entries are spread over %d of\n"+
		"its keys, each a map in which the latest value wins. In a repair, two members that differ are told to join each other.\n"+
		"Without that, dskit would wait for its next exchange. The bytes of a join count only until the new member has all.\n"+
		"They include what a new member of dskit gossips meanwhile: it passes on each key that it receives.",
		version("github.com/grafana/dskit"), defaults.GossipInterval, defaults.PushPullInterval, buckets),
		"figure", "hearsay", "dskit")
	both := func(name string, hearsay, dskit float64) { row(name, number(hearsay), number(dskit)) }
	entries := count(r.entries) + " entries"

	h, d := r.repairOf100(r.startHearsay), r.repairOf100(r.startDskit)
	both("repair of 100 replaced among "+entries+", KB", h.bytes/1000, d.bytes/1000)
	both("repair of 100 replaced among "+entries+", ms", millis(h.took), millis(d.took))

	hearsayGroup, h := r.threeJoins(r.startHearsay)
	defer hearsayGroup.stop()
	dskitGroup, d := r.threeJoins(r.startDskit)
	defer dskitGroup.stop()
	both("join with "+entries+", B per entry", h.bytes/float64(r.entries), d.bytes/float64(r.entries))
	both("join with "+entries+", ms", millis(h.took), millis(d.took))

	// A member of dskit makes its first exchange in its second period. Other clusters use the time until then.
	isSteady := time.After(defaults.PushPullInterval)
	d, h = r.oneWrite(r.startDskit), r.oneWrite(r.startHearsay)
	both("one write among 16 members, B per member", h.bytes, d.bytes)
	both("one write among 16 members, ms until all have it", millis(h.took), millis(d.took))
	<-isSteady

	window := 2 * defaults.PushPullInterval
	h.bytes, d.bytes = hearsayGroup.sent(), dskitGroup.sent()
	time.Sleep(window)
	memberSeconds := float64(len(dskitGroup)) * window.Seconds()
	both("quiet with "+entries+", B/s per member", (hearsayGroup.sent()-h.bytes)/memberSeconds, (dskitGroup.sent()-d.bytes)/memberSeconds)
}

// oneWrite returns the median time of single writes, and the bytes for each member that they add to the quiet ones. It
// ends before the first periodic exchange of dskit.
func (r *run) oneWrite(start starter) cost {
	const members, writes = 16, 5
	g := group{start("n0", nil)}
	for len(g) < members {
		g = append(g, start(fmt.Sprint("n", len(g)), nil, g[0].address()))
	}
	defer g.stop()
	for _, m := range g {
		if m.members() < members {
			m.join(g[0].address())
		}
		r.await(func() bool { return m.members() == members })
	}
	g.awaitCalm()
	const window = 5 * time.Second // each member of dskit probes once
	before := g.sent()
	time.Sleep(window)
	quiet := (g.sent() - before) / window.Seconds()

	var times []time.Duration
	before, begin := g.sent(), time.Now()
	for i := range writes {
		w, at := write{key: i, version: i}, time.Now()
		check(g[3*i].Set(keyOf(w.key), valueOf(w.version, valueBytes)))
		for _, m := range g {
			r.await(func() bool { return w.isIn(m.Get) })
		}
		times = append(times, time.Since(at))
		time.Sleep(2*time.Second + 37*time.Millisecond - time.Since(at)) // at another point between two rounds of gossip
	}
	return cost{benchreport.Median(times), (g.sent() - before - quiet*time.Since(begin).Seconds()) / members / writes}
}

func (r *run) repairOf100(start starter) cost {
	behind := newHistory(r.entries, r.entries, 100)
	ahead := behind.clone()
	ahead.replace(100)
	g, missing := group{start("ahead", ahead), start("behind", behind)}, ahead.since(behind)
	defer g.stop()
	runtime.GC()
	before, begin := g.sent(), time.Now()
	var joining sync.WaitGroup
	joining.Go(func() { g[1].join(g[0].address()) })
	for _, w := range missing {
		r.await(func() bool { return w.isIn(g[1].Get) })
	}
	took := time.Since(begin)
	joining.Wait()
	g.awaitCalm()
	return cost{took, g.sent() - before}
}

// threeJoins returns a cluster of four members, and the median cost of their joins.
func (r *run) threeJoins(start starter) (group, cost) {
	h := newHistory(r.entries, 0, 100)
	g := group{start("n0", h)}
	var costs []cost
	for range 3 {
		runtime.GC()
		before, begin := g.sent(), time.Now()
		m := start(fmt.Sprint("n", len(g)), nil, g[0].address())
		g = append(g, m)
		costs = append(costs, cost{time.Since(begin), g.sent() - before})
		verify(m.Get, h.live[:1000]) // some of each bucket and of each writer
		g.awaitCalm()
	}
	return g, medianCost(costs)
}

func version(module string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, m := range build.Deps {
			if m.Path == module {
				return m.Version
			}
		}
	}
	return "?"
}
