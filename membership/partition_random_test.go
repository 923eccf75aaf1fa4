package membership

import (
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var partitionSeeds = flag.Uint64("partition-seeds", 60, "the number of clusters in TestRandomPartitionsHeal")

// mistake is a kind of wrong view during or after a partition.
type mistake string

const (
	currentOnSmallerSide mistake = "a current view on the smaller side"
	lateOnSmallerSide    mistake = "a view on the smaller side that turns stale late"
	staleOnLargerSide    mistake = "a stale view on the larger side"
	deathOnLargerSide    mistake = "a false death within the larger side"
	missedOwnDeath       mistake = "a node that missed its own death"
	deathAfterBlackout   mistake = "a false death after a blackout"
	crashedShownAsLive   mistake = "a crashed member shown as live again"
)

var (
	// forbiddenMistakes fail the test in any cluster.
	forbiddenMistakes = []mistake{currentOnSmallerSide, staleOnLargerSide, deathOnLargerSide, missedOwnDeath}
	// countedMistakes happen in some clusters, so their numbers decide nothing here. Compare them before and after a change to
	// the rules for partitions, with the same seeds.
	countedMistakes = []mistake{lateOnSmallerSide, deathAfterBlackout, crashedShownAsLive}
)

// Each cluster must heal, and make none of the forbiddenMistakes on the way. The clusters are no subtests, so that the output
// of -v is only the summary.
func TestRandomPartitionsHeal(t *testing.T) {
	testenv.Slow(t)
	shiftsWith := make(map[mistake][]uint64)
	var healing time.Duration
	for offset := range *partitionSeeds {
		took, mistakes := runRandomPartition(t, offset)
		healing += took
		for kind := range mistakes {
			shiftsWith[kind] = append(shiftsWith[kind], testenv.Seed(offset))
		}
	}
	t.Logf("result: a heal takes %v in the mean", healing/time.Duration(*partitionSeeds))
	for _, kind := range slices.Concat(forbiddenMistakes, countedMistakes) {
		shifts := shiftsWith[kind]
		summary := fmt.Sprintf("result: %d of %d clusters with %s", len(shifts), *partitionSeeds, kind)
		if len(shifts) > 0 {
			summary += fmt.Sprintf(", first with the shifts %v", shifts[:min(len(shifts), 5)])
		}
		t.Log(summary)
		if len(shifts) > 0 && slices.Contains(forbiddenMistakes, kind) {
			t.Errorf("%s: %s", kind, howToRepeatPartition(shifts[0]))
		}
	}
}

// firstPartitionSeed is the seed of the first cluster, before the shift.
const firstPartitionSeed = 870_000

// howToRepeatPartition names the seed of a cluster, and the command that runs only that cluster.
func howToRepeatPartition(shift uint64) string {
	return fmt.Sprintf("seed %d; repeat with: TEST_SLOW=1 %s=%d go test ./membership -run RandomPartitions -partition-seeds 1 -v",
		firstPartitionSeed+shift, testenv.ShiftVariable, shift)
}

// runRandomPartition runs one cluster, and returns the time of its heal. The cluster logs only if it ends the test.
func runRandomPartition(t *testing.T, offset uint64) (healing time.Duration, mistakes map[mistake]bool) {
	log := &heldLog{TB: t}
	hasHealed := false
	defer func() {
		if !hasHealed {
			t.Logf("%s\n%s", howToRepeatPartition(testenv.Seed(offset)), strings.Join(log.lines, "\n"))
		}
	}()
	p := beginRandomPartition(log, firstPartitionSeed+offset)
	p.disturb()
	healing = p.heal()
	hasHealed = true
	return healing, p.mistakes
}

// heldLog is a test that keeps the lines of Logf instead of printing them.
type heldLog struct {
	testing.TB
	// lines has the text of each call.
	lines []string
}

func (l *heldLog) Logf(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

// The join makes the sides equal, or nearly so. If both then spoke for the majority, the larger side would give up its work too.
func TestJoinDoesNotMakeTheSmallerSideSpeakForTheMajority(t *testing.T) {
	for _, sides := range []struct{ smaller, larger int }{{1, 2}, {1, 3}, {2, 3}} {
		for seed := range uint64(8) {
			p := newRandomPartition(t, 871_000+seed)
			p.form(sides.smaller + sides.larger)
			p.cutOff(sides.smaller)
			p.run(30*period, nil)
			p.joinSmallerSide()
			p.run(20*period, nil)
			p.heal()
			for kind := range p.mistakes {
				t.Errorf("sides %+v, seed %d: %s", sides, seed, kind)
			}
		}
	}
}

// randomPartition is a cluster of which a minority, or every node, is cut off.
type randomPartition struct {
	*cluster
	// larger is empty in a blackout, and smaller then has all nodes.
	smaller, larger []*testNode
	// sideOf numbers the sides. The larger side is 0.
	sideOf map[netip.AddrPort]int
	// crashed has the nodes that have crashed during the partition, and stay down.
	crashed  []*testNode
	mistakes map[mistake]bool
}

func newRandomPartition(t testing.TB, seed uint64) *randomPartition {
	return &randomPartition{cluster: newCluster(t, seed), sideOf: map[netip.AddrPort]int{}, mistakes: map[mistake]bool{}}
}

func beginRandomPartition(t testing.TB, seed uint64) *randomPartition {
	p := newRandomPartition(t, seed)
	size := oneOf(p.cluster, 3, 4, 5, 5, 7, 8, 9, 12, 16, 24)
	p.form(size)
	p.loss = oneOf(p.cluster, 0, 0, 0.02)
	largestMinority := (size - 1) / 2
	p.cutOff(oneOf(p.cluster, 1, 1, 1+p.rng.IntN(largestMinority), largestMinority, size))
	return p
}

func (p *randomPartition) form(size int) {
	p.grow(size)
	p.within(time.Minute, "all are Up", func() bool { return p.allSee(size, StatusUp) })
	p.runBetween(10*period, 15*period)
}

// cutOff puts a number of random nodes on the smaller side. If these are all nodes, each is alone.
func (p *randomPartition) cutOff(count int) {
	size := len(p.nodes)
	for rank, i := range p.rng.Perm(size) {
		n := p.nodes[i]
		if rank >= count {
			p.larger = append(p.larger, n)
			continue
		}
		p.smaller = append(p.smaller, n)
		p.sideOf[n.at] = 1
		if count == size {
			p.sideOf[n.at] += rank
		}
	}
	p.cut = p.isAcross
}

func oneOf[T any](c *cluster, values ...T) T { return values[c.rng.IntN(len(values))] }

func (p *randomPartition) isAcross(from, to netip.AddrPort) bool {
	return p.sideOf[from] != p.sideOf[to]
}

func (p *randomPartition) runBetween(shortest, longest time.Duration) {
	p.run(shortest+time.Duration(p.rng.Int64N(int64(longest-shortest))), nil)
}

// disturb lets the partition last. A short one ends amid the verdicts, and in a long one, something else happens.
func (p *randomPartition) disturb() {
	if p.rng.IntN(3) == 0 {
		p.runBetween(2*period, 12*period)
		return
	}
	cutAt := p.now
	p.runBetween(25*period, 35*period)
	p.checkSmallerSide(cutAt)
	for _, n := range p.larger {
		p.noteIf(n.View().Freshness != FreshnessCurrent, staleOnLargerSide)
	}
	p.crashSome()
	oneOf(p.cluster, func() {}, p.flicker, p.joinSmallerSide, p.mergeWithSmallerSide)()
	p.runBetween(0, oneOf(p.cluster, 2*period, 25*period))
}

// checkSmallerSide notes a view that is still current. Two nodes can find each other just before they would be isolated, and are
// too few to confirm a suspicion. Their views then turn stale only after twice the time of a lone suspicion, and the probes in
// between. So such a side gets three times that time from the cut.
func (p *randomPartition) checkSmallerSide(cutAt Instant) {
	isCurrent := func(n *testNode) bool { return n.View().Freshness == FreshnessCurrent }
	if !slices.ContainsFunc(p.smaller, isCurrent) {
		return
	}
	lone := time.Duration(suspicion.LonePeriods(p.smaller[0].Coordinator.cfg.tolerancePeriods())) * period
	p.run(cutAt.Add(3*lone).Sub(p.now), nil)
	kind := lateOnSmallerSide
	if slices.ContainsFunc(p.smaller, isCurrent) {
		kind = currentOnSmallerSide
	}
	p.mistakes[kind] = true
}

// crashSome crashes members that the smaller side cannot see. The larger side stays larger, also after a join to the other.
func (p *randomPartition) crashSome() {
	side, spare := &p.larger, len(p.larger)-len(p.smaller)-2
	if len(p.larger) == 0 {
		side, spare = &p.smaller, len(p.smaller)-2
	}
	if spare <= 0 {
		return
	}
	count := oneOf(p.cluster, 0, 1, 1+p.rng.IntN(spare))
	if len(p.larger) > 0 {
		count = min(count, (len(p.larger)-len(p.smaller)-1)/2) // more than half of all members remain
	}
	p.crashed, *side = (*side)[:count], (*side)[count:]
	for _, n := range p.crashed {
		p.crash(n)
	}
	p.run(12*period, nil)
}

func (p *randomPartition) flicker() {
	p.cut = nil
	p.runBetween(0, 2*period)
	p.cut = p.isAcross
}

// startOnSmallerSide starts a new node that reaches what the first node of the smaller side does.
func (p *randomPartition) startOnSmallerSide(seeds ...netip.AddrPort) *testNode {
	index := len(p.nodes)
	p.sideOf[addressOf(index)] = p.sideOf[p.smaller[0].at]
	return p.start(p.config(index), seeds...)
}

func (p *randomPartition) joinSmallerSide() { p.startOnSmallerSide(p.smaller[0].at) }

func (p *randomPartition) mergeWithSmallerSide() {
	n := p.startOnSmallerSide()
	p.run(10*period, nil)
	p.requestJoin(n, p.smaller[0].at)
}

// heal ends the partition, and returns the time until all views are complete and current.
func (p *randomPartition) heal() time.Duration {
	p.cut = nil
	running := p.up()
	hasMajority := len(p.smaller)+len(p.larger) > len(p.crashed) // if not, a view may stay stale until an operator accepts it
	isWrong := func(n *testNode) bool {
		isShown := func(dead *testNode) bool { return n.View().status(dead.cfg.ID).Live() }
		isStale := n.View().Freshness != FreshnessCurrent && hasMajority
		return n.View().Len() != len(running) || isStale || slices.ContainsFunc(p.crashed, isShown)
	}
	took := p.within(5*time.Minute, "all views are complete and current", func() bool { return !slices.ContainsFunc(running, isWrong) })
	p.run(10*period, nil)
	p.check()
	p.noteMistakesInEvents()
	return took
}

func (p *randomPartition) noteMistakesInEvents() {
	for _, n := range p.larger {
		hasShownDeath := func(viewer *testNode) bool { return viewer.deathsOf(n) > 0 }
		p.noteIf(slices.ContainsFunc(p.larger, hasShownDeath), deathOnLargerSide)
	}
	for _, n := range p.smaller {
		hasShownNoDeath := func(viewer *testNode) bool { return viewer.deathsOf(n) == 0 }
		wasDeadForAll := len(p.larger) > 0 && !slices.ContainsFunc(p.larger, hasShownNoDeath)
		p.noteIf(wasDeadForAll && hasShownNoDeath(n), missedOwnDeath)
		p.noteIf(len(p.larger) == 0 && !hasShownNoDeath(n), deathAfterBlackout)
	}
	for _, viewer := range p.up() {
		for _, e := range eventsOf[MemberStatusChanged](viewer) {
			hasCrashed := slices.ContainsFunc(p.crashed, func(n *testNode) bool { return n.cfg.ID == e.Member.ID })
			isNewViewer := !slices.Contains(p.smaller, viewer) && !slices.Contains(p.larger, viewer)
			isBack := e.Member.Status.Live() && (e.From == StatusDead || isNewViewer)
			p.noteIf(hasCrashed && isBack, crashedShownAsLive)
		}
	}
}

func (p *randomPartition) noteIf(hasHappened bool, kind mistake) {
	if hasHappened {
		p.mistakes[kind] = true
	}
}
