package clusterstate

import (
	"errors"
	"flag"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var checkerRuns = flag.Int("runs", 40, "runs of the checker")

const oneYear = 365 * 24 * time.Hour

// The checker runs whole stores on simulated nodes, with writes, waits and faults of networks, processes, disks and clocks.
// After each change of a store, it checks the guarantees of docs/guides/cluster-state.md against a record of all operations.
func TestGuaranteesHoldUnderFaults(t *testing.T) {
	testenv.Long(t)
	goals := map[string]*sim.Goal{}
	var all []*sim.Goal
	for _, name := range []string{"a torn file", "an old file", "a year of absence", "a swept entry", "a confirmed write",
		"a full disk in a wait", "an inherited part", "concurrent writes", "an import", "a reset", "a file without an identity", "a file set aside"} {
		goals[name] = sim.Sometimes(name)
		all = append(all, goals[name])
	}
	sim.Seeds(t, *checkerRuns, func(t *testing.T, seed uint64) {
		k := &checker{t: t, hosts: map[*sim.Node]*checkedHost{}, stores: map[*sim.Node]*Store{}, reach: func(goal string) { goals[goal].Reach(seed) }}
		k.run(seed)
	}, all...)
}

type checker struct {
	*sim.Cluster
	t      *testing.T
	reach  func(goal string)
	hosts  map[*sim.Node]*checkedHost
	stores map[*sim.Node]*Store
	// processes also has those that have ended.
	processes []*checkedProcess
	ops       []checkedOp
	// skipped is the time by which all clocks were moved forward.
	skipped time.Duration
	// hasOddFile: swapFile has brought one that needs a check. stagingHas is the state of a foreign one.
	hasOddFile bool
	stagingHas *ledger.Ledger
}

type checkedHost struct {
	disk    *logfile.Memory
	backups [][]byte
	process *checkedProcess
	// confirmed has the operations for which the present file has counted in a Wait.
	confirmed big.Int
}

type checkedProcess struct {
	node  *sim.Node
	store *Store
	// disk is nil without a file. Only this process writes it.
	disk *logfile.Memory
	// seen has a bit for each operation that the store has merged, and gone for each value that it has shown as ended.
	seen, gone big.Int
	changes    uint64
}

// checkedOp is an operation of the write with the numbers first to last.
type checkedOp struct {
	ledger.Op
	writer, first, last uint64
	// past has the operations that its store had seen, and ends those of them that it ends.
	past, ends big.Int
}

func (k *checker) must(err error) {
	if k.t.Helper(); err != nil {
		k.t.Fatal(err)
	}
}

func (k *checker) trueMillis() int64 {
	return time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(k.Now() + k.skipped).UnixMilli()
}

func (k *checker) run(seed uint64) {
	var err error
	link := sim.Link{Latency: time.Millisecond, Spread: 20 * time.Millisecond, Loss: []float64{0, 0.02, 0.1}[seed%3], Duplicate: 0.02}
	nodes := 3 + int(seed/3%4)
	k.Cluster, err = sim.New(sim.Options{
		Nodes: nodes, Seed: seed, Link: link, Converged: true, Main: k.start, Config: inZones(drawZones(seed, nodes)...),
	})
	k.must(err)
	defer k.Close()
	k.Always("cluster state", k.checkAll)
	k.Nodes()[0].ShiftClock([]time.Duration{-10 * oneYear, 10 * oneYear}[k.Rand().IntN(2)])
	const length = 80 * time.Second
	faults := []func(*sim.Node, time.Duration){(*sim.Node).Pause, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, (*sim.Node).SplitOff,
		k.crash, k.crash, k.stayAwayAYear, k.closeAndCrash, k.fillDisk, k.swapFile, k.swapFile}
	for range 2 {
		k.Disturb(length, faults...)
	}
	for keys := 2 << k.Rand().IntN(4); k.Now() < length; {
		k.must(k.Run(draw.Around(k.Rand(), time.Second)))
		for range 1 + k.Rand().IntN(2) {
			if n := draw.One(k.Rand(), k.Nodes()...); n.Running() && !n.Paused() {
				k.act(k.hosts[n], keys)
			}
		}
	}
	// Guarantee 1: all become equal. No store forgets what it has seen, so all then have what any of them has had.
	k.must(k.Run(10 * time.Second))
	k.must(k.Until(func() bool { return k.Agreed() }, 10*time.Minute))
	if k.hasOddFile {
		k.must(k.Run(30 * time.Second))
		k.followRemedies()
		k.must(k.Run(10 * time.Second))
	}
	k.must(k.Until(func() bool { return areStoresEqual(k.stores) }, time.Minute))
}

// drawZones gives a zone to none, most or all of the nodes.
func drawZones(seed uint64, nodes int) []string {
	random := rand.New(rand.NewPCG(seed, 0))
	choices := draw.One(random, []string{""}, []string{"", "a", "b", "c"}, []string{"a", "b", "c"})
	zones := make([]string, nodes)
	for i := range zones {
		zones[i] = draw.One(random, choices...)
	}
	return zones
}

func (k *checker) start(n *sim.Node) error {
	if k.hosts[n] == nil {
		k.hosts[n] = &checkedHost{disk: new(logfile.Memory)}
	}
	h, p, config := k.hosts[n], &checkedProcess{node: n}, Config{}
	if h.disk = (&logfile.Memory{Bytes: h.disk.Bytes}); n.Index()%4 != 2 {
		config.File, p.disk = "state.db", h.disk
	}
	var err error
	if p.store, err = openInMemory(n, config, h.disk); err != nil {
		return err
	}
	h.process, k.stores[n], k.processes = p, p.store, append(k.processes, p)
	if err := k.check(p); err != nil {
		return err
	}
	if lost := new(big.Int).AndNot(&h.confirmed, &p.seen); lost.Sign() != 0 {
		return fmt.Errorf("the file has lost the confirmed operation %d", lost.BitLen()-1)
	}
	return nil
}

// crash also chooses the file of the next process.
func (k *checker) crash(n *sim.Node, d time.Duration) {
	if !n.Running() {
		return
	}
	n.CrashFor(d)
	h := k.hosts[n]
	bytes := h.disk.Bytes
	switch dice := k.Rand().IntN(5); {
	case dice == 0:
		bytes = nil
	case dice == 1:
		bytes = bytes[:len(bytes)-k.Rand().IntN(min(len(bytes), 300)+1)]
		k.reach("a torn file")
	case dice == 2 && len(h.backups) > 0:
		bytes = draw.One(k.Rand(), h.backups...)
		k.reach("an old file")
	default:
		return
	}
	h.disk = &logfile.Memory{Bytes: bytes}
	h.confirmed.SetInt64(0)
}

func (k *checker) stayAwayAYear(n *sim.Node, d time.Duration) {
	k.crash(n, d)
	k.At(k.Now()+d/2, func() {
		for _, other := range k.Nodes() {
			other.ShiftClock(oneYear)
		}
		k.skipped += oneYear
		k.reach("a year of absence")
	})
}

func (k *checker) closeAndCrash(n *sim.Node, d time.Duration) {
	p := k.hosts[n].process
	n.Go(func() {
		_ = p.store.Close(n.Context(3 * time.Second))
		k.At(k.Now(), func() {
			if k.hosts[n].process == p {
				k.crash(n, min(d, time.Second))
			}
		})
	})
}

func (k *checker) fillDisk(n *sim.Node, d time.Duration) {
	disk := k.hosts[n].disk
	disk.Err = syscall.ENOSPC
	k.At(k.Now()+d, func() { disk.Err = nil })
}

func (k *checker) act(h *checkedHost, keys int) {
	p, random := h.process, k.Rand()
	if p.isOfStaging() {
		return
	}
	if random.IntN(10) == 0 && p.store.fileCheck == nil {
		other := k.hosts[k.Nodes()[random.IntN(len(k.Nodes()))]]
		other.backups = append(other.backups, h.disk.Bytes)
	}
	ops := []ledger.Op{addOp(random.Int64N(200) - 50)}[:random.IntN(2)]
	for _, key := range random.Perm(keys)[:1-len(ops)+random.IntN(2)] {
		op := ledger.Op{Kind: []ledger.Kind{ledger.Set, ledger.Set, ledger.Remove}[random.IntN(3)], Field: plainField, Key: strconv.Itoa(key)}
		op.Value = fmt.Appendf(nil, "%-*d", []int{1, 1, 1, 2000}[random.IntN(4)], len(k.ops)+len(ops))
		if random.IntN(3) == 0 {
			op.Expires = k.trueMillis() + []time.Duration{-time.Minute, time.Second, time.Hour, 5 * oneYear}[random.IntN(4)].Milliseconds()
		}
		ops = append(ops, op)
	}
	write := writeOps
	switch random.IntN(16) {
	case 0:
		write, ops = importOps, k.replacement(keys)
	case 1:
		ops = []ledger.Op{resetOp}
		k.reach("a reset")
	}
	if err := k.write(p, write, ops); err != nil {
		if p.store.IsLoaded() && p.store.closingErr == nil {
			k.t.Fatalf("a write fails: %v", err)
		}
		return
	}
	if last, members := len(k.ops)-1, 1+random.IntN(len(k.Nodes())); random.IntN(3) == 0 {
		p.node.Go(func() {
			if err := p.store.Wait(p.node.Context(5*time.Second), members); err == nil {
				k.checkConfirmed(p, last, members)
			} else if errors.Is(err, ErrFile) {
				k.reach("a full disk in a wait")
			}
		})
	}
}

func (k *checker) write(p *checkedProcess, write func(*Store, ...ledger.Op) error, ops []ledger.Op) error {
	k.must(k.check(p))
	l := p.store.ledger
	writer, head := l.ID(), l.Head(l.ID())
	if err := write(p.store, ops...); err != nil {
		return err
	}
	if l.ID() != writer {
		head = 0
	}
	for _, op := range ops {
		recorded := checkedOp{Op: op, writer: l.ID(), first: head + 1, last: l.Head(l.ID())}
		recorded.past.Set(&p.seen)
		for i := range k.ops {
			if p.seen.Bit(i) == 1 && op.Kind != ledger.Add && k.ops[i].Key == op.Key {
				recorded.ends.SetBit(&recorded.ends, i, 1)
			}
		}
		k.ops = append(k.ops, recorded)
	}
	k.must(k.check(p))
	return nil
}

func (k *checker) checkAll() error {
	for _, n := range k.Nodes() {
		if h := k.hosts[n]; h != nil && h.process.changes != h.process.store.ledger.Version() {
			if err := k.check(h.process); err != nil {
				return fmt.Errorf("%v: %w", n, err)
			}
		}
	}
	return nil
}

func (k *checker) check(p *checkedProcess) error {
	l := p.store.ledger
	p.changes = l.Version()
	switch {
	case p.store.fileCheck != nil: // it is not loaded, and may yet drop its file
		return nil
	case p.isOfStaging():
		return k.checkApart(p)
	}
	var needed, live big.Int
	for i := range k.ops {
		switch op, head := &k.ops[i], l.Head(k.ops[i].writer); {
		case head >= op.last:
			p.seen.SetBit(&p.seen, i, 1)
			needed.Or(&needed, &op.past)
			if live.AndNot(&live, &op.ends); op.Kind != ledger.Remove {
				live.SetBit(&live, i, 1)
			}
		case head >= op.first || p.seen.Bit(i) == 1:
			return fmt.Errorf("guarantee 2: the store has a part of the update with operation %d", i)
		}
	}
	if needed.AndNot(&needed, &p.seen).Sign() != 0 {
		return fmt.Errorf("guarantee 2: the store shows a write without operation %d, which its writer had seen", needed.BitLen()-1)
	}
	var sum int64
	for i := range k.ops {
		if k.ops[i].Kind == ledger.Add && live.Bit(i) == 1 {
			sum += k.ops[i].Amount
			live.SetBit(&live, i, 0)
		}
	}
	if got := sumOf(p.store); got != sum {
		return fmt.Errorf("guarantee 5: the counter is %d, want %d", got, sum)
	}
	return k.checkValues(p, &live)
}

// checkValues compares the entries with the values that no operation has ended.
func (k *checker) checkValues(p *checkedProcess, live *big.Int) error {
	snapshot := p.store.snapshot()
	for slots := range snapshot.All(plainField) {
		for _, slot := range slots {
			i, _ := strconv.Atoi(strings.TrimSpace(slot.Value()))
			if live.Bit(i) == 0 || p.gone.Bit(i) == 1 {
				return fmt.Errorf("guarantee 4: the value of operation %d has ended, but the store shows it", i)
			}
			live.SetBit(live, i, 0)
		}
		if len(slots) > 1 {
			k.reach("concurrent writes")
		}
	}
	for i := range live.BitLen() {
		if live.Bit(i) == 0 {
			continue
		}
		if expires := k.ops[i].Expires; expires == 0 || expires > k.trueMillis() {
			return fmt.Errorf("guarantee 3: the value of operation %d is lost", i)
		}
		p.gone.SetBit(&p.gone, i, 1)
		k.reach("a swept entry")
	}
	if p.store.hasInheritedSubtotals {
		k.reach("an inherited part")
	}
	return nil
}

// checkConfirmed counts the members on which a process has an operation, also in its file, or had that at its end.
func (k *checker) checkConfirmed(waiter *checkedProcess, index, members int) {
	op, holders := &k.ops[index], map[*sim.Node]bool{}
	for _, p := range k.processes {
		if p.store.fileCheck != nil || p.store.ledger.Head(op.writer) < op.last ||
			p.disk != nil && (p.store.file.aside != nil || readDisk(k.t, p.disk.Bytes).Head(op.writer) < op.last) {
			continue
		}
		if h := k.hosts[p.node]; p.disk == h.disk {
			h.confirmed.SetBit(&h.confirmed, index, 1)
		}
		holders[p.node] = true
	}
	if k.reach("a confirmed write"); len(holders) < members || !holders[waiter.node] {
		k.t.Errorf("at %v, Wait for %d members has confirmed operation %d, but only %v have it", k.Now(), members, index, holders)
	}
}
