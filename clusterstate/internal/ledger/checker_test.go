package ledger

import (
	"flag"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

var runs = flag.Int("runs", 60, "runs of the checker")

// The checker moves each call of a few ledgers in single stages, so that everything can happen between them: writes, resets, splits,
// lost and late requests, and starts from empty, old, foreign and torn files. After each change, the ledger must equal a model
// that knows no numbers, heads or spans. The model only records which operations a member has heard of, its past, and which
// earlier ones each operation ends.
func TestLedgersEqualTheModel(t *testing.T) {
	seen := map[string]int{}
	for run := range uint64(*runs) {
		seed := testenv.Seed(run)
		w := &world{t: t, seed: seed, Rand: rand.New(rand.NewPCG(seed, 1)), pasts: map[transferID]*big.Int{}, seen: seen}
		w.run()
	}
	t.Logf("%d runs: %v", *runs, seen)
	for _, what := range []string{"deltas of several pages", "late pages", "repeated requests", "starts from a torn file",
		"starts from an old file", "expiries", "inheritances", "deferrals", "resets of a later part", "imports", "foreign files", "bare additions"} {
		if seen[what] == 0 {
			t.Errorf("no run had %s", what)
		}
	}
}

type operation struct {
	key                 string
	isValue, isAddition bool
	amount              int64
	expires             int64
	// ends has a bit for each earlier operation that this one ends.
	ends *big.Int
}

type transferID struct{ sender, transfer uint64 }

type world struct {
	*rand.Rand
	t       *testing.T
	seed    uint64
	sizes   sizes
	members []*member
	ops     []operation
	// pasts has that of the sender of each delta, at the instant of the delta.
	pasts map[transferID]*big.Int
	late  []lateRequest
	now   int64
	seen  map[string]int
}

type member struct {
	// ledger is nil while the member is down.
	ledger *Ledger
	past   *big.Int
	calls  map[int]*call
	// writesBare: the process writes bare entries, and ignores resets.
	writesBare bool

	disk    *logfile.Memory
	log     logfile.Log
	unsaved *Backlog
	// saved has the past after each delta of the file.
	saved   []*big.Int
	backups []backup

	side      int
	returnsAt int64
}

type backup struct {
	bytes []byte
	saved []*big.Int
}

// call is a link with its open call.
type call struct {
	link    *Link
	request *clusterstatev1.Request
	reply   *clusterstatev1.Reply
}

type lateRequest struct {
	to      int
	encoded []byte
}

var (
	values  = Field{1, 1}
	counter = Field{1, 2}
)

func (w *world) failf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d, step %d: %s", w.seed, w.now, fmt.Sprintf(format, args...))
}

func (w *world) must(err error) {
	if w.t.Helper(); err != nil {
		w.failf("%v", err)
	}
}

func (w *world) run() {
	w.sizes = sizes{pageBytes: 30 << w.IntN(6), smallBytes: 20 << w.IntN(6), fanout: 2 + w.IntN(3), leafCells: 1 + w.IntN(4),
		questions: 1 << w.IntN(8), deletionRanges: 1 << w.IntN(8)}
	n, keys, loss, writes := 3+w.IntN(4), 3<<w.IntN(5), []float64{0, 0.01, 0.1}[w.IntN(3)], 10+w.IntN(50)
	for range n {
		w.members = append(w.members, new(member))
		w.start(w.members[len(w.members)-1], backup{})
	}
	for ; w.now < 3000; w.now++ {
		i := w.IntN(n)
		m, to := w.members[i], (i+1+w.IntN(min(n-1, 3)))%n
		switch dice := w.IntN(1000); {
		case m.ledger == nil:
			if w.now >= m.returnsAt {
				w.restart(m, w.members[to])
			}
		case dice < writes:
			w.write(m, keys)
		case dice < 220:
			w.disturb(m, w.members[to], dice)
		default:
			for range 1 + w.IntN(6) {
				w.step(m, to, loss)
			}
		}
	}
	w.finish()
	w.seen["operations"] += len(w.ops)
}

func (w *world) disturb(m, other *member, dice int) {
	switch {
	case dice < 75 || dice >= 200:
		w.count(m)
	case dice < 80:
		w.expire(m)
	case dice < 83:
		if id := m.ledger.ID(); other.ledger != nil && !other.writesBare && other.ledger.Inherit(w.now, id, m.ledger.Head(id), false) {
			w.seen["inheritances"]++
			w.check(other)
		}
		m.ledger, m.returnsAt = nil, w.now+1<<w.IntN(13)
	case dice < 85:
		m.side = w.IntN(2)
	case dice < 88:
		m.side = 0
	case dice < 89:
		m.ledger.Renew()
	case dice < 92:
		m.backups = append(m.backups, m.backup())
	case dice < 94:
		w.must(m.log.Replace(m.ledger.Everything().pages(w.sizes.pageBytes)))
		m.saved = []*big.Int{m.past}
	case dice < 130:
		w.must(m.log.Append(m.unsaved.Take().pages(w.sizes.pageBytes)))
		m.saved = append(m.saved, m.past)
	case dice < 170:
		m.ledger.Tick()
	case len(w.late) > 0:
		w.deliverLate(max(0, len(w.late)-1-w.IntN(4)))
	}
}

// record adds an operation to the model. It ends those in the member's past that have its key and fit a filter.
func (w *world) record(m *member, op operation, ends func(operation) bool) (index int) {
	op.ends = new(big.Int)
	for i, earlier := range w.ops {
		if m.past.Bit(i) == 1 && earlier.key == op.key && ends(earlier) {
			op.ends.SetBit(op.ends, i, 1)
		}
	}
	w.ops = append(w.ops, op)
	m.past = new(big.Int).SetBit(m.past, len(w.ops)-1, 1)
	return len(w.ops) - 1
}

func (w *world) write(m *member, keys int) {
	var ops []Op
	for range 1 + w.IntN(3) {
		op := Op{Kind: []Kind{Set, Set, Remove}[w.IntN(3)], Field: values, Key: "k" + strconv.Itoa(w.IntN(keys))}
		if w.IntN(4) == 0 {
			op.Expires = w.now + 1 + w.Int64N(1000)
		}
		index := w.record(m, operation{key: op.Key, isValue: op.Kind == Set, expires: op.Expires}, func(operation) bool { return true })
		op.Value = strconv.AppendInt(nil, int64(index), 10)
		ops = append(ops, op)
	}
	w.must(m.ledger.Write(w.Int64(), ops...)) // no stamp may matter
	w.check(m)
}

func (w *world) expire(m *member) {
	entries := m.ledger.Snapshot().ExpiredBy(w.now)
	keys := map[string]bool{}
	for _, e := range entries {
		keys[e.Key()] = true
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		w.record(m, operation{key: key}, func(op operation) bool { return op.expires != 0 && op.expires <= w.now })
		w.seen["expiries"]++
	}
	m.ledger.Delete(entries)
	w.check(m)
}

// check compares a ledger with the model of its past.
func (w *world) check(m *member) {
	w.t.Helper()
	live := new(big.Int)
	for i, op := range w.ops {
		if m.past.Bit(i) == 1 {
			if live.AndNot(live, op.ends); op.isValue || op.isAddition {
				live.SetBit(live, i, 1)
			}
		}
	}
	snapshot := m.ledger.Snapshot()
	w.checkCounter(snapshot, lastingKey, live)
	w.checkCounter(snapshot, resetKey, live)
	for slots := range snapshot.All(values) {
		for _, s := range slots {
			i, _ := strconv.Atoi(s.Value())
			if live.Bit(i) == 0 || w.ops[i].key != s.Key() {
				w.failf("operation %d is live, but it has ended or is not in the past", i)
			}
			live.SetBit(live, i, 0)
		}
	}
	if live.Sign() != 0 {
		w.failf("operation %d is lost", live.BitLen()-1)
	}
}

func (m *member) backup() backup { return backup{slices.Clone(m.disk.Bytes), slices.Clone(m.saved)} }

func (w *world) restart(m, other *member) {
	file := m.backup()
	other.backups = append(other.backups, m.backup()) // the file of another member
	switch dice := w.IntN(4); {
	case dice == 0:
		file = backup{}
	case dice == 1:
		file.bytes = file.bytes[:len(file.bytes)-w.IntN(min(len(file.bytes), 300)+1)]
		w.seen["starts from a torn file"]++
	case dice == 2 && len(m.backups) > 0:
		file = m.backups[w.IntN(len(m.backups))]
		w.seen["starts from an old file"]++
	}
	w.start(m, file)
}

func (w *world) start(m *member, file backup) {
	m.ledger, m.calls, m.past, m.saved = New(w.Uint64, 1<<30), map[int]*call{}, new(big.Int), nil
	m.writesBare = w.IntN(5) == 0
	m.ledger.sizes, m.disk = w.sizes, &logfile.Memory{Bytes: slices.Clone(file.bytes)}
	if len(file.bytes) == 0 && w.IntN(2) == 0 { // in place of a foreign file, which it has read and set aside
		foreign := New(w.Uint64, 1<<30)
		w.must(foreign.Write(0, Op{Field: values, Key: "foreign"}, Op{Kind: Add, Field: counter, Key: resetKey, Amount: 1}))
		w.must(m.ledger.Load(foreign.Everything()))
		m.ledger.Clear()
		w.seen["foreign files"]++
	}
	var delta Delta
	var err error
	m.log, err = m.disk.Open(logfile.Header{Kind: logfile.ClusterState, Cluster: "checker"}, func(page []byte, isLast bool) error {
		if err := delta.AddPage(page); err != nil || !isLast {
			return err
		}
		m.past = file.saved[len(m.saved)]
		m.saved = append(m.saved, m.past)
		defer func() { delta = nil }()
		return m.ledger.Load(delta)
	})
	w.must(err)
	m.unsaved = m.ledger.NewBacklog()
	w.check(m)
}

// step moves the call of a link by one stage.
func (w *world) step(m *member, to int, loss float64) {
	if m.calls[to] == nil {
		m.calls[to] = &call{link: m.ledger.NewLink(w.Uint64())} // the first reply corrects the receiver
	}
	switch c, other := m.calls[to], w.members[to]; {
	case c.request == nil:
		if !c.link.IsIdle() {
			c.request = c.link.Next()
			if id := (transferID{c.request.Sender, c.request.Transfer}); w.pasts[id] == nil {
				w.pasts[id] = m.past
			}
		}
	case other.ledger == nil || other.side != m.side || w.Float64() < loss:
		if c.reply == nil {
			w.late = append(w.late, lateRequest{to, c.request.AppendTo(nil)})
		} else {
			w.seen["repeated requests"]++
		}
		if c.request, c.reply = nil, nil; w.IntN(4) == 0 {
			c.link.Reset(c.link.Receiver()) // as when a neighbour is dropped and chosen again
		}
	case c.reply == nil:
		c.reply = w.deliver(other, c.request.AppendTo(nil))
		if len(w.late) > 0 && w.IntN(4) == 0 {
			w.deliverLate(w.IntN(len(w.late)))
		}
	default:
		if c.link.Handle(c.request, c.reply) == Deferred && c.request.WantsTurn {
			w.seen["deferrals"]++
		}
		c.request, c.reply = nil, nil
	}
}

func (w *world) deliverLate(i int) {
	late := w.late[i]
	if w.late = slices.Delete(w.late, i, i+1); w.members[late.to].ledger != nil {
		if reply := w.deliver(w.members[late.to], late.encoded); reply.Refusal == 0 && len(reply.Counts) == 0 {
			w.seen["late pages"]++
		}
	}
}

func (w *world) deliver(to *member, encoded []byte) *clusterstatev1.Reply {
	var request clusterstatev1.Request
	w.must(request.Unmarshal(encoded))
	changes := to.ledger.Version()
	reply, err := to.ledger.HandleRequest(&request)
	w.must(err)
	if !to.writesBare {
		to.ledger.FoldResets(w.now)
	}
	isMerged := request.Transfer != 0 && !request.HasMore && reply.Refusal == 0
	if isMerged {
		to.past = new(big.Int).Or(to.past, w.pasts[transferID{request.Sender, request.Transfer}])
		if w.seen["deltas"]++; request.Page > 0 {
			w.seen["deltas of several pages"]++
		}
	}
	if isMerged || changes != to.ledger.Version() {
		w.check(to)
	}
	return reply
}

// finish lets all members return, and all links work. Only those to another process begin again, so a forgotten debt stays.
func (w *world) finish() {
	all, n := new(big.Int), len(w.members)
	for _, m := range w.members {
		if m.side = 0; m.ledger == nil {
			w.start(m, m.backup())
		}
		all.Or(all, m.past)
	}
	w.late = nil
	for round, isBusy := 0, true; isBusy; round++ {
		isBusy = false
		for i, m := range w.members {
			for ahead := 1; ahead <= min(n-1, 3); ahead++ {
				to := (i + ahead) % n
				w.step(m, to, 0)
				c, receiver := m.calls[to], w.members[to].ledger.ID()
				if c.request == nil && c.link.Receiver() != receiver {
					c.link.Ping()
				}
				isBusy = isBusy || c.request != nil || !c.link.IsIdle()
			}
			if round%4 == 0 {
				m.ledger.Tick()
			}
		}
		if round > 50_000 {
			w.failf("the links never rest")
		}
	}
	for _, m := range w.members {
		if m.past = all; m.ledger.Fingerprint() != w.members[0].ledger.Fingerprint() {
			w.failf("the ledgers differ")
		}
		w.check(m)
		checkBooks(w.t, m.ledger)
	}
	for _, m := range w.members { // nothing is on its way any more
		m.ledger.CompactSubtotals(w.now)
		m.ledger.Delete(m.ledger.Snapshot().UnusedResets(func(uint64) bool { return true }))
		w.check(m)
	}
}
