package shardedtest_test

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestFewTroubledDeployments(t *testing.T) {
	testenv.Slow(t)
	checkLives(t, troubled, 0, 2)
}

func TestManyTroubledDeployments(t *testing.T) {
	testenv.Long(t)
	checkLives(t, troubled, *firstLife, *lives)
}

var troubled = lifeKind{"ManyTroubledDeployments", (*life).anyTroubledShape, (*life).playTroubledDeployments}

func (l *life) anyTroubledShape() shape {
	return shape{
		size: draw.One(l.random, 2, 3, 3, 3, 3, 3, 4, 5), seedNodes: 2, zones: draw.One(l.random, 1, 3), shards: draw.One(l.random, 2, 4),
		isOrchestrated: true, isTroubled: true, isBatched: l.oneIn(2), hasClusterState: l.isEvery(3), hasLifetimes: l.drawsLifetimes(),
	}
}

// playTroubledDeployments plays one deployment for two episodes, since each comes with its faults and their repair.
func (l *life) playTroubledDeployments() {
	o := orchestrator{l}
	l.clients.chooseKeys()
	o.awaitReady(l.servers()...)
	l.expectServed()
	for range (*episodes + 1) / 2 {
		d := draw.One(l.random, troubledDeployments...)
		l.note("DEPLOYMENT: %s", d.name)
		l.clients.chooseKeys()
		r := &rollout{orchestrator: o, faultsLeft: 2 + l.random.IntN(maxRolloutFaults-1), isPatient: l.oneIn(2)}
		r.publishSeeds()
		d.play(r)
		r.finish()
	}
}

// rollout is one deployment of a service on disk that meets faults at any moment. It follows docs/operate/maintenance.md to the letter:
// it goes on when a new member is ready, and discards a volume when the survivors allow it. It sees no result of a stop, as in
// Kubernetes. If it halts, it starts the members again whose volumes it has kept.
//
// No confirmed write may be lost, and after the faults the deployment must complete or roll back without an operator.
type rollout struct {
	orchestrator
	// isPatient: the rollout halts if it cannot discard a volume. Otherwise it keeps that for the end, and goes on.
	isPatient bool
	// faultsLeft counts the faults that may still begin. calmAt is when those that have begun end, or 0 if none lasts.
	faultsLeft int
	calmAt     time.Duration
	// added has the new hosts, and restored those that were started again.
	added, restored []*host
}

const (
	maxRolloutFaults = 5
	// haltTime is for how long after the faults the rollout waits before it rolls back.
	haltTime = 2*maxPartDelay + readyLimit
	// glanceTime is for how long an impatient rollout waits until it may discard a volume.
	glanceTime = 3 * time.Second
)

var troubledDeployments = []struct {
	name string
	play func(*rollout)
}{
	{"rolling restart", (*rollout).restartEach},
	{"new volumes", (*rollout).replaceVolumes},
	{"rolling replacement", (*rollout).replaceHosts},
	{"replacement during the stop", (*rollout).replaceDuringStops},
	{"surge", (*rollout).surgeInBatches},
	{"blue-green", (*rollout).blueGreen},
	{"blue-green", (*rollout).blueGreen},
	{"restored host", (*rollout).restoreHost},
}

func (r *rollout) restartEach() {
	for _, h := range shuffled(r.life, r.servers()) {
		r.stop(h)
		r.start(h)
		r.awaitReady(h)
	}
}

func (r *rollout) replaceVolumes() {
	for _, h := range shuffled(r.life, r.servers()) {
		r.stop(h)
		if !r.mayDiscard(r.haltAt(), h) {
			r.rollBack()
			r.stopOnSoundCluster(h)
		}
		h.discardVolume()
		r.added = append(r.added, h)
		r.start(h)
		r.awaitReady(h)
	}
}

func (r *rollout) replaceHosts() {
	for _, h := range shuffled(r.life, r.servers()) {
		r.stop(h)
		if r.oneIn(2) {
			r.tryRetire(r.Now()+glanceTime, h)
		}
		r.awaitReady(r.addFor(h)...)
		r.retireStopped()
	}
}

func (r *rollout) replaceDuringStops() {
	for _, h := range shuffled(r.life, r.servers()) {
		added := r.addFor(h)
		r.pass(r.upTo(2 * time.Second))
		r.stop(h)
		r.awaitReady(added...)
		r.retireStopped()
	}
}

func (r *rollout) surgeInBatches() {
	for batch := range slices.Chunk(shuffled(r.life, r.servers()), draw.One(r.random, 1, 2)) {
		r.awaitReady(r.addFor(batch...)...)
		r.stop(batch...)
		r.retireStopped()
	}
}

func (r *rollout) blueGreen() {
	blue := r.servers()
	r.awaitReady(r.addFor(blue...)...)
	for _, batch := range r.inTurnOrAtOnce(blue) {
		r.stop(batch...)
		r.retireStopped()
	}
}

// restoreHost brings a host back from a copy of all its files, after a power cut. One other host has missed the last writes, and
// one that has them returns late. It happens between the faults, because those may leave a write on the restored host alone.
func (r *rollout) restoreHost() {
	if r.size < 3 { // the only voter would need a recovery
		r.restartEach()
		return
	}
	r.faultsLeft = 0
	hosts := shuffled(r.life, r.servers())
	restored, stale, late := hosts[0], hosts[1], hosts[2]
	copied, log := restored.backUp(), slices.Clone(restored.quorumLog().Bytes)
	r.pass(time.Minute + r.upTo(time.Minute))
	stale.crash(untilRepair)
	r.pass(r.upTo(30 * time.Second))
	crashAll(filter(hosts, (*host).Running), untilRepair)
	restored.restoreAll(copied)
	restored.quorumLog().Bytes = log
	for _, h := range r.serversBut(late) {
		h.downUntil = r.Now() + draw.One(r.random, 0, r.upTo(30*time.Second))
	}
	r.pass(r.upTo(time.Minute))
	r.repair(nil)
	r.expectServed()
	r.expectWhole()
	r.hasLoss = false
}

// finish discards the volumes that are left, and removes the members that a rollback has made surplus: the old or the new ones.
func (r *rollout) finish() {
	if stopped := r.stopped(); len(stopped) > 0 && !r.tryRetire(r.haltAt(), stopped...) {
		r.rollBack()
	}
	r.endFaults()
	r.expectServed()
	isServer := func(h *host) bool { return h.duty == server }
	surplus := slices.Concat(filter(draw.One(r.random, r.restored, r.added), isServer), r.servers())[:len(r.servers())-r.size]
	if len(surplus) > 0 {
		for _, batch := range r.inTurnOrAtOnce(slices.Compact(slices.SortedFunc(slices.Values(surplus), byIndex))) {
			r.stopOnSoundCluster(batch...)
			r.retire(batch...)
		}
	}
	r.expectServed()
	r.expectWhole()
	r.expectClusterState()
}

// expectWhole first does what the manual asks of a pair, in which a third member keeps its vote unless its stop has succeeded.
func (r *rollout) expectWhole() {
	for _, h := range r.hosts {
		if r.size < 3 && h.duty == retired {
			r.until("the readiness of a member", wholeLimit, r.servers()[0].isReady)
			p, isOver := r.servers()[0].program, false
			p.Go(func() {
				_ = p.group.Remove(p.Context(servedLimit), h.ID()) // it fails if the member has no vote
				isOver = true
			})
			r.until("the removal of a vote", wholeLimit, func() bool { return isOver })
		}
	}
	r.life.expectWhole()
}

func byIndex(a, b *host) int { return a.Index() - b.Index() }

func (r *rollout) stopped() []*host {
	return filter(r.hosts, func(h *host) bool { return h.duty == stopped })
}

// addFor starts a new host for each of some old ones. Their seeds are the members that have been ready.
func (r *rollout) addFor(old ...*host) (added []*host) {
	r.maybeFault()
	for _, h := range old {
		added = append(added, r.addHost(server, h.zone))
	}
	r.added = append(r.added, added...)
	if r.faultsLeft > 0 && r.oneIn(4) {
		r.failJoin(added)
	}
	r.maybeFault()
	return added
}

// failJoin splits new hosts off within their first round trips, when they know only a part of the cluster.
func (r *rollout) failJoin(added []*host) {
	r.faultsLeft--
	const latency = 20 * time.Millisecond
	for _, h := range added {
		for _, other := range r.hosts {
			if !slices.Contains(added, other) {
				r.SetLink(other.Node, h.Node, sim.Link{Latency: latency})
				r.SetLink(h.Node, other.Node, sim.Link{Latency: latency})
			}
		}
	}
	delay := 2*latency + r.upTo(4*latency)
	r.calmAt = max(r.calmAt, r.Now()+delay+gracePeriod+r.upTo(longestFault))
	r.after(delay, func() { r.split(added) })
}

// maybeRestartSurvivors sometimes lets the members that stay forget all that they have not saved, in turn or at once.
func (r *rollout) maybeRestartSurvivors() {
	if r.faultsLeft == 0 || !r.oneIn(4) {
		return
	}
	r.faultsLeft--
	for _, batch := range r.inTurnOrAtOnce(r.servers()) {
		crashAll(batch, 0)
		r.pass(step)
		r.waitUntil(r.haltAt(), func() bool { return len(filter(batch, (*host).isReady)) == len(batch) })
	}
}

func (r *rollout) start(hosts ...*host) {
	for _, h := range hosts {
		h.duty = server
	}
	r.orchestrator.start(hosts...)
	r.maybeFault()
}

// stop ends some hosts at once, and kills those that outlast their grace period.
func (r *rollout) stop(hosts ...*host) {
	for _, h := range hosts {
		h.duty = stopped
	}
	if r.oneIn(2) { // the most dangerous moment: the others get the traffic, and have not got the data yet
		r.planFault(draw.One(r.random, 0, r.upTo(300*time.Millisecond)))
		r.pass(draw.One(r.random, 0, step, r.upTo(5*time.Second)))
	}
	for _, h := range hosts {
		h.stop(untilRepair)
	}
	r.waitUntil(r.Now()+gracePeriod+5*time.Second, func() bool { return !slices.ContainsFunc(hosts, (*host).Running) })
	crashAll(filter(hosts, (*host).Running), untilRepair)
	r.maybeFault()
}

// stopOnSoundCluster stops some hosts after the faults. Then their volumes must not be needed.
func (r *rollout) stopOnSoundCluster(hosts ...*host) {
	r.expectWhole()
	r.stop(hosts...)
	r.awaitSafeToDiscard(hosts...)
}

func (r *rollout) awaitReady(hosts ...*host) {
	areReady := func() bool { return len(filter(hosts, (*host).isReady)) == len(hosts) }
	if !r.waitUntil(r.haltAt(), areReady) {
		r.note("HALT: %v are not ready", hosts)
		r.rollBack()
	}
	r.note("%v are ready", hosts)
	r.publishSeeds()
}

// retireStopped discards the volumes of the stopped hosts, together or one by one.
func (r *rollout) retireStopped() {
	if len(r.stopped()) == 0 {
		return
	}
	for _, batch := range r.inTurnOrAtOnce(r.stopped()) {
		if !r.isPatient {
			r.tryRetire(r.Now()+glanceTime, batch...)
		} else if !r.tryRetire(r.haltAt(), batch...) {
			r.rollBack()
			return
		}
	}
}

func (r *rollout) tryRetire(until time.Duration, hosts ...*host) bool {
	mayGo := r.mayDiscard(until, hosts...)
	if mayGo {
		r.retire(hosts...)
		r.maybeFault()
	}
	return mayGo
}

// retire discards volumes. Unlike that of the orchestrator, it leaves the seeds alone, because a new member may not be ready yet.
func (r *rollout) retire(hosts ...*host) {
	for _, h := range hosts {
		h.duty = retired
		h.discardVolume()
	}
}

// mayDiscard asks any ready members until one allows to discard some volumes, or a time has come.
func (r *rollout) mayDiscard(until time.Duration, hosts ...*host) bool {
	r.maybeRestartSurvivors()
	var q *question
	isAllowed := r.waitUntil(until, func() bool {
		if q == nil || !q.isOpen() && q.err != nil {
			q = r.askAbout(hosts, glanceTime)
		}
		return q != nil && q.err == nil
	})
	if !isAllowed {
		r.note("the volumes of %v are kept: %v", hosts, q)
		return false
	}
	r.checkSurvivors()
	return true
}

// rollBack waits for the end of the faults, and starts the stopped members again. Then all must work.
func (r *rollout) rollBack() {
	r.endFaults()
	r.rollbacks++
	stopped := r.stopped()
	r.note("ROLLBACK: %v start again", stopped)
	r.restored = append(r.restored, stopped...)
	r.start(stopped...)
	r.until("the readiness of all members", wholeLimit, func() bool { return len(filter(r.servers(), (*host).isReady)) == len(r.servers()) })
	r.publishSeeds()
	r.expectServed()
}

// haltAt returns the time at which a wait that begins now counts as a halt.
func (r *rollout) haltAt() time.Duration { return max(r.Now(), r.calmAt) + haltTime }

// waitUntil reports whether a condition is met before a time. It repairs the faults when they are due.
func (r *rollout) waitUntil(end time.Duration, isMet func() bool) bool {
	for ; !isMet(); r.run(step) {
		if r.calmAt != 0 && r.Now() >= r.calmAt {
			r.calmAt = 0
			r.repair(nil)
		}
		if r.Now() >= end {
			return false
		}
	}
	return true
}

func (r *rollout) pass(d time.Duration) { r.waitUntil(r.Now()+d, func() bool { return false }) }

func (r *rollout) endFaults() {
	r.faultsLeft = 0
	r.waitUntil(untilRepair, func() bool { return r.calmAt == 0 })
}

// maybeFault sometimes causes a fault, at once or within the next seconds.
func (r *rollout) maybeFault() {
	if r.oneIn(6) {
		r.planFault(draw.One(r.random, 0, r.upTo(300*time.Millisecond), r.upTo(3*time.Second), r.upTo(15*time.Second)))
	}
}

// planFault causes a fault after a delay, if any is left. Every other one outlasts a stop.
func (r *rollout) planFault(delay time.Duration) {
	if r.faultsLeft == 0 {
		return
	}
	r.faultsLeft--
	d := draw.One(r.random, draw.MostlyLong(r.random, shortestFault, longestFault), gracePeriod+r.upTo(longestFault))
	r.calmAt = max(r.calmAt, r.Now()+delay+d)
	r.after(delay, func() { r.beginFault(d) })
}

// beginFault strikes some hosts of one kind. A bad release, a wrong volume or a wrong firewall strikes all new ones.
func (r *rollout) beginFault(d time.Duration) {
	kind := filter(draw.One(r.random, r.hosts, r.servers(), r.added, r.added), (*host).Running)
	if len(kind) == 0 {
		kind = filter(r.hosts, (*host).Running)
	}
	if len(kind) == 0 {
		return
	}
	victims := shuffled(r.life, kind)[:draw.One(r.random, 1, len(kind), 1+r.random.IntN(len(kind)))]
	if r.oneIn(5) {
		r.split(victims)
		return
	}
	fault := draw.One(r.random, rolloutFaults...)
	r.note("%s of %v for %v", fault.name, victims, d.Round(time.Millisecond))
	for _, h := range victims {
		fault.begin(&storm{life: r.life}, h, d)
	}
}

var rolloutFaults = slices.Concat(stormFaultsOf(draw.Kinds[*host]()), sharedDiskFaults, []stormFault{
	{"crash", func(_ *storm, h *host, d time.Duration) { h.crash(d) }},
	{"crash", func(_ *storm, h *host, d time.Duration) { h.crash(d) }},
	{"crash loop", func(s *storm, h *host, d time.Duration) {
		for at := time.Duration(0); at < d; at += 2*time.Second + s.upTo(8*time.Second) {
			s.after(at, func() { h.crash(time.Second) })
		}
	}},
	{"crash during a write", func(s *storm, h *host, d time.Duration) { s.duringWrite(h, func() { h.crash(d) }) }},
	{"power cut", func(s *storm, _ *host, d time.Duration) { crashAll(filter(s.hosts, (*host).Running), s.upTo(d)) }},
	{"full store", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.failures, 1, d) }},
	{"full disk", func(s *storm, h *host, d time.Duration) {
		setFor(s, &h.fault.failures, 1, d)
		setFor(s, &h.quorumLog().Err, error(syscall.ENOSPC), d)
		setFor(s, &h.clusterStateFile().Err, error(syscall.ENOSPC), d)
	}},
	{"failing disk", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.failures, s.random.Float64()/2, d) }},
	{"hanging disk", func(s *storm, h *host, d time.Duration) { setFor(s, &h.fault.hangs, true, d) }},
})
