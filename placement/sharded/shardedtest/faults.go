package shardedtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/sim"
)

const (
	maxMembers = 7
	// stepTime is the time after which a fault that waits for a condition looks again.
	stepTime = 100 * time.Millisecond
)

// faults causes the accidents (such as crashes and partitions) and the planned changes (such as rolling restarts) of a run.
// run.simulate calls beginRound, waits until areOver, and lets the cluster recover before the next round. An accident is a
// method that takes its victim and its duration. The order of the random draws decides what a seed does.
type faults struct {
	*run
	// open is the number of steps that are still to come in this round.
	open int
	// cuts has the number of faults that cut each link.
	cuts map[link]int
	// target is the key whose owners the accidents of this round prefer.
	target string
	// ambushes has the accidents that wait for the owners to change.
	ambushes []*ambush
}

// link is one direction between two nodes.
type link struct{ from, to *sim.Node }

// ambush is an accident that is timed to hit a handover: it happens after the members' placement tables have changed a few
// times.
type ambush struct {
	// changes is the number of changes still to wait for.
	changes int
	// happen causes the accident, unless it has already happened.
	happen func()
}

func newFaults(r *run) *faults { return &faults{run: r, cuts: map[link]int{}} }

// beginRound plans faults that overlap. Most rounds have fewer failures than replicas, so that nothing is excused.
func (f *faults) beginRound() {
	if !f.hasAccidents {
		f.soon(f.change)
		return
	}
	f.target = f.load.drawKey()
	failures := f.Copies - 1
	switch f.rand.IntN(12) {
	case 0:
		failures++
	case 1:
		failures += 1 + f.rand.IntN(2)
	case 2:
		if f.oneIn(2) {
			f.soon(f.restartAll)
			return
		}
	case 3:
		f.soon(f.strikeOwners)
		return
	case 4, 5, 6:
		failures = 1
	case 7, 8:
		f.soon(f.leaveStaleReplicas)
		return
	}
	for range failures {
		f.strike(f.crash, f.crash, f.crash, f.replace, f.pause, f.pause, f.suspend, f.cutOff, f.cutOneWay, f.partition)
	}
	if failures == 0 || f.oneIn(2) {
		f.strike(f.cutLink, f.cutLink, f.loseDatagrams, f.stall, f.slowStore, f.slowStore, f.failStore, f.failStore)
	}
	if failures == 0 || f.oneIn(2) {
		f.soon(f.change)
	}
}

// areOver reports whether all steps of the round have run, and no member is still stopping.
func (f *faults) areOver() bool {
	return f.open == 0 && !slices.ContainsFunc(f.hosts, func(h *host) bool { return h.member.isStopping && !h.member.hasEnded })
}

// later plans a step of this round.
func (f *faults) later(d time.Duration, do func()) {
	f.open++
	f.after(d, func() {
		do()
		f.open--
	})
}

// soon plans the beginning of a fault: at about the time of the others, or while the cluster reacts to them.
func (f *faults) soon(do func()) {
	f.later(draw.One(f.rand, 0, 0, 5*time.Second)+f.between(10*time.Millisecond, 4*time.Second), do)
}

// when plans a step for the time at which a condition holds, or after a limit.
func (f *faults) when(condition func() bool, limit time.Duration, do func()) {
	f.later(stepTime, func() {
		if limit <= 0 || condition() {
			do()
		} else {
			f.when(condition, limit-stepTime, do)
		}
	})
}

// strike plans one accident, drawn from the arguments, in which repetition gives weight. About half last long enough for a
// member to be declared dead. Many hit an owner of the target, in the middle of a burst of operations or of a handover.
func (f *faults) strike(accidents ...func(*Member, time.Duration)) {
	hasHappened := false
	happen := func() {
		if hasHappened {
			return
		}
		hasHappened = true
		key := f.target
		d := draw.One(f.rand, f.between(100*time.Millisecond, 6*time.Second), f.between(5*time.Second, 18*time.Second))
		f.load.burst(key, 2*maxBurst)
		f.later(f.between(f.link.Latency/2, 5*f.link.Latency), func() {
			if m := f.drawVictim(key); m != nil {
				f.referee.noteHarm(m.host, disturbed)
				draw.One(f.rand, accidents...)(m, d.Round(time.Millisecond))
			}
		})
	}
	if f.oneIn(3) {
		f.ambushes = append(f.ambushes, &ambush{1 + f.rand.IntN(4*f.size), happen})
	}
	f.soon(happen)
}

// strikeOwners lets all owners of the target fail at once.
func (f *faults) strikeOwners() {
	for _, m := range f.members(func(m *Member) bool { return m.isAwake() && m.owns(f.target) }) {
		f.referee.noteHarm(m.host, disturbed)
		draw.One(f.rand, f.crash, f.crash, f.pause, f.cutOff)(m, f.between(2*time.Second, 18*time.Second).Round(time.Millisecond))
	}
}

// leaveStaleReplicas lets replicas of the target miss some writes. As they return, the owners that have these become unreachable. No
// data is destroyed, so only a cache may lose any.
func (f *faults) leaveStaleReplicas() {
	owners := f.members(func(m *Member) bool { return m.owns(f.target) })
	if len(owners) == 0 {
		return
	}
	one, d := draw.One(f.rand, owners...), f.between(8*time.Second, 18*time.Second).Round(time.Millisecond)
	stale := []*Member{one}
	if f.oneIn(2) {
		f.isolate(one, d)
	} else {
		stale = f.members(func(m *Member) bool { return !m.service.Shards().HoldsShard(f.shardOf(f.target)) })
		for _, m := range stale {
			f.hangStore(m, d)
		}
	}
	for i := range time.Duration(4) {
		f.later(i*d/4, func() { f.load.burst(f.target, maxBurst) })
	}
	f.later(d, func() {
		absence := f.between(10*time.Second, 30*time.Second).Round(time.Millisecond)
		for _, m := range f.members(func(m *Member) bool { return m.owns(f.target) && !slices.Contains(stale, m) }) {
			f.isolate(m, absence)
		}
	})
}

// isolate makes a member unreachable, and leaves its data intact.
func (f *faults) isolate(m *Member, d time.Duration) {
	f.referee.noteHarm(m.host, disturbed)
	draw.One(f.rand, f.pause, f.cutOff)(m, d)
}

// noteTable notes that the table of a member has changed.
func (f *faults) noteTable() {
	f.ambushes = slices.DeleteFunc(f.ambushes, func(a *ambush) bool {
		a.changes--
		if a.changes == 0 {
			f.later(0, a.happen)
		}
		return a.changes == 0
	})
}

// drawVictim returns a member that is awake, or nil. Mostly it is an owner of a key.
func (f *faults) drawVictim(key string) *Member {
	isAny := f.oneIn(3)
	members := f.members(func(m *Member) bool {
		if !m.isAwake() {
			return false
		}
		return isAny || m.owns(key)
	})
	if len(members) == 0 {
		return nil
	}
	return draw.One(f.rand, members...)
}

func (f *faults) crash(m *Member, d time.Duration) {
	f.note("%v crashes for %v", m.Node, d)
	m.host.downTime = d
	m.Node.Crash()
	f.referee.noteEnd(m)
}

// replace crashes a member for good, and starts one with a new name and an empty disk. The quorum outlasts that if it has three
// voters, and no other one is gone.
func (f *faults) replace(m *Member, d time.Duration) {
	if f.size >= 3 && !slices.ContainsFunc(f.hosts, func(h *host) bool { return h.duty != serving }) {
		f.note("%v will not return", m.Node)
		m.host.duty = retired
		f.later(d, f.add)
	}
	f.crash(m, d)
}

// mayRetire reports whether a member may stop for good. Three voters must remain, and two seed nodes, which are the members
// that the run began with.
func (f *faults) mayRetire(m *Member) bool {
	staying := func(hosts []*host) int {
		return len(slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h == m.host || h.duty != serving }))
	}
	return staying(f.hosts) >= max(3, f.fewestMembers()) && staying(f.hosts[:f.size]) >= 2
}

// restart plans the next process of a member that has ended.
func (f *faults) restart(m *Member) {
	switch m.host.duty {
	case serving:
		f.later(m.host.downTime, func() {
			f.note("%v starts", m.Node)
			m.Node.Start()
		})
	case retiring:
		f.later(0, func() { f.discard(m) })
	case retired:
	}
}

// discard deletes the volume of a member that has stopped, once another one says that this is safe. Failing that, it starts
// the member again.
func (f *faults) discard(m *Member) {
	isSafe := false
	if others := f.members(func(other *Member) bool { return other.isAwake() && !other.isStopping }); len(others) > 0 {
		n := draw.One(f.rand, others...).Node
		n.Go(func() { isSafe = hearsay.WaitSafeToDiscard(n.Context(drainTime), n, []string{m.Node.ID()}) == nil })
	}
	f.when(func() bool { return isSafe }, drainTime, func() {
		if isSafe {
			f.note("the volume of %v is discarded", m.Node)
			m.host.duty = retired
		} else {
			m.host.duty = serving
			f.restart(m)
		}
	})
}

func (f *faults) pause(m *Member, d time.Duration) {
	f.note("%v is paused for %v", m.Node, d)
	m.Node.Pause(d)
	f.later(d, func() {}) // keeps the round open until the fault ends
}

// stall is a pause that is mostly too short for a failure.
func (f *faults) stall(m *Member, d time.Duration) { f.pause(m, d/5) }

func (f *faults) suspend(m *Member, d time.Duration) {
	f.note("%v is suspended for %v", m.Node, d)
	m.Node.Sleep(d)
	f.later(d, func() {})
}

func (f *faults) cutOff(m *Member, d time.Duration) {
	f.note("%v is cut off for %v", m.Node, d)
	f.cut(d, func(l link) bool { return l.from == m.Node || l.to == m.Node })
}

func (f *faults) cutOneWay(m *Member, d time.Duration) {
	if f.oneIn(2) {
		f.note("%v sends nothing for %v", m.Node, d)
		f.cut(d, func(l link) bool { return l.from == m.Node })
	} else {
		f.note("%v receives nothing for %v", m.Node, d)
		f.cut(d, func(l link) bool { return l.to == m.Node })
	}
}

func (f *faults) cutLink(m *Member, d time.Duration) {
	if others := f.members(func(other *Member) bool { return other != m }); len(others) > 0 {
		other := draw.One(f.rand, others...)
		f.referee.noteHarm(other.host, disturbed)
		a, b := m.Node, other.Node
		f.note("the link between %v and %v is missing for %v", a, b, d)
		f.cut(d, func(l link) bool { return l == link{a, b} || l == link{b, a} })
	}
}

// loseDatagrams makes the links from a member lose, repeat and reorder its messages.
func (f *faults) loseDatagrams(m *Member, d time.Duration) {
	f.note("the links from %v are bad for %v", m.Node, d)
	f.cluster.SetLink(m.Node, nil, sim.Link{Latency: f.link.Latency, Spread: 200 * time.Millisecond, Loss: 0.15, Duplicate: 0.1})
	f.later(d, func() { f.cluster.SetLink(m.Node, nil, f.link) })
}

// partition divides the cluster in two. Sometimes a member restarts meanwhile.
func (f *faults) partition(m *Member, d time.Duration) {
	side := draw.Side(f.rand, f.cluster.Nodes(), m.Node, 3)
	f.note("%v are partitioned for %v", side, d)
	for _, h := range f.hosts { // either side can be the one without most voters
		f.referee.noteHarm(h, disturbed)
	}
	f.cut(d, func(l link) bool { return slices.Contains(side, l.from) != slices.Contains(side, l.to) })
	if f.oneIn(3) {
		f.soon(func() { f.rollFrom([]*Member{m}) })
	}
}

func (f *faults) cut(d time.Duration, isCut func(link) bool) {
	for _, from := range f.cluster.Nodes() {
		for _, to := range f.cluster.Nodes() {
			l := link{from, to}
			if from == to || !isCut(l) {
				continue
			}
			f.cuts[l]++
			if f.cuts[l] == 1 {
				f.cluster.Cut(from, to)
			}
			f.later(d, func() {
				f.cuts[l]--
				if f.cuts[l] == 0 {
					delete(f.cuts, l)
					f.cluster.Restore(from, to)
				}
			})
		}
	}
}

// isCut reports whether a member lacks one of its links.
func (f *faults) isCut(m *Member) bool {
	return slices.ContainsFunc(f.cluster.Nodes(), func(n *sim.Node) bool { return f.cuts[link{m.Node, n}]+f.cuts[link{n, m.Node}] > 0 })
}

func (f *faults) slowStore(m *Member, d time.Duration) {
	delay := f.between(10*time.Millisecond, 2*time.Second).Round(time.Millisecond)
	f.note("the store of %v takes up to %v for %v", m.Node, delay, d)
	m.host.storeFault = storeFault{until: f.now() + d + delay, delay: delay}
	f.later(d+delay, func() {})
}

// hangStore lets the calls of a member's Store wait until a time has passed, and then fail.
func (f *faults) hangStore(m *Member, d time.Duration) {
	f.note("the store of %v hangs for %v", m.Node, d)
	f.referee.noteHarm(m.host, disturbed)
	m.host.storeFault = storeFault{until: f.now() + d, hangs: true, refuses: func(string, bool) bool { return true }}
	f.later(d, func() {})
}

// failStore makes a member's Store return errors, in one of four patterns.
func (f *faults) failStore(m *Member, d time.Duration) {
	bad := f.load.drawKey()
	var what string
	var refuses func(key string, isWrite bool) bool
	switch f.rand.IntN(4) {
	case 0:
		what = "to load"
		refuses = func(_ string, isWrite bool) bool { return isWrite }
	case 1:
		what = "to save"
		refuses = func(_ string, isWrite bool) bool { return !isWrite }
	case 2:
		what = fmt.Sprintf("the key %.40q", bad)
		refuses = func(key string, _ bool) bool { return key == bad }
	default:
		what = "one call in three"
		refuses = func(string, bool) bool { return f.oneIn(3) }
	}
	refusesNotes := m.isDurable && f.oneIn(2)
	if refusesNotes {
		what += ", and half of the notes,"
	}
	f.note("the store of %v refuses %s for %v", m.Node, what, d)
	m.host.storeFault = storeFault{until: f.now() + d, refuses: refuses, refusesNotes: refusesNotes}
	f.later(d, func() {})
}

// change begins a planned change: a rolling restart, more members, fewer members, or a new name for one.
func (f *faults) change() {
	members := f.members(func(m *Member) bool { return !m.isStopping })
	if len(members) == 0 {
		return
	}
	f.rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	switch kind := f.rand.IntN(6); {
	case kind == 0 && len(members) < maxMembers:
		for range min(1+f.rand.IntN(2), maxMembers-len(members)) {
			f.add()
		}
	case kind == 1 && f.mayRetire(members[0]):
		f.retire(members[0])
		if len(members) > 3 && f.oneIn(2) {
			f.retire(members[1])
		}
	case kind == 2 && len(members) < maxMembers:
		f.add()
		f.soon(func() { f.retire(members[0]) })
	default:
		f.rollFrom(members[:min(len(members), 1+f.rand.IntN(3))])
	}
}

func (f *faults) add() {
	id := fmt.Sprint("n", len(f.hosts))
	f.note("%s is added", id)
	f.cluster.Add(id)
}

// retire stops a member cleanly and for good.
func (f *faults) retire(m *Member) {
	if !m.hasEnded && !m.isStopping && f.mayRetire(m) {
		f.note("%v stops permanently", m.Node)
		m.host.duty = retiring
		m.stop()
	}
}

// rollFrom restarts members one after the other. The next one stops as soon as the new process is ready.
func (f *faults) rollFrom(members []*Member) {
	if len(members) == 0 {
		return
	}
	m := members[0]
	f.stop(m)
	mayGoOn := func() bool {
		isBack := m.host.member != m && m.host.member.isReady()
		return isBack || m.host.duty == retired
	}
	f.when(mayGoOn, 2*drainTime, func() { f.rollFrom(members[1:]) })
}

// stop begins the planned restart of a member.
func (f *faults) stop(m *Member) {
	if !m.hasEnded && !m.isStopping {
		f.note("%v stops for a restart", m.Node)
		m.host.downTime = f.between(50*time.Millisecond, 4*time.Second)
		m.stop()
	}
}

// restartAll ends all members at once, by a crash or as planned, and starts them again.
func (f *faults) restartAll() {
	isCrash := f.oneIn(2)
	for _, m := range f.members(anyMember) {
		if isCrash {
			f.crash(m, f.between(500*time.Millisecond, 8*time.Second).Round(time.Millisecond))
		} else {
			f.stop(m)
		}
	}
}
