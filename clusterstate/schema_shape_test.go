package clusterstate

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// definition binds one version of a map, and returns functions that write a key and count the readable ones.
type definition func(*Binding) (write func() error, count func() int)

func mapOf[K mapKey, V any](key K, value V, f Field[V]) definition {
	return func(b *Binding) (func() error, func() int) {
		f.Name, f.Number = "changed", 1
		m := NewMap[K](b, f)
		return func() error { return m.Set(key, value) }, func() int {
			if _, ok := m.Get(key); ok {
				return 1
			}
			return len(maps.Collect(m.All()))
		}
	}
}

func plainMap[V any](value V) definition { return mapOf("k", value, Field[V]{}) }

func counterMap(b *Binding) (func() error, func() int) {
	m := NewCounters[string](b, Field[int64]{Name: "changed", Number: 1})
	return func() error { return errors.Join(m.Remove("k"), m.Add("k", 1)) }, func() int { return int(m.Get("k")) }
}

func TestValueOfAnotherSchemaIsIgnoredAndReported(t *testing.T) {
	type message = *clusterstatev1.Run
	value := &clusterstatev1.Run{Writer: 1, First: 2}
	by := func(number uint32) definition {
		return mapOf("k", value, Field[message]{IsMax: true, ByNumber: number, By: func(m message) any { return m.First }})
	}
	expiring := mapOf("k", value, Field[message]{ExpiresNumber: 9, Expires: func(message) *wire.Timestamp { return nil }})
	for name, c := range map[string]struct {
		versions [2]definition
		finding  string
		isRead   bool
	}{
		"string to message": {versions: [2]definition{plainMap(""), plainMap(value)}, finding: "message"},
		"int32 to string":   {versions: [2]definition{plainMap[int32](9), plainMap("9")}, finding: "signed integer"},
		"int64 to uint64":   {versions: [2]definition{plainMap[int64](9), plainMap[uint64](9)}, finding: "unsigned"},
		"float to double":   {versions: [2]definition{plainMap[float32](1), plainMap(1.0)}, finding: "double"},
		"key":               {versions: [2]definition{mapOf("12345678", true, Field[bool]{}), mapOf(uint64(1), true, Field[bool]{})}, finding: "key type"},
		"last to sum":       {versions: [2]definition{plainMap[int64](1), counterMap}, finding: "MERGE_SUM"},
		"last to max":       {versions: [2]definition{plainMap[int64](3), mapOf("k", 9, Field[int64]{IsMax: true})}, finding: "MERGE_MAX"},
		"well-known":        {versions: [2]definition{plainMap(&wire.Duration{}), plainMap(&wire.Timestamp{})}, finding: "Duration"},
		"inside a message":  {versions: [2]definition{plainMap(value), plainMap(&clusterstatev1.Fork{Founded: -1})}, finding: "int32"},
		"by":                {versions: [2]definition{by(1), by(2)}, finding: `"by"`},
		"expires":           {versions: [2]definition{plainMap(value), expiring}, finding: `"expires"`, isRead: true},
		"unknown number":    {versions: [2]definition{by(0), by(2)}, isRead: true},
		"wider":             {versions: [2]definition{plainMap[int32](-9), plainMap[int64](-9)}, isRead: true},
		"more fields":       {versions: [2]definition{plainMap(&clusterstatev1.Run{First: 1, Total: 4}), plainMap(&clusterstatev1.Write{Number: 1})}, isRead: true},
	} {
		t.Run(name, func(t *testing.T) {
			for writer, reader := range []int{1, 0} {
				r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, nil)
				write, _ := c.versions[writer](Bind(r.store(0), "test.Shapes"))
				overwrite, count := c.versions[reader](Bind(r.store(1), "test.Shapes"))
				r.must(errors.Join(write(), r.Run(2*time.Second)))
				got := r.finding(1, "clusterstate-schema")
				isNamed := strings.HasPrefix(got, "test.Shapes.changed was written with another schema by n0") && strings.Contains(got, c.finding)
				if (count() == 1) != c.isRead || isNamed != (c.finding != "") || r.finding(0, "clusterstate-schema") != "" {
					t.Errorf("version %d reads %d keys, and has the finding %q", reader, count(), got)
				}
				if r.must(errors.Join(overwrite(), r.Run(2*time.Second))); count() != 1 || r.finding(1, "clusterstate-schema") != "" && name != "key" {
					t.Errorf("after its own write, version %d reads %d keys, or keeps the finding", reader, count())
				}
			}
		})
	}
}

func TestEntriesWithoutAShapeAreCheckedAsFarAsTheyTell(t *testing.T) {
	for _, c := range []struct {
		reader definition
		op     ledger.Op
		want   int
	}{
		{counterMap, ledger.Op{Kind: ledger.Add, Amount: 1}, 1},
		{counterMap, ledger.Op{Value: []byte{2}}, 0},
		{counterMap, ledger.Op{Value: []byte{2}, Shape: []byte(anyShape)}, 1},
		{plainMap[int64](0), ledger.Op{Kind: ledger.Add, Amount: 1}, 0},
		{plainMap[int64](0), ledger.Op{Value: []byte{2}}, 1},
		{plainMap(0.0), ledger.Op{Value: make([]byte, 4)}, 0},
	} {
		r := newRig(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, nil)
		b := Bind(r.store(0), "test.Shapes")
		_, count := c.reader(b)
		c.op.Field, c.op.Key = ledger.Field{Type: b.typeID, Number: 1}, "k"
		r.write(0, c.op)
		if r.must(r.Run(2 * time.Second)); count() != c.want || (r.finding(0, "clusterstate-schema") == "") != (c.want == 1) {
			t.Errorf("%+v: %d keys, and the finding %q", c.op, count(), r.finding(0, "clusterstate-schema"))
		}
	}
}

func TestReadOfACounterWithAResetAllocatesNothing(t *testing.T) {
	r := newRig(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, nil)
	write, _ := counterMap(Bind(r.store(0), "test.Shapes"))
	r.must(errors.Join(write(), r.Run(time.Second)))
	write, count := counterMap(Bind(r.store(1), "test.Shapes"))
	r.must(write())
	// The race detector empties pools at random, so the best read counts.
	least := 1.0
	for range 100 {
		least = min(least, testing.AllocsPerRun(1, func() { count() }))
	}
	if least != 0 || count() != 1 || r.store(1).snapshot().Resets() != 1 {
		t.Errorf("the read allocates, or the sum is %d", count())
	}
}

func TestAuditHoldsFewEndedEntries(t *testing.T) {
	r := newSite(t, testenv.Seed(1), production)
	s := r.store(0)
	write, _ := plainMap(strings.Repeat("x", 50_000))(Bind(s, "test.Shapes"))
	for range 100 {
		r.must(write())
	}
	r.must(r.Run(time.Microsecond))
	for _, a := range s.schemas.fields {
		if held := s.snapshot().DeletedMemory() - a.snapshot.DeletedMemory(); held > 1<<20 {
			t.Errorf("the audit of %s is behind by %d bytes", a.name, held)
		}
	}
}
