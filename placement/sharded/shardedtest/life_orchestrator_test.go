package shardedtest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestFewDeployments(t *testing.T) {
	testenv.Slow(t)
	checkLives(t, orchestrated, 0, 2)
}

// In this life, all five voters are replaced at once, between continents.
func TestLeasesOutlastAReplacementOfAllVoters(t *testing.T) {
	testenv.Long(t)
	checkLives(t, orchestrated, 1099, 1)
}

func TestManyDeployments(t *testing.T) {
	testenv.Long(t)
	checkLives(t, orchestrated, *firstLife, *lives)
}

// TestEachDeployment plays what a few random lives may leave out.
func TestEachDeployment(t *testing.T) {
	testenv.Long(t)
	for i, d := range deployments {
		for j, kind := range []string{"disk", "memory"} {
			t.Run(d.name+"/"+kind, func(t *testing.T) {
				small := shape{size: 3, seedNodes: 3, zones: 1, shards: 4, isOrchestrated: true, isInMemory: kind == "memory", hasLifetimes: true}
				l := newLife(t, testenv.Seed(uint64(2*i+j)), func(*life) shape { return small })
				defer l.end()
				orchestrator{l}.play(d)
			})
		}
	}
}

var orchestrated = lifeKind{"ManyDeployments", (*life).anyOrchestratedShape, (*life).playDeployments}

func (l *life) anyOrchestratedShape() shape {
	s := shape{
		size: draw.One(l.random, 2, 3, 3, 3, 3, 4, 5), seedNodes: 2, zones: draw.One(l.random, 1, 3), shards: draw.One(l.random, 2, 4, 8),
		isOrchestrated: true, isInMemory: l.isEvery(2), isBatched: l.oneIn(2), isEphemeral: l.isEvery(6),
		hasLifetimes: l.drawsLifetimes(),
	}
	s.isCache = !l.oneIn(2) && s.isInMemory
	if l.isEvery(5) {
		s.link = sim.Link{Latency: draw.One(l.random, 40*time.Millisecond, 75*time.Millisecond, 150*time.Millisecond), Spread: 20 * time.Millisecond}
	}
	return s
}

func (l *life) playDeployments() {
	var plan []deployment
	for range *episodes {
		plan = append(plan, draw.One(l.random, deployments...))
	}
	orchestrator{l}.play(plan...)
}

// orchestrator makes planned changes on a sound network. It knows only the readiness of a process and whether the
// cluster needs a volume, and acts on them at once. Each stop and each request must succeed, and no operator comes.
type orchestrator struct{ *life }

// deployment begins and ends when all servers are ready. The next one follows without a pause.
type deployment struct {
	name string
	play func(orchestrator)
}

var deployments = []deployment{
	{"rolling restart", orchestrator.restartEach},
	{"new volumes", orchestrator.replaceVolumes},
	{"rolling replacement", orchestrator.replaceHosts},
	{"replacement during the stop", orchestrator.replaceDuringStops},
	{"surge", orchestrator.surgeInBatches},
	{"blue-green", orchestrator.blueGreen},
	{"scaling", orchestrator.scaleUpAndDown},
	{"change of settings", orchestrator.changeSettings},
	{"stop of all", orchestrator.recreate},
	{"new host names", orchestrator.renameHosts},
}

const (
	// maxPartDelay is the longest time from the start of a node to that of a part.
	maxPartDelay = 30 * time.Second
	// readyLimit is the time from there to readiness. It is shorter than the node's patience with a step that makes no progress.
	readyLimit = 19 * time.Second
	// gracePeriod is the time for a whole stop, as in the manual. quickStop is that in a stop of all.
	gracePeriod = 25 * time.Second
	quickStop   = 15 * time.Second
	// reactionTime is the time between two looks of the orchestrator.
	reactionTime = 10 * time.Millisecond
	// keyLifetime is longer than a life, so only a wrong clock could let a key expire.
	keyLifetime = time.Hour
)

func (o orchestrator) play(plan ...deployment) {
	o.clients.chooseKeys()
	o.awaitReady(o.servers()...)
	o.clients.mustSucceed = true
	o.expectServed()
	for _, d := range plan {
		o.note("DEPLOYMENT: %s", d.name)
		o.clients.chooseKeys()
		d.play(o)
	}
	o.expectServed()
	o.expectWhole()
}

func (o orchestrator) restartEach() {
	for _, h := range shuffled(o.life, o.servers()) {
		o.stop(h)
		o.start(h)
		o.awaitReady(h)
	}
}

func (o orchestrator) replaceVolumes() {
	for _, h := range shuffled(o.life, o.servers()) {
		o.stop(h)
		o.discard(h)
		o.start(h)
		o.awaitReady(h)
	}
}

// renameHosts gives each volume to a host with another name.
func (o orchestrator) renameHosts() {
	for _, h := range shuffled(o.life, o.servers()) {
		o.stop(h)
		next := o.add(h.zone)
		next.disk, next.quorumLog().Bytes = h.disk, h.quorumLog().Bytes
		h.duty = retired
		h.discardVolume() // which the new host has now
		o.publishSeeds()
		o.awaitReady(next)
	}
}

func (o orchestrator) replaceHosts() {
	for _, h := range shuffled(o.life, o.servers()) {
		o.stop(h)
		o.awaitReady(o.addFor(h)...)
		o.retire(h)
	}
}

func (o orchestrator) replaceDuringStops() {
	for _, h := range shuffled(o.life, o.servers()) {
		added := o.addFor(h)
		o.run(o.upTo(2 * time.Second))
		o.stop(h)
		o.awaitReady(added...)
		o.retire(h)
	}
}

func (o orchestrator) surgeInBatches() {
	for batch := range slices.Chunk(shuffled(o.life, o.servers()), draw.One(o.random, 1, 2)) {
		o.awaitReady(o.addFor(batch...)...)
		o.stop(batch...)
		o.retire(batch...)
	}
}

func (o orchestrator) blueGreen() {
	blue := o.servers()
	o.awaitReady(o.addFor(blue...)...)
	o.remove(blue)
}

func (o orchestrator) scaleUpAndDown() {
	var added []*host
	for range draw.One(o.random, 1, 2, 3, 4) {
		added = append(added, o.add(o.emptiestZone()))
	}
	o.awaitReady(added...)
	o.remove(shuffled(o.life, o.servers())[:len(added)])
}

func (o orchestrator) changeSettings() {
	choices := filter([]int{1, 2, 3, 4, 5}, func(copies int) bool { return (copies+1)/2 < o.size }) // half must run in a restart
	o.copies = draw.One(o.random, filter(choices, func(copies int) bool { return copies != o.copies })...)
	o.leastCopies = min(o.leastCopies, o.copies)
	o.timeout = draw.One(o.random, o.shortestTimeout(), 20*time.Second, time.Minute)
	o.note("new processes get Copies %d and Timeout %v", o.copies, o.timeout)
	draw.One(o.random, o.restartEach, o.restartEach, o.surgeInBatches, o.blueGreen)()
}

// recreate stops all servers, and starts them again. That is the only deployment that may lose data, from memory.
func (o orchestrator) recreate() {
	o.clients.isResting = true
	o.clients.finishPlanned()
	for _, batch := range o.inTurnOrAtOnce(o.servers()) {
		began := o.Now()
		o.stop(batch...)
		if took := o.Now() - began; took > quickStop {
			o.fail("the stop of %v has taken %v", batch, took)
		}
	}
	if o.isInMemory {
		o.judge()
		o.clients.history, o.hasLostMemory = shardedtest.HistoryOf(o.Cluster), true
	}
	o.start(o.servers()...)
	o.awaitReady(o.servers()...)
	o.expectServed()
	o.run(step) // for the last reports of the loss
	o.clients.isResting, o.hasLostMemory = false, false
}

func (o orchestrator) inTurnOrAtOnce(hosts []*host) [][]*host {
	return slices.Collect(slices.Chunk(shuffled(o.life, hosts), draw.One(o.random, 1, len(hosts))))
}

func (o orchestrator) remove(hosts []*host) {
	for _, batch := range o.inTurnOrAtOnce(hosts) {
		o.stop(batch...)
		o.retire(batch...)
	}
}

// addFor starts a new host for each of some old ones.
func (o orchestrator) addFor(old ...*host) (added []*host) {
	for _, h := range old {
		added = append(added, o.add(h.zone))
	}
	return added
}

func (o orchestrator) add(zone string) *host {
	h := o.addHost(server, zone)
	o.setClock(h)
	o.publishSeeds()
	return h
}

func (o orchestrator) start(hosts ...*host) {
	for _, h := range hosts {
		o.setClock(h)
		h.downUntil = 0
		h.supervise()
	}
}

// setClock sometimes gives a host a wrong clock, if all others are right.
func (o orchestrator) setClock(h *host) {
	h.ShiftClock(-h.clockError)
	h.clockError = 0
	isWrong := func(other *host) bool { return other.clockError != 0 }
	if o.size >= 3 && !slices.ContainsFunc(o.servers(), isWrong) && o.oneIn(6) {
		h.clockError = draw.One(o.random, 2*time.Hour, -2*time.Hour)
		h.ShiftClock(h.clockError)
		o.note("the clock of %v is wrong by %v", h, h.clockError)
	}
}

// stop stops some hosts at once. A program fails the life if its stop fails.
func (o orchestrator) stop(hosts ...*host) {
	for _, h := range hosts {
		h.stop(untilRepair)
	}
	o.await("the stop", 2*gracePeriod, hosts, func(h *host) bool { return !h.Running() })
	for _, h := range hosts {
		if o.isEphemeral {
			h.discardVolume()
		}
	}
}

func (o orchestrator) retire(hosts ...*host) {
	o.discard(hosts...)
	for _, h := range hosts {
		h.duty = retired
	}
	o.publishSeeds()
}

// discard deletes the volumes of some stopped hosts as soon as the others allow it, unless they have ended with the stop. It
// also names the hosts that it has retired before, as one does that keeps all volumes until the end.
func (o orchestrator) discard(hosts ...*host) {
	if !o.isEphemeral {
		o.awaitSafeToDiscard(slices.Concat(hosts, filter(o.hosts, func(h *host) bool { return h.duty == retired }))...)
	}
	for _, h := range hosts {
		h.discardVolume()
	}
}

// publishSeeds lets the name of the service resolve to the present servers.
func (o orchestrator) publishSeeds() {
	var indexes []int
	for _, h := range o.servers() {
		indexes = append(indexes, h.Index())
	}
	private.Of(o.Cluster).SetSeedNodes(indexes)
}

func (o orchestrator) awaitReady(hosts ...*host) {
	o.await("the start", 2*maxPartDelay, hosts, (*host).isServing)
	o.await("the readiness", readyLimit, hosts, (*host).isReady)
}

// await returns as soon as all of some hosts meet a condition.
func (o orchestrator) await(what string, limit time.Duration, hosts []*host, isMet func(*host) bool) {
	what = fmt.Sprint(what, " of ", hosts)
	for looks, end := 0, o.Now()+limit; len(filter(hosts, isMet)) < len(hosts); looks++ {
		if o.Now() > end {
			o.fail("%s has taken more than %v", what, limit)
		}
		if looks%int(step/reactionTime) == 0 {
			o.clients.step()
		}
		o.advance(reactionTime)
	}
	o.note("%s is complete", what)
}
