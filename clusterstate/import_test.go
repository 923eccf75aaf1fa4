package clusterstate

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

var importMemory = flag.Int("import-memory", 1<<20, "the limit of the full state that is imported, in bytes")

func importRig(t *testing.T, nodes, memory int) *rig {
	return newRig(t, sim.Options{Seed: testenv.Seed(uint64(nodes)), Nodes: nodes}, func(int) (Config, bool) {
		return Config{File: "state.db", Memory: memory}, true
	})
}

func (r *rig) backUp(i int) string {
	var saved strings.Builder
	r.must(r.store(i).WriteBackup(&saved))
	return saved.String()
}

func (r *rig) copyOfFile(i int) string {
	_, err := r.do(i, time.Minute, waitFor(1))
	r.must(err)
	return string(r.disks[r.node(i)].Bytes)
}

func (r *rig) tryImport(i int, input string, options ImportOptions) (result ImportResult, err error) {
	_, err = r.do(i, time.Minute, func(ctx context.Context, s *Store) (err error) {
		result, err = s.Import(ctx, strings.NewReader(input), options)
		return err
	})
	return result, err
}

func (r *rig) mustImport(i int, input string, options ImportOptions) ImportResult {
	r.t.Helper()
	result, err := r.tryImport(i, input, options)
	r.must(err)
	return result
}

// refusedImport returns the error of an import that must change nothing.
func (r *rig) refusedImport(input string, options ImportOptions) error {
	r.t.Helper()
	before := r.store(0).snapshot()
	_, err := r.tryImport(0, input, options)
	if err == nil || !strings.Contains(err.Error(), "nothing was imported") || r.store(0).snapshot() != before {
		r.t.Fatalf("%.300q was not refused: %v", input, err)
	}
	return err
}

// everyKind has a field of each kind.
type everyKind struct {
	texts  *Map[string, string]
	blobs  *Map[int64, []byte]
	lowest *Value[int64]
	bans   *Map[string, *wire.Timestamp]
	counts *Counters[string]
	// misread is counts in another schema.
	misread *Map[string, int64]
}

func everyKindOf(s *Store) everyKind {
	b := Bind(s, "test.EveryKind")
	return everyKind{
		NewMap[string](b, Field[string]{Number: 1}),
		NewMap[int64](b, Field[[]byte]{Number: 2}),
		NewValue(b, Field[int64]{Number: 3, IsMin: true}),
		NewMap[string](b, Field[*wire.Timestamp]{Number: 4, Expires: func(t *wire.Timestamp) *wire.Timestamp { return t }}),
		NewCounters[string](b, Field[int64]{Number: 5}),
		NewMap[string](b, Field[int64]{Number: 5}),
	}
}

func (k everyKind) String() string {
	return fmt.Sprintln(maps.Collect(k.texts.All()), k.texts.Conflicts("contested"), k.lowest.Conflicts(), slices.Sorted(maps.Keys(maps.Collect(k.bans.All()))),
		maps.Collect(k.counts.All()), maps.Collect(k.misread.All()), maps.Collect(k.blobs.All()))
}

// writeEveryKind makes concurrent writes on all nodes.
func (r *rig) writeEveryKind() {
	for i, n := range r.Nodes() {
		k := everyKindOf(r.store(i))
		r.must(errors.Join(k.texts.Set("contested", n.ID()), k.texts.Set("", ""), k.lowest.Set(int64(i)), k.counts.Add("n", math.MaxInt64-int64(i)),
			k.counts.Add("zero", 0), k.counts.Add("reset", 5), k.bans.Set("eve", wire.NewTimestamp(n.Now().Add(5*time.Minute)))))
	}
	k := everyKindOf(r.store(0))
	largest := bytes.Repeat([]byte{0xff}, ledger.MaxEntryBytes)
	for k.blobs.Set(-1, largest) != nil {
		largest = largest[1:]
	}
	r.must(errors.Join(k.misread.Set("n", 9), k.texts.Set(strings.Repeat("k", ledger.MaxKeyBytes), "long")))
	r.untilEqual(time.Minute)
	r.must(errors.Join(k.counts.Remove("reset"), everyKindOf(r.store(1)).counts.Add("reset", 1)))
	r.untilEqual(time.Minute)
}

func TestImportRoundTripsEveryKindOfEntry(t *testing.T) {
	source := importRig(t, 4, 0)
	source.writeEveryKind()
	want := everyKindOf(source.store(0)).String()
	for name, input := range map[string]string{"backup": source.backUp(0), "file": source.copyOfFile(0)} {
		r := importRig(t, 2, 0)
		k := everyKindOf(r.store(1))
		r.must(errors.Join(k.texts.Set("later", "x"), k.counts.Add("n", 3), k.counts.Add("later", 1), k.lowest.Set(-1)))
		for round := range 3 {
			if r.untilEqual(time.Minute); round == 2 {
				input = r.backUp(0)
			}
			result := r.mustImport(round%2, input, ImportOptions{Replace: true, Whole: true, Wait: All})
			if got := k.String(); got != want {
				t.Errorf("%s, round %d:\n%.600s\nwant\n%.600s", name, round, got, want)
			}
			if result.Written != result.Total() || round > 0 && result.Unchanged != result.Total() || round == 0 && result.Removed != 2 {
				t.Errorf("%s, round %d: %+v", name, round, result)
			}
		}
		r.must(r.Run(5 * time.Minute))
		if _, isBanned := k.bans.Get("eve"); isBanned || r.mustImport(0, input, ImportOptions{}).Expired != 1 {
			t.Errorf("%s: the ban has not expired", name)
		}
	}
}

func TestImportOutlivesAHostThatIsOff(t *testing.T) {
	for _, areFilesRestored := range []bool{false, true} {
		r := importRig(t, 3, 0)
		r.fill(2, 20, 8)
		r.write(2, addOp(7))
		r.untilEqual(time.Minute)
		saved := r.copyOfFile(0)
		for key := range 20 {
			r.write(2, ledger.Op{Kind: ledger.Remove, Field: plainField, Key: setOp(key, 0).Key})
		}
		r.write(2, ledger.Op{Kind: ledger.Remove, Field: sumField})
		_, err := r.do(2, time.Minute, waitFor(All))
		r.must(err)
		r.node(2).Crash()
		if areFilesRestored { // the keys then seem to need no import
			for _, n := range r.Nodes()[:2] {
				n.Crash()
				r.disks[n].Bytes = []byte(saved)
				n.Restart()
			}
		}
		r.must(r.Run(time.Minute))
		r.mustImport(0, saved, ImportOptions{})
		r.node(2).Restart()
		r.must(r.Run(time.Minute))
		r.untilEqual(time.Minute)
		if s := r.store(2); len(slices.Collect(s.Export())) != 21 || sumOf(s) != 7 {
			t.Errorf("restored files %v: the state is\n%s", areFilesRestored, r.backUp(2))
		}
	}
}

func TestImportIsOnADiskWhenItReturns(t *testing.T) {
	for importer := range 2 {
		r := newRig(t, sim.Options{Seed: testenv.Seed(1), Nodes: 2}, withFilesOn(1))
		_, err := r.do(importer, time.Minute, func(ctx context.Context, s *Store) error {
			_, err := s.Import(ctx, strings.NewReader(`{"key":"a","value":"durable"}`), ImportOptions{})
			if !bytes.Contains(r.disks[r.node(0)].Bytes, []byte("durable")) {
				t.Errorf("the import on node %d is not in the file", importer)
			}
			return err
		})
		r.must(err)
	}
}

func TestImportOfAFullState(t *testing.T) {
	testenv.Slow(t)
	for _, valueBytes := range []int{1, 65000} {
		source, r := importRig(t, 1, *importMemory), importRig(t, 2, *importMemory)
		keys := 0
		for _, size := range []int{valueBytes, 0} {
			for writeOps(source.store(0), setOp(keys, size)) == nil {
				keys++
			}
		}
		saved := source.backUp(0)
		r.write(0, setOp(1e9, 30000))
		if err := r.refusedImport(saved, ImportOptions{}); !errors.Is(err, ErrFull) {
			t.Error(err)
		}
		for i, input := range []string{saved, source.copyOfFile(0)} {
			result := r.mustImport(i, input, ImportOptions{Replace: true, Whole: true})
			if r.untilEqual(10 * time.Minute); []int{result.Added, result.Unchanged}[i] != keys {
				t.Errorf("%d keys of %d bytes: %+v", keys, valueBytes, result)
			}
		}
	}
}

func TestImportReadsCountersAndConflictsOfExportsWithoutShapes(t *testing.T) {
	line := func(field int, key, value string, writer, written int) string {
		return fmt.Sprintf(`{"type":%d,"field":%d,"key_base64":%q,"base64":%q,"writer":"%d","written_ms":%d}`+"\n",
			state.TypeID("test.EveryKind"), field, key, value, writer, written)
	}
	input := line(1, "bg==", "YQ==", 1, 9) + line(1, "bg==", "Yg==", 2, 8) + line(5, "bg==", "Dg==", 1, 1) + line(5, "bg==", "Dg==", 2, 1)
	r := importRig(t, 1, 0)
	k := everyKindOf(r.store(0))
	for round, want := range []int64{15, 15, 16} {
		r.mustImport(0, []string{input, input, r.backUp(0)}[round], ImportOptions{})
		r.must(k.counts.Add("n", 1))
		if winner, _ := k.texts.Get("n"); winner != "a" || k.counts.Get("n") != want {
			t.Errorf("round %d: %v", round, k)
		}
	}
	_ = r.refusedImport(input+line(5, "bg==", "Dg==", 2, 1), ImportOptions{})
}

func TestImportRefusesWhatIsCutShort(t *testing.T) {
	r := importRig(t, 1, 0)
	r.fill(0, 2, 1)
	earlier := r.copyOfFile(0)
	r.write(0, addOp(1))
	saved, file := r.backUp(0), r.copyOfFile(0)
	for _, whole := range []string{saved, `[{"key":"a","flags":0,"value":""}, {"key":"b","flags":0,"value":""}]` + "\n"} {
		for size := range len(whole) - 1 {
			_ = r.refusedImport(whole[:size], ImportOptions{Replace: true})
		}
	}
	for line := range strings.Lines(saved) {
		_ = r.refusedImport(strings.Replace(saved, line, "", 1), ImportOptions{Replace: true})
	}
	for size := len(earlier) + 1; size < len(file); size++ {
		flipped := []byte(file)
		flipped[size] ^= 1
		for _, damaged := range []string{file[:size], string(flipped)} {
			_ = r.refusedImport(damaged, ImportOptions{})
			if result := r.mustImport(0, damaged, ImportOptions{Partial: true}); result.Written != 2 || len(result.Warnings) != 1 {
				t.Fatalf("damage at %d: %+v", size, result)
			}
		}
	}
	_ = r.refusedImport(saved, ImportOptions{Partial: true, Replace: true})
	_ = r.refusedImport(saved, ImportOptions{Prefix: "misspelt", Replace: true})
	broken := io.MultiReader(strings.NewReader(`{"key":"a","value":""}`+"\n"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := r.store(0).Import(t.Context(), broken, ImportOptions{Partial: true, DryRun: true}); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a failed read gives %v", err)
	}
}

func TestReplacementNeedsAnInputThatShowsItsEnd(t *testing.T) {
	r := importRig(t, 1, 0)
	const first, second = `{"key":"a","value":"1"}`, `{"key":"b","value":"2"}`
	r.mustImport(0, first+"\n"+second+"\n", ImportOptions{})
	for input, cause := range map[string]string{
		r.copyOfFile(0): "-whole",
		first + "\n":    "-whole",
		`[{"key":"b","counter":1},{"key":"a","base64":"","expires_at":"0001-01-01T00:00:00Z"}]`: "never expires",
	} {
		if result, err := r.tryImport(0, input, ImportOptions{Replace: true}); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s gives %+v, %v", input, result, err)
		}
	}
	if result := r.mustImport(0, first, ImportOptions{Replace: true, Whole: true}); result.Removed != 1 {
		t.Errorf("a whole input gives %+v", result)
	}
}

func TestImportReadsEntriesAsThatOfAMapDoes(t *testing.T) {
	const a, b = `{"key":"a","value":"true","expires_at":"2099-03-04T10:00:00Z"}`, `{"key":"b","counter":2}`
	r := importRig(t, 1, 0)
	r.mustImport(0, a+b, ImportOptions{})
	for _, input := range []string{
		"[" + a + "," + b + "]",
		strings.Replace(a, "T1", " 1", 1) + b,
		`{"key":"a","value":"earlier"}` + b + b + a,
	} {
		if result := r.mustImport(0, input, ImportOptions{}); result.Unchanged != 2 || result.Added+result.Changed > 0 {
			t.Errorf("%s gives %+v", input, result)
		}
	}
}

func TestImportNamesTheBadLine(t *testing.T) {
	r := importRig(t, 1, 0)
	for line, want := range map[string]string{
		`{"key":"b"}`:                                      `"value" is missing`,
		`{"key":"b","value":null}`:                         `"value" is missing`,
		`{"Key":"b","value":""}`:                           `"key" is missing`,
		`{"key":"b","value":7}`:                            "must be a string",
		`{"key":"b","value":"\ud800"}`:                     "UTF-8",
		"{\"key\":\"\xe4\",\"value\":\"\"}":                "UTF-8",
		`{"key":"b","value":"1","value":"2"}`:              "twice",
		`{"key":"b","value":"1","counter":2}`:              "does not belong",
		`{"key":"b","flags":0,"value":"YQ=="}`:             "does not belong",
		`{"key":"b","counter":1.5}`:                        "integer",
		`{"key":"b","counter":9223372036854775808}`:        "integer",
		`{"key":"b","base64":"*"}`:                         "base64",
		`{"key":"b","value":"","expires_at":"2030-01-01"}`: "a time",
		`{"key":"b","value":"","ttl":"1h"}`:                `"expires_at"`,
		"\ufeff" + `{"key":"b","value":""}`:                "byte order mark",
		`{"key":"b","value":""`:                            "not closed",
		`{"hearsay_backup":1}`:                             "one file at a time",
		`b=1`:                                              "instead of a JSON object",

		`{"type":0,"field":1,"key_base64":"","base64":"","writer":"1","written_ms":1}`: "must not be 0",
		`{"value":"","key":"` + strings.Repeat("k", 257) + `"}`:                        "too large",
		`{"key":"b","value":"` + strings.Repeat("v", 1<<16) + `"}`:                     "too large",
		`{"key":"b","value":"` + strings.Repeat("v", 1<<20) + `"}`:                     "too large",
	} {
		err := r.refusedImport("\ufeff"+`{"key":"a","value":"1"}`+"\r\n\n"+line+"\n"+`{"key":"z","value":"1"}`, ImportOptions{})
		if !strings.Contains(err.Error(), "line 3") || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %v, want %s", line, err, want)
		}
	}
	for input, want := range map[string]string{`{"hearsay_backup":2}`: "newer", "{\x00}\x00": "UTF-16", "\xff\xfe[\x00]\x00": "no entries", "[]": "no entries"} {
		if err := r.refusedImport(input, ImportOptions{}); !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", input, err, want)
		}
	}
}

func TestImportSaysHowFarItGot(t *testing.T) {
	r := importRig(t, 1, 0)
	r.fill(0, 20, 60000)
	saved := r.backUp(0)
	_, err := r.do(0, time.Minute, func(ctx context.Context, s *Store) error {
		_, err := s.Import(ctx, strings.NewReader(saved), ImportOptions{OnProgress: func(ImportResult) { _ = s.Close(ctx) }})
		return err
	})
	if !errors.Is(err, hearsay.ErrClosed) || !strings.Contains(err.Error(), "only 18 of 20 keys") {
		t.Errorf("got %v", err)
	}
}

func TestImportReplacesOnlyWhatIsSelected(t *testing.T) {
	r := importRig(t, 1, 0)
	empty := r.backUp(0)
	k := everyKindOf(r.store(0))
	r.must(errors.Join(k.texts.Set("key-a", ""), k.texts.Set("other", "")))
	r.fill(0, 4, 1)
	for _, c := range []struct {
		input, prefix, typeName string
		removed                 int
	}{
		{empty, "", "", 6},
		{empty, "key-", "", 5},
		{empty, "key-", "test.EveryKind", 1},
		{`[{"key":"a/","flags":0,"value":""}]`, "", "", 0},
	} {
		if result := r.mustImport(0, c.input, ImportOptions{Prefix: c.prefix, Type: c.typeName, Replace: true, DryRun: true}); result.Removed != c.removed {
			t.Errorf("%+v: %+v", c, result)
		}
	}
}

// Backups have this format, so it must stay readable.
func TestImportNoticesEachChangedByteOfABackup(t *testing.T) {
	const saved = `{"hearsay_backup":1}
{"type":1,"field":2,"key_base64":"","base64":"Dg==","writer":"3","written_ms":4,"is_part":true,"checksum":231494843}
{"total_entries":1}
`
	r := importRig(t, 1, 0)
	if r.mustImport(0, saved, ImportOptions{}); sumOf(r.store(0)) != 7 {
		t.Errorf("the state is %s", r.backUp(0))
	}
	for i := range saved {
		changed := []byte(saved)
		changed[i] ^= 1
		_ = r.refusedImport(string(changed), ImportOptions{})
	}
}
