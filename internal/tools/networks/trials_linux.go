package main

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// trial is an experiment. run returns one figure for each row.
type trial struct {
	name     string
	needsTCP bool
	run      func(*lab) []float64
	rows     []row
}

type row struct {
	label string
	// bar is the highest median that TCP may have. A bar of 0 applies to each round.
	bar float64
}

const noBar = -1

func (r row) isMissedBy(sorted []float64) bool {
	if r.bar == noBar || len(sorted) == 0 {
		return false
	}
	return benchreport.Median(sorted) > r.bar || r.bar == 0 && slices.Max(sorted) > 0
}

func (r row) barText() string {
	if r.bar == noBar {
		return ""
	}
	return fmt.Sprint(r.bar)
}

var trials = []trial{
	{name: "bulk", run: func(l *lab) []float64 { return l.callBesideBulk(0) },
		rows: []row{{"Small call beside bulk, median ms", 80}, {"Bulk, Mbit/s", noBar}}},
	{name: "lossy-bulk", run: func(l *lab) []float64 { return l.callBesideBulk(2) },
		rows: []row{{"Small call beside bulk with 2% loss, median ms", 80}, {"Bulk with 2% loss, Mbit/s", noBar}}},
	{name: "deaths", run: (*lab).losePackets, rows: []row{{"False deaths with 20% loss", 0}}},
	{name: "flows", needsTCP: true, run: (*lab).loseFlows,
		rows: []row{{"Forgotten flows: false deaths", 0}, {"Forgotten flows: small call, s", 2}, {"Forgotten flows: large call, s", 2}}},
	{name: "crash", run: (*lab).crash, rows: []row{{"Crashed host is known to all, s", 5.5}}},
	{name: "proxy", needsTCP: true, run: (*lab).crashBehindProxy, rows: []row{{"Crash behind a proxy is known to all, s", 5.5}}},
	{name: "fallback", needsTCP: true, run: (*lab).blockUDP,
		rows: []row{{"Fallback from UDP: failed calls of 31", 0}, {"Fallback from UDP: slowest call, s", noBar}}},
	{name: "connections", run: (*lab).countConnections, rows: []row{{"Connections at 128 members, median", 14}}},
	{name: "join", run: func(l *lab) []float64 { return l.joinLargeCluster(0) },
		rows: []row{{"Join of 10,000 members at 80 ms, s", 1.6}, {"Join: sent by the seed, MB", noBar}}},
	{name: "thin-join", run: func(l *lab) []float64 { return l.joinLargeCluster(1) },
		rows: []row{{"Join at 1 Mbit/s, s", noBar}, {"Join at 1 Mbit/s: sent by the seed, MB", noBar}}},
	{name: "download", needsTCP: true, run: (*lab).download, rows: []row{{"1 MB over a new plain connection at 80 ms, s", noBar}}},
}

const smallCall, largeCall = 100, 250_000

func (l *lab) callBesideBulk(lossPercent int) []float64 {
	const roundTrip, transfers = 20 * time.Millisecond, 8
	l.set(conditions{roundTrip: roundTrip})
	all := l.startCluster(2)
	l.set(conditions{roundTrip: roundTrip, megabits: 10, lossPercent: lossPercent})
	var bits atomic.Int64
	for range transfers {
		go func() {
			for {
				if _, ok := call(all[0], all[1], largeCall, patience); !ok {
					return
				}
				bits.Add(8 * largeCall)
			}
		}()
	}
	var times []float64
	began := time.Now()
	for ; time.Since(began) < 20*time.Second; time.Sleep(50 * time.Millisecond) {
		seconds, _ := call(all[0], all[1], smallCall, 5*time.Second)
		times = append(times, 1000*seconds)
	}
	return []float64{benchreport.Median(times), float64(bits.Load()) / 1e6 / time.Since(began).Seconds()}
}

func (l *lab) losePackets() []float64 {
	all := l.startCluster(8)
	l.set(conditions{roundTrip: 2 * time.Millisecond, lossPercent: 20})
	return []float64{countDeaths(all, 90*time.Second)}
}

// loseFlows has one caller for each size, so that neither repairs the connections of the other.
func (l *lab) loseFlows() []float64 {
	all, figures := l.startCluster(5), make([]float64, 3)
	call(all[1], all[0], smallCall, patience)
	call(all[2], all[0], largeCall, patience)
	l.forgetFlows(1)
	var calls sync.WaitGroup
	calls.Go(func() { figures[1], _ = call(all[1], all[0], smallCall, patience) })
	calls.Go(func() { figures[2], _ = call(all[2], all[0], largeCall, patience) })
	figures[0] = countDeaths(all, 15*time.Second)
	calls.Wait()
	return figures
}

func (l *lab) crash() []float64 {
	all := l.startCluster(5)
	l.set(conditions{unplugged: 5})
	return []float64{untilAlone(all[:4])}
}

func (l *lab) crashBehindProxy() []float64 {
	l.advertised = func(host int) netip.AddrPort { return addressOf(boundNet, 100+host) }
	for i := range 5 {
		l.startProxy(1 + i)
	}
	all := l.startCluster(5)
	go all[4].Close()
	return []float64{untilAlone(all[:4])}
}

func (l *lab) blockUDP() []float64 {
	l.networks = []string{"udp", "tcp"}
	all, times := l.startCluster(32), make([]float64, 31)
	l.set(conditions{withoutUDP: 32})
	var calls sync.WaitGroup
	var failed atomic.Int32
	for i := range times {
		calls.Go(func() {
			var ok bool
			if times[i], ok = call(all[i], all[31], smallCall, 3*time.Second); !ok {
				failed.Add(1)
			}
		})
	}
	calls.Wait()
	return []float64{float64(failed.Load()), slices.Max(times)}
}

func (l *lab) countConnections() []float64 {
	l.advertised = func(host int) netip.AddrPort { return addressOf(boundNet, host) }
	all := l.startCluster(128)
	time.Sleep(20 * time.Second)
	var counts []float64
	for _, n := range all {
		counts = append(counts, float64(n.Stats().Transport.Connections))
	}
	return []float64{benchreport.Median(counts)}
}
