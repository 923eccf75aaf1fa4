package clusterstate

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/backup"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// These tests need the ledger. Those with generated handles are in package clusterstate_test.

func newBinding(now func() time.Time) *Binding {
	return Bind(detached(ledger.New(randomID, 1<<30), now), "test.Control")
}

// putRaw writes any bytes, as a defective member could.
func putRaw(t *testing.T, b *Binding, key, value string) {
	t.Helper()
	other := ledger.New(randomID, 1<<30)
	if err := other.Write(math.MaxInt64, ledger.Op{Field: ledger.Field{Type: b.typeID, Number: 1}, Key: key, Value: []byte(value)}); err != nil {
		t.Fatal(err)
	}
	if err := b.store.ledger.Load(other.Everything()); err != nil {
		t.Fatal(err)
	}
}

func fixedTime() time.Time { return time.Unix(2e9, 0) }

type testEnum int32

// checkCodec checks the bytes of a value, and that other bytes count as absent.
func checkCodec[V any](t *testing.T, value V, encoded string, malformed ...string) {
	t.Helper()
	b := newBinding(fixedTime)
	v := NewValue(b, Field[V]{Number: 1})
	for _, raw := range malformed {
		putRaw(t, b, "", raw)
	}
	if got, ok := v.Get(); ok {
		t.Errorf("%T: malformed entries have the value %v", value, got)
	}
	if err := v.Set(value); err != nil {
		t.Fatal(err)
	}
	if got := b.store.snapshot().Get(v.field.id, "")[0].Value(); got != encoded {
		t.Errorf("%T %[1]v is encoded as %q, want %q", value, got, encoded)
	}
	for _, raw := range malformed {
		putRaw(t, b, "", raw)
	}
	if got, ok := v.Get(); !ok || fmt.Sprint(got) != fmt.Sprint(value) || v.Conflicts() != nil {
		t.Errorf("%T: beside later, malformed entries, the value is %v, %v, want %v", value, got, ok, value)
	}
}

// Files and other members have these bytes, so they must never change.
func TestValuesHaveFixedEncodings(t *testing.T) {
	tooLong, above32 := strings.Repeat("\xff", 9)+"\x02", "\x80\x80\x80\x80\x10"
	checkCodec(t, false, "\x00", "", "\x02", "\x01\x00")
	checkCodec(t, true, "\x01")
	checkCodec(t, int32(-2), "\x03", "", "\x80", above32)
	checkCodec(t, testEnum(2), "\x04", "", above32)
	checkCodec(t, int64(math.MinInt64), strings.Repeat("\xff", 9)+"\x01", tooLong, "\x01\x01", strings.Repeat("\x80", 20)+"\x00")
	checkCodec(t, uint32(300), "\xac\x02", above32)
	checkCodec(t, uint64(0), "\x00", tooLong)
	checkCodec(t, float32(1), "\x00\x00\x80\x3f", "", "12345")
	checkCodec(t, float64(-2), "\x00\x00\x00\x00\x00\x00\x00\xc0", "1234")
	checkCodec(t, "", "", "\xff")
	checkCodec(t, []byte{0xff}, "\xff")
	checkCodec(t, &wire.StringValue{Value: "a"}, "\x0a\x01a", "\x0a\x05a", "\x0a\x01\xff", strings.Repeat("\x13", 20_000)+strings.Repeat("\x14", 20_000))
}

func checkKey[K mapKey](t *testing.T, key K, encoded string, malformed ...string) {
	t.Helper()
	b := newBinding(fixedTime)
	m := NewMap[K](b, Field[string]{Number: 1})
	putRaw(t, b, encoded, "good")
	for _, raw := range malformed {
		putRaw(t, b, raw, "bad")
	}
	if value, _ := m.Get(key); value != "good" || !maps.Equal(maps.Collect(m.All()), map[K]string{key: "good"}) {
		t.Errorf("%T: key %[1]v has the value %q, and the map is %v", key, value, maps.Collect(m.All()))
	}
	if text, ok := any(m).(*Map[string, string]); ok {
		if value, ok := text.Get(malformed[0]); ok {
			t.Errorf("a malformed key has the value %q", value)
		}
	}
}

func TestKeysHaveOneEncoding(t *testing.T) {
	const zeros = "\x00\x00\x00\x00\x00\x00"
	checkKey(t, "ü", "ü", "\xff")
	checkKey(t, true, zeros+"\x00\x01", zeros+"\x00\x02", "\x01", "")
	checkKey(t, int32(-1), "\x7f\xff\xff\xff\xff\xff\xff\xff", "\x80\x00\x00\x00\xff\xff\xff\xff")
	checkKey(t, int64(1), "\x80"+zeros+"\x01", "\x80"+zeros+"\x00\x01")
	checkKey(t, uint32(258), zeros+"\x01\x02", "\x01"+zeros+"\x01")
	checkKey(t, uint64(1<<63), "\x80\x00"+zeros)
}

func TestMalformedPartsDoNotCount(t *testing.T) {
	b := newBinding(fixedTime)
	c := NewCounters[string](b, Field[int64]{Number: 1})
	putRaw(t, b, "a", "\x02\x02")
	if c.Has("a") || c.Add("a", 0) != nil || !c.Has("a") || c.Get("a") != 0 {
		t.Errorf("the sum is %d, %v", c.Get("a"), c.Has("a"))
	}
}

func TestExpiryIsNeverEarlyAndNeverOverflows(t *testing.T) {
	for _, c := range []struct {
		seconds     int64
		nanos       int32
		least, most int64
	}{
		{0, 0, 1, 1}, {-1, 0, 1, 1}, {math.MinInt64, math.MinInt32, 1, 1}, {5, 0, 5000, 5000}, {5, 1, 5001, 5001}, {5, -1, 5000, 5000},
		{math.MaxInt64, math.MaxInt32, 1 << 60, math.MaxInt64 - 1},
	} {
		if got := expiryOf(&wire.Timestamp{Seconds: c.seconds, Nanos: c.nanos}); got < c.least || got > c.most {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestTypesWithOneHashDoNotMix(t *testing.T) {
	store := newBinding(fixedTime).store
	Bind(store, "d.M64864")
	Bind(store, "d.M64864")
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, "M64864") || !strings.Contains(text, "M73725") {
			t.Errorf("the panic is %s", text)
		}
	}()
	Bind(store, "d.M73725")
}

func TestReadsOfScalarsNeitherAllocateNorReadTheClock(t *testing.T) {
	readings := 0
	b := newBinding(func() time.Time { readings++; return fixedTime() })
	long := strings.Repeat("x", 100)
	texts, numbers := NewMap[string](b, Field[string]{Number: 1, Name: "conflicts"}), NewMap[int64](b, Field[float64]{Number: 2})
	enum, highest := NewValue(b, Field[testEnum]{Number: 3}), NewValue(b, Field[uint64]{Number: 4, IsMax: true})
	counters := NewCounters[uint32](b, Field[int64]{Number: 5})
	for range 2 { // concurrent writes, for the rules
		other := newBinding(fixedTime)
		for _, err := range []error{
			NewMap[string](other, texts.field.Field).Set(long, long), NewMap[int64](other, numbers.field.Field).Set(-1000, 1.5),
			NewValue(other, enum.field.Field).Set(1000), NewValue(other, highest.field.Field).Set(1000),
			NewCounters[uint32](other, counters.field.Field).Add(1000, 1000), b.store.ledger.Load(other.store.ledger.Everything()),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, isRight := range map[string]func() bool{
		"string":  func() bool { v, _ := texts.Get(long); return v == long },
		"absent":  func() bool { _, ok := texts.Get("other"); return !ok },
		"double":  func() bool { v, _ := numbers.Get(-1000); return v == 1.5 },
		"enum":    func() bool { v, _ := enum.Get(); return v == 1000 },
		"maximum": func() bool { v, _ := highest.Get(); return v == 1000 },
		"counter": func() bool { return counters.Get(1000) == 2000 },
	} {
		if n := testing.AllocsPerRun(10, func() { isRight() }); n > 0 || readings > 0 || !isRight() {
			t.Errorf("%s: %v allocations, %d readings of the clock, and the result is %v", name, n, readings, isRight())
		}
	}
}

// A watch looks only at keys that have changed or expired.
func TestWatchWorksInProportionToTheChange(t *testing.T) {
	testenv.Slow(t)
	const keys = 100_000
	now := fixedTime()
	b := newBinding(func() time.Time { return now })
	m := NewMap[int32](b, Field[bool]{Number: 1})
	ops := make([]ledger.Op, keys)
	for i := range ops {
		ops[i] = ledger.Op{Field: m.field.id, Key: encodeKey(int32(i)), Value: []byte{1}, Expires: now.UnixMilli() + 1 + int64(i)}
	}
	for ; len(ops) > 0; ops = ops[10_000:] {
		if err := b.store.ledger.Write(0, ops[:10_000]...); err != nil {
			t.Fatal(err)
		}
	}
	looks := 0
	w := watch[int32, bool]{field: &m.field.field, snapshot: new(ledger.Snapshot), decodeKey: func(key string) (int32, bool) {
		looks++
		return decodeKey[int32](key)
	}}
	expect := func(what string, changes int) {
		t.Helper()
		if batch := w.advance(); len(batch) != changes || looks != changes {
			t.Errorf("%s: %d changes after looking at %d keys, want %d", what, len(batch), looks, changes)
		}
		looks = 0
	}
	expect("the present state", keys)
	expect("no change", 0)
	now = now.Add(3 * time.Millisecond)
	expect("three expiries", 3)
	expect("no further expiry", 0)
	if err := m.Remove(500); err != nil {
		t.Fatal(err)
	}
	expect("a removal", 1)
	if len(w.deadlines.queue) != keys-1 {
		t.Errorf("the watch has %d deadlines", len(w.deadlines.queue))
	}
}

func TestSubsetSeesTheWritesOfItsUpdate(t *testing.T) {
	b := newBinding(fixedTime)
	field := Field[bool]{Number: 1}
	set := func(m *Map[string, bool], keys ...string) (err error) {
		for _, key := range keys {
			err = errors.Join(err, m.Set(key, true))
		}
		return err
	}
	var got []string
	err := errors.Join(set(NewMap[string](b, field), "a", "b2", "b4", "b5", "c"), b.Update(func(tx *Binding) error {
		m := NewMap[string](tx, field)
		err := errors.Join(set(m, "a1", "b", "b3", "b4", "b6", "c1"), m.Remove("b5"))
		for key := range m.WithPrefix("b").All() {
			got = append(got, key)
		}
		return err
	}))
	if want := []string{"b", "b2", "b3", "b4", "b6"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}

// "hearsay kv list" asks for these counts. Only a look at an entry that expires reads the clock.
func TestKeysAreCountedWithoutThoseOfKV(t *testing.T) {
	looks := 0
	store := newBinding(func() time.Time { looks++; return fixedTime() }).store
	plain, expiring := ledger.Field{Type: 7, Number: 1}, ledger.Field{Type: 7, Number: 2}
	expect := func(want map[fieldstore.FieldID]int, wantsLook bool, ops ...ledger.Op) {
		t.Helper()
		if err := store.ledger.Write(0, ops...); err != nil {
			t.Fatal(err)
		}
		looks = 0
		if got := (typedStore{store}).Keys(); !maps.Equal(got, want) || (looks > 0) != wantsLook {
			t.Errorf("got %v after %d looks at the clock, want %v", got, looks, want)
		}
	}
	want := map[fieldstore.FieldID]int{fieldstore.FieldID(plain): 2}
	expect(want, false, ledger.Op{Field: plain, Key: "a"}, ledger.Op{Field: plain, Key: "b"}, ledger.Op{Field: backup.KVValues, Key: "a", Expires: 1})
	expect(want, true, ledger.Op{Field: expiring, Key: "a", Expires: 1})
	want[fieldstore.FieldID(expiring)] = 1
	expect(want, true, ledger.Op{Field: expiring, Key: "b"})
	expect(want, false, ledger.Op{Kind: ledger.Remove, Field: expiring, Key: "a"})
}

// BenchmarkGet compares Get with Load of a sync.Map, for keys of 16 bytes. It should take at most twice as long. Both run in
// turns, and the results are medians, so other load on the machine affects them alike.
func BenchmarkGet(b *testing.B) {
	for _, size := range []int{10, 1000, 100_000} {
		binding, text := newBinding(time.Now), strings.Repeat("x", 100)
		flags, texts := NewMap[string](binding, Field[bool]{Number: 1}), NewMap[string](binding, Field[string]{Number: 2})
		counters := NewCounters[string](binding, Field[int64]{Number: 3})
		keys := make([]string, size)
		var other sync.Map
		for i := range keys {
			keys[i] = fmt.Sprintf("key-%012d", i)
			other.Store(strings.Clone(keys[i]), strings.Clone(text))
			if flags.Set(keys[i], true) != nil || texts.Set(keys[i], text) != nil || counters.Add(keys[i], 1000) != nil {
				b.Fatal("a write has failed")
			}
		}
		const batch = 1000
		order := slices.Repeat(keys, max(1, batch/size))
		load := func(key string) bool { v, _ := other.Load(key); return v.(string) != "" }
		run := func(name string, get func(key string) bool) {
			b.Run(fmt.Sprint(size, "/", name), func(b *testing.B) {
				var nanos [2][]float64
				for next := 0; b.Loop(); next = (next + batch) % len(order) {
					for k, has := range []func(string) bool{get, load} {
						begin := b.Elapsed()
						for _, key := range order[next : next+batch] {
							if !has(key) {
								b.Fatal("a key is missing")
							}
						}
						nanos[k] = append(nanos[k], float64(b.Elapsed()-begin)/batch)
					}
				}
				median := func(all []float64) float64 { slices.Sort(all); return all[len(all)/2] }
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(median(nanos[0]), "ns/Get")
				b.ReportMetric(median(nanos[1]), "ns/Load")
				b.ReportMetric(median(nanos[0])/median(nanos[1]), "Get/Load")
			})
		}
		run("bool", func(key string) bool { v, _ := flags.Get(key); return v })
		run("string", func(key string) bool { v, _ := texts.Get(key); return v != "" })
		run("counter", func(key string) bool { return counters.Get(key) != 0 })
	}
}

func TestCounterRefusesToWrapAround(t *testing.T) {
	for _, step := range []int64{1, -1} {
		limit := int64(math.MaxInt64)
		if step < 0 {
			limit = math.MinInt64
		}
		c := NewCounter(newBinding(fixedTime), Field[int64]{Number: 1})
		if err := errors.Join(c.Add(limit-step), c.Add(step), c.Add(0)); err != nil {
			t.Fatal(err)
		}
		if err := c.Add(step); !errors.Is(err, ErrTooLarge) || c.Get() != limit {
			t.Errorf("after adding %d, the error is %v, and the sum %d", step, err, c.Get())
		}
		if err := c.Add(-step); err != nil {
			t.Error(err)
		}
	}
}
