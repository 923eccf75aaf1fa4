package quorum

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seedsFlag = flag.Int("seeds", 0, "the number of runs with random faults")

func seedCount() int { return cmp.Or(*seedsFlag, testenv.Size(1, 12)) }

// trial causes episodes of overlapping faults in a world, which checks safety throughout. After each episode, all locks must be
// held again in time. An operator comes only if most voters have lost their logs.
type trial struct {
	*world
	// hosts are the nodes of the start. The first of them are candidates, then comes a client, and the last has no group.
	hosts      []*sim.Node
	candidates int
	// backups has an earlier file of each host.
	backups map[*sim.Node][]byte
	// calmAt is the end of the present episode.
	calmAt time.Duration
	// losses counts the logs that the faults of the episode have destroyed.
	losses int
	faults []trialFault
	// longestExpiry is that of the longest TTL, or 0.
	longestExpiry time.Duration
}

const (
	episodes      = 3
	maxOverlap    = 4
	shortestFault = 100 * time.Millisecond
	usualFault    = 40 * time.Second
	// Every longEvery-th run has an episode that outlasts all timers of hearsay that concern leases, the longest of which has
	// 10 minutes.
	longEvery    = 12
	longestFault = 20 * time.Minute
)

var mixedIntervals = []time.Duration{400 * time.Millisecond, 700 * time.Millisecond, time.Second}

func TestOneHolderUnderRandomFaults(t *testing.T) {
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		tr := newTrial(t, seed)
		if seed%5 != 0 { // the others have faults during the founding
			tr.until("the first grants", tr.isAllHeld, time.Minute)
		}
		for episode := range episodes {
			tr.disturb(episode == 1 && seed%longEvery == 0)
			tr.repair()
		}
	})
}

// Each process draws its TTL.
func TestOneHolderWithLongLeases(t *testing.T) {
	testenv.Slow(t)
	const longestTTL = 30 * time.Second
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		tr := newTrial(t, seed)
		tr.ttl = func() time.Duration { return draw.One(tr.Rand(), 0, tr.upTo(longestTTL), longestTTL, longestTTL) }
		tr.longestExpiry = longestTTL * locktable.ExpiryIntervals / locktable.LeaseIntervals * 10 / 9 // on a slow clock
		// A restored disk breaks an assumption, and the defences against it last only for an ordinary lease.
		tr.faults = slices.DeleteFunc(slices.Clone(faults), func(f trialFault) bool { return f.name == "restored disk" })
		tr.until("the first grants", tr.isAllHeld, time.Minute)
		for range episodes {
			tr.disturb(false)
			tr.repair()
		}
	})
}

func newTrial(t *testing.T, seed uint64) *trial {
	random := rand.New(rand.NewPCG(seed, 1))
	tr := &trial{candidates: []int{3, 3, 3, 4, 5, 5, 7}[random.IntN(7)], backups: map[*sim.Node][]byte{}, faults: faults}
	zones := 1 + random.IntN(3)
	s := setup{nodes: tr.candidates + 2, seed: seed, isMemory: random.IntN(3) == 0, actsLarge: seed%7 == 3}
	s.link = sim.Link{Latency: time.Millisecond, Spread: 5 * time.Millisecond, Loss: 0.01, Duplicate: 0.01}
	s.zone = func(node int) string { return fmt.Sprint("z", node%zones) }
	s.config = func(n *sim.Node) Config {
		if n.ID() == tr.hosts[tr.candidates].ID() {
			return Config{}
		}
		return Config{Expect: tr.candidates}
	}
	s.prepare = func(n *sim.Node) bool {
		n.SetClockRate([]float64{0.9, 1, 1.1}[random.IntN(3)])
		if left := tr.calmAt - tr.Now(); left > 0 && random.IntN(4) == 0 { // a slow start
			_ = n.WaitSignal(n.Context(tr.upTo(left)), nil)
		}
		return n.ID() != tr.hosts[tr.candidates+1].ID()
	}
	if !s.isMemory && random.IntN(3) == 0 {
		s.interval = func(*sim.Node) time.Duration { return mixedIntervals[random.IntN(len(mixedIntervals))] }
	}
	tr.world = newWorld(t, s)
	tr.hosts = slices.Clone(tr.Nodes())
	for _, n := range tr.hosts {
		n.ShiftClock(tr.upTo(2 * time.Second))
		diskOf(n).SyncTime = tr.upTo(10 * time.Millisecond)
	}
	return tr
}

// disturb runs one episode.
func (tr *trial) disturb(isLong bool) {
	tr.losses = 0
	for _, n := range tr.hosts {
		if tr.backups[n] == nil || tr.Rand().IntN(2) == 0 {
			tr.backups[n] = fileOf(n).Bytes
		}
	}
	at := tr.Now()
	for i := range 1 + tr.Rand().IntN(maxOverlap) {
		d := draw.MostlyLong(tr.Rand(), shortestFault, usualFault)
		if isLong && i == 0 {
			d = longestFault - tr.upTo(9*time.Minute)
		}
		f := draw.One(tr.Rand(), tr.faults...)
		tr.At(at, func() {
			n := tr.victim()
			tr.t.Logf("%v: %s of %v for %v", tr.Now().Round(time.Millisecond), f.name, n, d.Round(time.Millisecond))
			f.begin(tr, n, d)
		})
		tr.calmAt = max(tr.calmAt, at+d)
		at += d - tr.upTo(min(d, usualFault))
	}
	tr.run(tr.calmAt - tr.Now())
}

// victim prefers the members on which most depends.
func (tr *trial) victim() *sim.Node {
	if p := []*process{tr.leader(), tr.holders[job].process, nil, nil}[tr.Rand().IntN(4)]; p != nil && slices.Contains(tr.hosts, p.node) {
		return p.node
	}
	return tr.anyHost()
}

func (tr *trial) anyHost() *sim.Node { return draw.One(tr.Rand(), tr.hosts...) }

// repair ends all faults, and waits for the holders.
func (tr *trial) repair() {
	tr.Heal()
	for _, twin := range tr.Nodes()[len(tr.hosts):] {
		twin.Crash()
	}
	tr.supervise(repairLimit + tr.longestExpiry)
	if !tr.isRepaired() && tr.losses > 0 && tr.hasLostMostLogs() {
		tr.t.Logf("%v: recovery", tr.Now())
		tr.recover()
		tr.supervise(repairLimit + tr.longestExpiry)
	}
	if !tr.isRepaired() {
		tr.t.Fatalf("at %v, a lock is not held, or a process has no lease\n%s", tr.Now(), tr.describe())
	}
	tr.run(tr.upTo(5 * time.Second))
}

// supervise starts the processes that have ended, until all is repaired or a time has passed since the last start.
func (tr *trial) supervise(limit time.Duration) {
	for end := tr.Now() + limit; !tr.isRepaired() && tr.Now() < end; tr.run(100 * time.Millisecond) {
		for _, n := range tr.hosts {
			if !n.Running() {
				n.Start()
				end = min(tr.Now()+limit, tr.calmAt+2*time.Minute)
			}
		}
	}
}

// isRepaired wants leases from after the faults, because older ones can outlast their group.
func (tr *trial) isRepaired() bool {
	all := tr.running()
	return tr.Now() > tr.calmAt+locktable.ExpiryIntervals*time.Second && tr.isAllHeld() && len(all) == tr.candidates+1 &&
		!slices.ContainsFunc(all, func(p *process) bool { return p.remaining() < 2*p.interval || p.departure.hasStopBegun })
}

// hasLostMostLogs looks at the voters of the replica that is furthest ahead.
func (tr *trial) hasLostMostLogs() bool {
	var latest *replica
	exists := map[uint64]bool{}
	for _, p := range tr.running() {
		if r := p.replica; r != nil {
			if exists[r.id] = true; latest == nil || r.applied > latest.applied {
				latest = r
			}
		}
	}
	lacksMajority := func(ids []uint64) bool {
		lost := slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return exists[id] })
		return len(ids) > 0 && 2*len(lost) >= len(ids)
	}
	if latest == nil {
		return false // without a group, the candidates must found one by themselves
	}
	areAllLost := latest.applied == 0 // even a founder begins with an entry
	return areAllLost || lacksMajority(latest.conf.GetVoters()) || lacksMajority(latest.conf.GetVotersOutgoing())
}

// recover is an operator who tries again after a refusal.
func (tr *trial) recover() {
	var err error
	for range 15 {
		p := tr.processes[tr.hosts[tr.Rand().IntN(tr.candidates)]]
		if err = tr.on(p.node, p.Recover); err == nil {
			return
		}
		tr.run(5 * time.Second)
	}
	tr.t.Fatalf("%v\n%s", err, tr.describe())
}
