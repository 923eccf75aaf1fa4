package replica_test

import (
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	densev1 "github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/dense"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

// cells returns empty values that take a little less than some MiB when they are decoded.
func cells(mib int) []wire.Value { return make([]wire.Value, mib<<20/51) }

// sheetReader is a replica that receives the changes of the member "b".
type sheetReader struct {
	*densev1.SheetReplica
	version uint64
}

func newSheetReader(t *testing.T) *sheetReader {
	t.Helper()
	r := &sheetReader{SheetReplica: densev1.NewSheetReplica()}
	if _, err := r.Attach(&host{}); err != nil {
		t.Fatal(err)
	}
	r.show(replica.Alive)
	return r
}

func (r *sheetReader) show(status replica.UpdateKind) {
	r.Feed([]replica.Update{{Kind: status, Member: "b"}})
}

func (r *sheetReader) receive(field densev1.SheetField, key string, value []byte) {
	r.version++
	slot := state.Slot{Type: r.TypeID(), Field: uint32(field), Key: key}
	r.Feed([]replica.Update{{Member: "b", Change: state.Change{Slot: slot, Version: r.version, Value: value, Deleted: value == nil}}})
}

func (r *sheetReader) receiveRow(key string, values []wire.Value) {
	r.receive(densev1.SheetFieldRows, key, (&densev1.Sheet{Rows: map[string]*wire.ListValue{key: {Values: values}}}).AppendTo(nil))
}

// wantRows checks the keys in the message, and those that a new loop over the changes receives.
func (r *sheetReader) wantRows(t *testing.T, want ...string) {
	t.Helper()
	var shown, changed []string
	r.View("b", func(s *densev1.Sheet) { shown = slices.Sorted(maps.Keys(s.Rows)) })
	next, stop := r.Follow()
	defer stop()
	for c, ok := next(); ok; c, ok = next() {
		changed = slices.AppendSeq(changed, maps.Keys(c.Value.Rows))
	}
	if slices.Sort(changed); !slices.Equal(shown, want) || !slices.Equal(changed, want) {
		t.Fatalf("the rows are %q, and the changes have %q; want %q", shown, changed, want)
	}
}

func TestDenseValuesReachOtherReplicas(t *testing.T) {
	deep := &wire.ListValue{}
	for range 200 {
		deep = &wire.ListValue{Values: []wire.Value{{Kind: &wire.Value_StringValue{StringValue: "some text"}}, {Kind: &wire.Value_ListValue{ListValue: deep}}}}
	}
	want := &densev1.Sheet{Cells: make([]wire.Value, 300), Rows: map[string]*wire.ListValue{"wide": {Values: cells(1)}, "deep": deep}}
	writer, reader := densev1.NewSheetReplica(), densev1.NewSheetReplica()
	if err := writer.Set(want); err != nil {
		t.Fatal(err)
	}
	d, _ := writer.DeltaSince(0)
	changes, err := reader.Apply("b", &d)
	if got, _ := reader.Of("b"); err != nil || !got.Equal(want) || !writer.Own().Equal(want) {
		t.Fatalf("the messages differ, with the error %v", err)
	}
	size := 0
	for _, c := range changes {
		size += c.Value.Size()
	}
	if size != want.Size() {
		t.Errorf("the changes have %d bytes, want %d", size, want.Size())
	}
}

func TestSettersKeepDenseValuesWithinTheirMemory(t *testing.T) {
	testenv.Slow(t)
	r := densev1.NewSheetReplica()
	row := &wire.ListValue{Values: cells(17)}
	for i, step := range []struct {
		err  error
		isOK bool
	}{
		{r.SetCells(cells(34)), false},
		{r.SetRowsEntry("a", row), true},
		{r.SetRowsEntry("b", row), false},
		{r.SetRowsEntry("a", &wire.ListValue{Values: cells(18)}), true},
		{r.Set(&densev1.Sheet{Cells: row.Values}), true}, // the removal follows the new value
	} {
		isRefused := errors.Is(step.err, replica.ErrInvalid) && errors.Is(step.err, wire.ErrLimit) && strings.Contains(step.err.Error(), "32 MiB")
		if step.isOK && step.err != nil || !step.isOK && !isRefused {
			t.Errorf("write %d returns %v", i, step.err)
		}
	}
	if own := r.Own(); len(own.Cells) != len(row.Values) || len(own.Rows) > 0 {
		t.Errorf("the message has %d cells and %d rows", len(own.Cells), len(own.Rows))
	}
}

func TestDenseValueWaitsForTheChangeThatMadeRoom(t *testing.T) {
	testenv.Slow(t)
	r := newSheetReader(t)
	r.receiveRow("a", cells(17))
	r.receiveRow("b", cells(17))
	r.receiveRow("never", cells(34))
	r.wantRows(t, "a")
	r.receiveRow("a", cells(1))
	r.wantRows(t, "a", "b")
	r.show(replica.Died)
	r.wantRows(t)
	r.show(replica.Alive)
	r.wantRows(t, "a", "b")
}

func TestHostileStateTakesBoundedMemory(t *testing.T) {
	testenv.Slow(t)
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	dense := (&densev1.Sheet{Cells: cells(5)}).AppendTo(nil)
	plain := (&densev1.Sheet{Cells: slices.Repeat([]wire.Value{{Kind: &wire.Value_NumberValue{}}}, 90_000)}).AppendTo(nil)
	// Each attack writes 20 values that take 5 MiB, and returns the size of the state.
	for name, attack := range map[string]func(r *sheetReader, i int) int{
		"many dense values": func(r *sheetReader, i int) int {
			r.receiveRow(fmt.Sprint(i), cells(5))
			return 0 // the limit holds even without the share for the size
		},
		"dense values in another field": func(r *sheetReader, _ int) int {
			r.receive(densev1.SheetFieldTitle, "", dense)
			return len(dense)
		},
		"plain values in another field": func(r *sheetReader, _ int) int {
			r.receive(densev1.SheetFieldTitle, "", plain)
			return len(plain)
		},
	} {
		r, before, size := newSheetReader(t), heap(), 0
		for i := range 20 {
			size = attack(r, i)
		}
		if used, limit := heap()-before, 70<<20+40*size; used > limit {
			t.Errorf("%s: the replica keeps %d MiB, want at most %d", name, used>>20, limit>>20)
		}
		runtime.KeepAlive(r)
	}
}
