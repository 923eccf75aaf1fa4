package shardedtest_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

var (
	lives     = flag.Uint64("lives", 12, "the number of seeds of TestManyLives, TestManyCrowds and both tests of many deployments")
	firstLife = flag.Uint64("first-life", 3, "the first seed of those tests")
	episodes  = flag.Int("episodes", 2, "the number of episodes of a life, after its first start")
)

func TestFewLives(t *testing.T) {
	testenv.Slow(t)
	checkLives(t, eventful, 0, 3)
}

func TestManyLives(t *testing.T) {
	testenv.Long(t)
	checkLives(t, eventful, *firstLife, *lives)
}

// In this life, a member drains while another one is still shown as suspect after a bad link.
func TestDrainBesideASuspect(t *testing.T) {
	testenv.Long(t)
	checkLives(t, eventful, 1712, 1)
}

// In this life, the leaseholder's value of a key is damaged, and the only other in-sync replica restarts with a later value.
func TestReturningReplicaReplacesADamagedValue(t *testing.T) {
	testenv.Long(t)
	checkLives(t, eventful, 834, 1)
}

// TestEachEpisode plays what a few random lives may leave out.
func TestEachEpisode(t *testing.T) {
	testenv.Long(t)
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	for i, e := range slices.Concat(incidents, plannedEvents, []episode{damageEpisode, plannedDamageEpisode, expiryEpisode}) {
		for j, kind := range []string{"plain", "batched"} {
			t.Run(e.name+"/"+kind, func(t *testing.T) {
				small := shape{size: 3, seedNodes: 3, zones: 3, shards: 2, isBatched: kind == "batched"}
				small.hasMassExpiry = e.name == expiryEpisode.name
				l := newLife(t, testenv.Seed(uint64(2*i+j)), func(*life) shape { return small })
				defer l.end()
				l.playEpisode(episode{"first start", func(*life) {}})
				l.clients.mustSucceed = i >= len(incidents) && i < len(incidents)+len(plannedEvents)
				l.playEpisode(e)
			})
		}
	}
}

// lifeKind is a way to play lives. test names the test that plays many.
type lifeKind struct {
	test        string
	chooseShape func(*life) shape
	play        func(*life)
}

var eventful = lifeKind{"ManyLives", (*life).anyShape, (*life).play}

func checkLives(t *testing.T, kind lifeKind, first, count uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a run keeps only a few MiB
	var sum shardedtest.Summary
	var simulated time.Duration
	rollbacks := 0
	for i := range count {
		seed := testenv.Seed(first + i)
		hasPassed := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := newLife(t, seed, kind.chooseShape)
			defer func() { sum, simulated, rollbacks = add(sum, l.end()), simulated+l.Now(), rollbacks+l.rollbacks }()
			kind.play(l)
		})
		if !hasPassed {
			t.Logf("repeat with: TEST_LONG=1 go test ./placement/sharded/shardedtest -run %s -lives 1 -first-life %d -episodes %d", kind.test, seed, *episodes)
		}
	}
	t.Logf("%d seeds, %.1f simulated hours, %d rollbacks: %+v", count, simulated.Hours(), rollbacks, sum)
}

// life is the life of a deployment with a quorum and three durable replicas. It consists of episodes: planned events, single
// incidents, and storms of overlapping faults. No operator comes, and nothing is excused:
//
//   - Each key is linearizable, and each confirmed write is on two disks.
//   - OnMissingData is never called.
//   - No request to a ready member fails during a planned event.
//   - Soon after the faults, each key is served, even if one host stays away.
//   - After each episode, each key has three equal replicas.
//   - No expired key returns, and tombstones are forgotten.
//
// It is up to the episodes to keep the assumptions of these guarantees. An orchestrator plays deployments instead, also in
// memory and with other numbers of replicas.
type life struct {
	*sim.Cluster
	t      *testing.T
	seed   uint64
	random *rand.Rand
	shape
	// hosts is by the index of the node.
	hosts   []*host
	clients *clients
	// hasLoss: the present episode has destroyed a disk.
	hasLoss bool
	// hasLostMemory: all servers of a service in memory have just been stopped.
	hasLostMemory bool
	// copies and timeout are the settings of new processes. leastCopies is the lowest setting so far.
	copies, leastCopies int
	timeout             time.Duration
	summary             shardedtest.Summary
	timeline            []string
	// rollbacks counts the deployments that faults have halted.
	rollbacks int
	// stateKeys has the confirmed writes to cluster state.
	stateKeys []string
}

// shape is what a seed decides before the start.
type shape struct {
	size, seedNodes, zones, shards int
	isBatched, hasMassExpiry       bool
	// Only an orchestrated life is in memory, where it may be a cache, or have volumes that end with each stop.
	isOrchestrated, isInMemory, isCache, isEphemeral bool
	// hasLifetimes: keys have a Config.Lifetime that is longer than the life.
	hasLifetimes bool
	// isTroubled: an orchestrated life meets faults. Only such a life has cluster state.
	isTroubled, hasClusterState bool
	// link is that between all hosts. Only an orchestrated life has another than the default.
	link sim.Link
}

const (
	// replicas is the default of Copies.
	replicas = 3
	// Large clusters and long absences take most of the CPU time, so only every n-th seed has them.
	largeEvery   = 149
	hoursEvery   = 101
	minutesEvery = 47
	expiryEvery  = 11
	// Every n-th seed has an episode with damaged values.
	damageEvery = 5
)

func (l *life) anyShape() shape {
	s := shape{
		size: draw.One(l.random, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 9), seedNodes: draw.One(l.random, 1, 3, 3), zones: draw.One(l.random, 1, 3), shards: draw.One(l.random, 2, 4),
		isBatched: l.isEvery(2), hasMassExpiry: l.isEvery(expiryEvery),
	}
	if l.isEvery(hoursEvery) {
		s.size = min(s.size, 4)
	} else if l.isEvery(largeEvery) {
		s.size, s.shards = draw.One(l.random, 16, 30, 30), 16
	}
	return s
}

func newLife(t *testing.T, seed uint64, chooseShape func(*life) shape) *life {
	l := &life{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 1))}
	l.shape = chooseShape(l)
	l.copies = replicas
	if !l.isInMemory {
		l.copies = min(replicas, l.size) // a pair with three replicas on disk confirms no write during a restart
	}
	l.leastCopies = l.copies
	if l.link.Latency > 0 {
		l.timeout = l.shortestTimeout()
	}
	for range l.size {
		l.newHost(server, l.emptiestZone())
	}
	options := sim.Options{
		Nodes: l.size, SeedNodes: l.seedNodes, Seed: seed, StartSpread: 2 * time.Second, Link: l.link,
		Config: func(i int) hearsay.Config { return hearsay.Config{DataDir: dataDir, Zone: l.hosts[i].zone} },
		Main:   func(n *sim.Node) error { l.hosts[n.Index()].boot(n); return nil },
	}
	if *showsLog {
		options.Log = os.Stdout
	}
	var err error
	if l.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	for i, n := range l.Nodes() {
		l.hosts[i].attach(n)
		l.hosts[i].downUntil = options.StartSpread
	}
	l.clients = newClients(l)
	return l
}

// shortestTimeout returns the default of Config.Timeout, or the 50 round trips that the manual asks for.
func (s shape) shortestTimeout() time.Duration {
	roundTrip := 2*s.link.Latency + s.link.Spread
	return max(10*time.Second, 50*roundTrip)
}

func (l *life) isEvery(n uint64) bool { return l.seed%n == n-1 }

// drawsLifetimes is false for three seeds in seven, so that deployments also run on the defaults.
func (l *life) drawsLifetimes() bool { return l.seed%7 < 4 }

func (l *life) play() {
	l.playEpisode(episode{"first start", (*life).firstStart})
	for i := range *episodes {
		switch {
		case i == 0 && l.isEvery(hoursEvery):
			l.playEpisode(episode{"absence of hours", (*life).absenceOfHours})
		case i == 0 && l.isEvery(minutesEvery):
			l.playEpisode(episode{"long partition", (*life).longPartition})
		case i == 0 && l.hasMassExpiry:
			l.playEpisode(expiryEpisode)
		case i == 1 && l.isEvery(damageEvery):
			l.playEpisode(draw.One(l.random, damageEpisode, damageEpisode, damageEpisode, plannedDamageEpisode))
			l.clients.finishPlanned()
		case l.oneIn(7):
			l.clients.mustSucceed = true
			l.playEpisode(draw.One(l.random, plannedEvents...))
			l.clients.finishPlanned()
		case l.oneIn(4):
			l.playEpisode(draw.One(l.random, incidents...))
		default:
			l.playEpisode(episode{"storm", (*life).storm})
		}
	}
}

// episode begins with a deployment that is whole.
type episode struct {
	name string
	play func(*life)
}

func (l *life) playEpisode(e episode) {
	l.note("EPISODE: %s", e.name)
	l.clients.chooseKeys()
	e.play(l)
	l.repair(nil)
	l.expectServed()
	l.expectWhole()
	l.forgiveDamage()
	l.clients.mustSucceed, l.hasLoss = false, false
}

// judge checks the history.
func (l *life) judge() {
	summary, err := l.clients.history.Check()
	if err != nil {
		l.t.Error(err)
	}
	l.summary = add(l.summary, summary)
}

func (l *life) end() shardedtest.Summary {
	l.judge()
	if l.t.Failed() {
		l.t.Logf("%+v\n%s\n%s", l.shape, strings.Join(l.timeline, "\n"), l.describe())
	}
	for _, h := range l.hosts {
		h.program = nil
	}
	l.Close()
	return l.summary
}

func (l *life) describe() string {
	var b strings.Builder
	for _, h := range l.hosts {
		if h.isServing() {
			findings, _ := h.Findings()
			fmt.Fprintf(&b, "%v: ready %v (%v), %d members, findings %v\n", h, h.isReady(), hearsay.Ready(h), len(slices.Collect(h.Members())), findings)
		}
	}
	return b.String()
}

// note records an event. The clients are busiest after one.
func (l *life) note(format string, args ...any) {
	l.timeline = append(l.timeline, fmt.Sprintf("%9.3fs ", l.Now().Seconds())+fmt.Sprintf(format, args...))
	l.clients.hurry()
}

// fail ends the life at its next step. Simulated processes may call it.
func (l *life) fail(format string, args ...any) {
	if !l.t.Failed() {
		l.t.Errorf("at %.3fs, %s", l.Now().Seconds(), fmt.Sprintf(format, args...))
	}
}

const step = 100 * time.Millisecond

// run lets time pass, in which the clients work and a service manager starts the processes that have ended.
func (l *life) run(d time.Duration) {
	for end := l.Now() + d; l.Now() < end; {
		for _, h := range l.hosts {
			h.supervise()
		}
		l.clients.step()
		l.advance(min(step, end-l.Now()))
	}
}

func (l *life) advance(d time.Duration) {
	if err := l.Run(d); err != nil {
		l.fail("%v", err)
	}
	if l.t.Failed() {
		l.t.FailNow()
	}
}

func (l *life) after(d time.Duration, do func()) { l.At(l.Now()+d, do) }

func (l *life) oneIn(n int) bool { return draw.OneIn(l.random, n) }

func (l *life) upTo(d time.Duration) time.Duration {
	return draw.Below(l.random, d+1)
}

func shuffled[T any](l *life, all []T) []T {
	all = slices.Clone(all)
	l.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}
