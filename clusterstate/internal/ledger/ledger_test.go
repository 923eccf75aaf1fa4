package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// ledgers returns empty ledgers with one source of IDs.
func ledgers(limit int) (a, b, c *Ledger) {
	ids := rand.New(rand.NewPCG(testenv.Seed(1), 2)).Uint64
	return New(ids, limit), New(ids, limit), New(ids, limit)
}

// set returns an operation with a key of 16 bytes and a value of 100.
func set(i int) Op {
	return Op{Field: values, Key: fmt.Sprintf("key-%012d", i), Value: bytes.Repeat([]byte{'v'}, 100)}
}

const stamp = 1_800_000_000_000

func write(t testing.TB, l *Ledger, ops ...Op) {
	t.Helper()
	if err := l.Write(stamp, ops...); err != nil {
		t.Fatal(err)
	}
}

// fill writes some keys, as a number of writers.
func fill(t testing.TB, l *Ledger, keys []int, writers int) {
	t.Helper()
	for part := range slices.Chunk(keys, (len(keys)+writers-1)/writers) {
		for batch := range slices.Chunk(part, 1000) {
			var ops []Op
			for _, key := range batch {
				ops = append(ops, set(key))
			}
			write(t, l, ops...)
		}
		l.Renew()
	}
}

func upTo(n int) []int {
	keys := make([]int, n)
	for i := range keys {
		keys[i] = i
	}
	return keys
}

// exchange makes one call of a link, and returns the bytes of both directions.
func exchange(t testing.TB, link *Link, to *Ledger) (Outcome, int) {
	t.Helper()
	request := link.Next()
	reply, err := to.HandleRequest(request)
	if err != nil || request.Size() > 256<<10 {
		t.Fatalf("a request of %d bytes: %v", request.Size(), err)
	}
	return link.Handle(request, reply), request.Size() + reply.Size()
}

// drain runs a link until it is idle, or deferred or full.
func drain(t testing.TB, link *Link, to *Ledger) (last Outcome, bytes int) {
	t.Helper()
	for !link.IsIdle() && last != Deferred && last != Full {
		var size int
		last, size = exchange(t, link, to)
		bytes += size
	}
	return last, bytes
}

func push(t testing.TB, from, to *Ledger) (last Outcome, bytes int) {
	t.Helper()
	link := from.NewLink(to.ID())
	defer link.Close()
	return drain(t, link, to)
}

// checkBooks computes all sums of a ledger anew.
func checkBooks(t testing.TB, l *Ledger) {
	t.Helper()
	memory, entries, snapshot := writerMemory*len(l.writers), 0, l.Snapshot()
	for i, w := range l.writers {
		var sum, previous uint64
		for _, c := range w.cells {
			if c.number <= previous || c.number > w.head {
				t.Fatalf("write %d follows %d, with the head %d", c.number, previous, w.head)
			}
			if previous = c.number; c.entry == nil {
				continue
			}
			sum, memory, entries = sum+mix(w.id+c.number), memory+c.entry.memory(), entries+1
			if !slices.ContainsFunc(snapshot.Get(c.entry.Field(), c.entry.Key()), func(s Slot) bool { return s.Entry == c.entry }) {
				t.Fatalf("the snapshot lacks %q", c.entry.Key())
			}
		}
		if sum != w.sum || i > 0 && l.writers[i-1].id >= w.id {
			t.Fatalf("writer %d is out of order, or has a wrong fingerprint", i)
		}
	}
	if memory != l.Memory() || entries != snapshot.Len() {
		t.Fatalf("the ledger counts %d bytes and %d entries, but has %d and %d", l.Memory(), snapshot.Len(), memory, entries)
	}
}

func TestWritesBeyondALimitChangeNothing(t *testing.T) {
	l, _, _ := ledgers(1 << 30)
	large := func(key string, size int) Op { return Op{Field: values, Key: key, Value: make([]byte, size)} }
	var many []Op
	for i := range 18 {
		many = append(many, large(fmt.Sprint(i), 60_000))
	}
	write(t, l, large(strings.Repeat("k", 256), 65_000))
	write(t, l, many[1:]...)
	before := l.Fingerprint()
	for name, ops := range map[string][]Op{
		"the key": {set(1), large(strings.Repeat("k", 257), 1)}, "the entry": {set(1), large("k", 65_536)}, "the update": many,
	} {
		if err := l.Write(stamp, ops...); !errors.Is(err, ErrTooLarge) || !strings.HasPrefix(err.Error(), name) || l.Fingerprint() != before {
			t.Errorf("%s: the error is %v, and the ledger has changed: %v", name, err, l.Fingerprint() != before)
		}
	}
}

func TestFullLedgerTakesWritesThatNeedNoMemory(t *testing.T) {
	a, b, _ := ledgers(10_000)
	n := 0
	for ; a.Write(stamp, set(n)) == nil; n++ {
	}
	if want := 10_000 / (116 + 160); n < want-1 || n > want || !errors.Is(a.Write(stamp, set(n)), ErrFull) {
		t.Fatalf("%d entries fit, want about %d", n, want)
	}
	b.limit = 6_000
	push(t, a, b)
	if err := b.Write(stamp, set(n)); !errors.Is(err, ErrFull) {
		t.Errorf("a new key above the limit: %v", err)
	}
	write(t, b, Op{Kind: Remove, Field: values, Key: "missing"})
	write(t, b, set(0))
	write(t, b, Op{Kind: Remove, Field: values, Key: set(1).Key})
	checkBooks(t, b)
}

func TestDeltaAboveTwiceTheLimitIsRefusedWhole(t *testing.T) {
	for _, entries := range []int{1000, 10_000} { // one page, and more than may wait
		a, b, _ := ledgers(1 << 30)
		b.limit = 100_000
		fill(t, a, upTo(entries), 1)
		if outcome, _ := push(t, a, b); outcome != Full || b.Memory() != 0 || len(b.receiver.incoming) != 0 {
			t.Fatalf("%d entries: the outcome is %d, and the receiver has %d bytes", entries, outcome, b.Memory())
		}
		for i := 700; i < entries; i++ {
			write(t, a, Op{Kind: Remove, Field: values, Key: set(i).Key})
		}
		if push(t, a, b); a.Fingerprint() != b.Fingerprint() {
			t.Errorf("%d entries: the ledgers differ after the removals", entries)
		}
	}
}

func TestOperationsOfAWriteApplyInTheirOrder(t *testing.T) {
	a, b, _ := ledgers(1 << 20)
	add, remove := func(n int64) Op { return Op{Kind: Add, Field: counter, Amount: n} }, Op{Kind: Remove, Field: counter}
	write(t, b, add(100))
	push(t, b, a)
	for _, test := range []struct {
		ops  []Op
		want []int64
	}{
		{[]Op{add(1), add(2)}, []int64{3, 100}},
		{[]Op{add(math.MaxInt64), add(math.MinInt64)}, []int64{2, 100}},
		{[]Op{add(1), remove, add(4), add(1)}, []int64{5}},
		{[]Op{add(1), remove}, nil},
	} {
		write(t, a, test.ops...)
		var parts []int64
		Amounts(a.Snapshot().Get(counter, ""), func(_ *Entry, amount int64) { parts = append(parts, amount) })
		if slices.Sort(parts); !slices.Equal(parts, test.want) {
			t.Errorf("the parts are %v, want %v", parts, test.want)
		}
	}
}

func TestFieldsOfLaterVersionsAreForwarded(t *testing.T) {
	a, b, _ := ledgers(1 << 20)
	op := set(1)
	raw := append(bareEntry(&op, stamp), 0xa2, 0x06, 3, 'n', 'e', 'w')
	page := []clusterstatev1.Span{{Writer: 7, Length: 1, Steps: []uint64{1}, Entries: [][]byte{raw}}}
	if _, err := a.HandleRequest(&clusterstatev1.Request{Sender: 7, Receiver: a.ID(), Transfer: 1, Spans: page}); err != nil {
		t.Fatal(err)
	}
	push(t, a, b)
	if got := b.Snapshot().Get(values, op.Key); len(got) != 1 || got[0].raw != string(raw) || got[0].Value() != string(op.Value) {
		t.Errorf("the entries are %v", got)
	}
}

func TestLedgerTakesANewIDWhenACopyHasWritten(t *testing.T) {
	original, restored, other := ledgers(1 << 20)
	restored.id = original.id
	write(t, original, set(1))
	push(t, original, other)
	push(t, other, restored)
	write(t, original, set(2))
	write(t, restored, set(3))
	push(t, original, other)
	if push(t, restored, other); other.Snapshot().Len() != 3 {
		t.Errorf("%d of 3 writes have arrived", other.Snapshot().Len())
	}
}

func heap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestMemoryIsAtMostWhatTheLedgerCounts(t *testing.T) {
	testenv.Long(t)
	random := rand.New(rand.NewPCG(testenv.Seed(1), 1))
	for _, entries := range []int{30_000, 100_000} {
		before := heap()
		l := New(random.Uint64, 1<<30)
		fill(t, l, upTo(entries), 100)
		for round := range 4 {
			used := heap() - before
			t.Logf("%d entries, %d replaced: %d bytes each besides key and value", entries, round*entries/2, used/entries-116)
			if used > l.Memory() {
				t.Errorf("the heap has %d bytes, but the ledger counts %d", used, l.Memory())
			}
			fill(t, l, random.Perm(entries)[:entries/2], 10)
		}
	}
}
