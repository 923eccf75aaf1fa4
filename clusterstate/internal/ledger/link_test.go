package ledger

import (
	"math/rand/v2"
	"runtime"
	"testing"

	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTransferContinuesAfterLostRequestsAndReplies(t *testing.T) {
	a, b, c := ledgers(1 << 30)
	fill(t, a, upTo(6000), 3)
	_, whole := push(t, a, c)
	link, sent := a.NewLink(b.ID()), 0
	for calls := 0; !link.IsIdle(); calls++ {
		link.Next() // the request is lost
		if request := link.Next(); request.HasMore {
			if _, err := b.HandleRequest(request); err != nil { // the reply is lost
				t.Fatal(err)
			}
			for range TransferSeconds {
				b.Tick()
			}
			if b.Snapshot().Len() != 0 {
				t.Fatal("a part of the delta is visible")
			}
		}
		_, size := exchange(t, link, b)
		if sent += size; calls > 100 {
			t.Fatal("the transfer does not end")
		}
	}
	if a.Fingerprint() != b.Fingerprint() || sent > whole+10 {
		t.Errorf("the calls with a reply had %d bytes, and %d without failures", sent, whole)
	}
}

func TestPagesOfASilentSenderAreDropped(t *testing.T) {
	a, b, _ := ledgers(1 << 30)
	fill(t, a, upTo(3000), 1)
	link := a.NewLink(b.ID())
	for !link.IsInTransfer() {
		exchange(t, link, b)
	}
	for range TransferSeconds + 1 {
		b.Tick()
	}
	if outcome, _ := drain(t, link, b); len(b.receiver.incoming) != 0 || outcome != Deferred {
		t.Fatalf("the outcome is %d", outcome)
	}
	if drain(t, link, b); a.Fingerprint() != b.Fingerprint() {
		t.Error("the second transfer has failed")
	}
}

func TestOneNeighbourSendsALargeDelta(t *testing.T) {
	for _, writers := range []int{10, 3000} { // the second are too many for one request
		a, b, joining := ledgers(1 << 30)
		fill(t, a, upTo(3000), writers)
		_, whole := push(t, a, b)
		links, sent := []*Link{a.NewLink(joining.ID()), b.NewLink(joining.ID())}, 0
		for !links[0].IsIdle() || !links[1].IsIdle() {
			for _, link := range links {
				if !link.IsIdle() {
					_, size := exchange(t, link, joining)
					sent += size
				}
			}
		}
		if joining.Fingerprint() != a.Fingerprint() || sent > whole*3/2 {
			t.Errorf("%d writers: two neighbours have sent %d bytes, and one alone %d", writers, sent, whole)
		}
	}
}

func TestTurnOfASilentSenderEnds(t *testing.T) {
	a, b, joining := ledgers(1 << 30)
	fill(t, a, upTo(3000), 1)
	push(t, a, b)
	for silent := a.NewLink(joining.ID()); !silent.IsInTransfer(); {
		exchange(t, silent, joining)
	}
	link, seconds := b.NewLink(joining.ID()), 0
	for drain(t, link, joining); !link.IsIdle() && seconds < 100; seconds++ {
		joining.Tick()
		drain(t, link, joining)
	}
	if seconds != turnSeconds+1 {
		t.Errorf("the second neighbour has sent after %d s", seconds)
	}
}

func TestOnlyALoadedSenderLoads(t *testing.T) {
	a, b, _ := ledgers(1 << 30)
	write(t, a, set(1))
	link := a.NewLink(b.ID())
	if drain(t, link, b); b.IsLoaded || b.Snapshot().Len() != 1 {
		t.Fatalf("loaded: %v, with %d entries", b.IsLoaded, b.Snapshot().Len())
	}
	a.IsLoaded = true
	if drain(t, link, b); !b.IsLoaded {
		t.Error("the receiver is not loaded")
	}
}

func TestChangeIsNotSentBack(t *testing.T) {
	a, b, _ := ledgers(1 << 30)
	forth, back := a.NewLink(b.ID()), b.NewLink(a.ID())
	drain(t, back, a)
	for range 2 {
		write(t, a, set(1))
		if drain(t, forth, b); !back.IsIdle() {
			t.Fatal("the receiver owes the change to its sender")
		}
	}
}

func TestRepairCostsInProportionToTheDifference(t *testing.T) {
	testenv.Long(t)
	const entries = 100_000
	a, b, _ := ledgers(1 << 30)
	random := rand.New(rand.NewPCG(testenv.Seed(3), 1))
	fill(t, a, upTo(entries), 100)
	push(t, a, b)
	for _, test := range []struct{ replaced, bytes int }{{0, 125}, {1, 2750}, {10, 16_250}, {100, 85_000}, {1000, 450_000}, {10_000, 2_383_750}} {
		for range test.replaced {
			a.id = a.writers[random.IntN(len(a.writers))].id
			write(t, a, set(random.IntN(entries)))
		}
		a.Renew()
		_, sent := push(t, a, b)
		if t.Logf("%d replaced entries: %d bytes", test.replaced, sent); sent > test.bytes || a.Fingerprint() != b.Fingerprint() {
			t.Errorf("want at most %d bytes, and equal ledgers", test.bytes)
		}
	}
}

// Each former writer has left its part of a counter, and all have overwritten one key.
func TestHundredThousandFormerWriters(t *testing.T) {
	testenv.Long(t)
	const writers = 100_000
	a, b, _ := ledgers(1 << 30)
	before, delta := heap(), make(Delta, writers)
	for i := range delta {
		id := uint64(i+1) << 40
		part, _ := newEntry(id, 1, bareEntry(&Op{Kind: Add, Field: counter, Amount: 1}, stamp))
		delta[i] = span{writer: id, to: 2, live: []cell{{1, part}}}
	}
	if err := a.Load(delta); err != nil {
		t.Fatal(err)
	}
	_, join := push(t, a, b)
	write(t, a, Op{Kind: Add, Field: counter, Amount: 1})
	_, repair := push(t, a, b)
	if parts := len(b.Snapshot().Get(counter, "")); parts != writers+1 || join > 50*writers || repair > 4000 {
		t.Errorf("%d parts have arrived; the join took %d bytes, and the repair of one write %d", parts, join, repair)
	}
	write(t, a, Op{Kind: Remove, Field: counter})
	a.Delete(a.Snapshot().UnusedResets(func(uint64) bool { return true })) // as a store does when the cluster is calm
	push(t, a, b)
	each := (heap() - before) / (2 * writers)
	t.Logf("join: %d bytes, repair: %d; memory of a writer: %d", join, repair, each)
	if a.Fingerprint() != b.Fingerprint() || b.Snapshot().Len() != 0 || each > writerMemory+8 {
		t.Errorf("after the removal, %d parts are left, and a writer takes %d bytes", b.Snapshot().Len(), each)
	}
	runtime.KeepAlive(a)
}

// Any request leaves a ledger that is consistent, and that passes its content on.
func FuzzRequest(f *testing.F) {
	prepare := func(t testing.TB) (a, b, c *Ledger) {
		ids := uint64(0)
		newID := func() uint64 { ids++; return ids }
		a, b, c = New(newID, 1<<20), New(newID, 1<<20), New(newID, 1<<20)
		fill(t, a, upTo(12), 3)
		push(t, a, b)
		fill(t, a, upTo(9), 1)
		return a, b, c
	}
	a, b, _ := prepare(f)
	for link := a.NewLink(b.ID()); !link.IsIdle(); exchange(f, link, b) {
		f.Add(link.Next().AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		_, b, c := prepare(t)
		var request clusterstatev1.Request
		if request.Unmarshal(encoded) != nil {
			return
		}
		before := b.Fingerprint()
		if _, err := b.HandleRequest(&request); err != nil && b.Fingerprint() != before {
			t.Fatalf("the ledger has changed, with the error %v", err)
		}
		write(t, b, set(1))
		checkBooks(t, b)
		if push(t, b, c); b.Fingerprint() != c.Fingerprint() {
			t.Fatal("the ledger cannot pass its content on")
		}
	})
}

// No reply makes a link panic, or send a malformed request.
func FuzzReply(f *testing.F) {
	f.Add(uint8(0), (&clusterstatev1.Reply{Counts: []uint64{1}, Fingerprints: []uint64{1}}).AppendTo(nil))
	f.Add(uint8(1), (&clusterstatev1.Reply{Counts: []uint64{1 << 63, 0}, Fingerprints: []uint64{1, 2}, HasTurn: true}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, calls uint8, encoded []byte) {
		a, b, _ := ledgers(1 << 20)
		fill(t, a, upTo(200), 1)
		push(t, a, b)
		fill(t, a, upTo(20), 1)
		link := a.NewLink(b.ID())
		for range calls % 8 {
			exchange(t, link, b)
		}
		var reply clusterstatev1.Reply
		if reply.Unmarshal(encoded) == nil {
			link.Handle(link.Next(), &reply)
			drain(t, link, b)
			checkBooks(t, b)
		}
	})
}

func FuzzPage(f *testing.F) {
	a, _, _ := ledgers(1 << 20)
	fill(f, a, upTo(5), 2)
	for page := range a.Everything().Pages() {
		f.Add(append([]byte(nil), page...))
	}
	f.Fuzz(func(t *testing.T, page []byte) {
		l, _, _ := ledgers(1 << 20)
		var delta Delta
		if delta.AddPage(page) == nil && l.Load(delta) == nil {
			checkBooks(t, l)
		}
	})
}

// scanEntry reads what the generated decoder does.
func FuzzEntry(f *testing.F) {
	op := set(1)
	f.Add(bareEntry(&op, stamp))
	f.Add(bareEntry(&Op{Kind: Add, Field: counter, Amount: -5, Expires: 9}, -1))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var want clusterstatev1.Entry
		isValid := want.Unmarshal(raw) == nil && len(want.Key) <= MaxKeyBytes && len(raw) <= MaxEntryBytes
		e, err := newEntry(1, 1, raw)
		if isValid != (err == nil) {
			t.Fatalf("valid: %v, but the error is %v", isValid, err)
		}
		if isValid && (e.Field() != Field{want.Type, want.Field} || e.Key() != string(want.Key) || e.Value() != string(want.Value) ||
			e.Stamp() != want.Stamp || e.Expires() != want.Expires || e.IsSubtotal() != want.IsPart) {
			t.Fatalf("got %+v, want %+v", e.scan(), &want)
		}
	})
}

func TestEqualLedgersNeedOneCall(t *testing.T) {
	a, b, _ := ledgers(1 << 30)
	a.IsLoaded = true
	write(t, a, set(1))
	push(t, a, b)
	link := a.NewLink(b.ID())
	if exchange(t, link, b); !link.IsIdle() {
		t.Error("the link has another request")
	}
}
