package clusterstate

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Each test has a store of smallLimit bytes, which largeValues of largeBytes nearly fill.
const smallLimit, largeValues, largeBytes = 4 << 20, 64, 64000

func numberedLines(count int, format string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, format+"\n", i)
	}
	return text.String()
}

// heapGauge notes the largest live heap while an input is read.
type heapGauge struct {
	io.Reader
	unmeasured, peak int
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func (g *heapGauge) Read(p []byte) (int, error) {
	if g.unmeasured += len(p); g.unmeasured > 128<<10 {
		g.unmeasured, g.peak = 0, max(g.peak, liveHeap())
	}
	return g.Reader.Read(p)
}

// dryRunWithin fails the test if the import holds more than some bytes while it reads.
func (r *rig) dryRunWithin(bytes int, input string) error {
	r.t.Helper()
	gauge, before := &heapGauge{Reader: strings.NewReader(input)}, liveHeap()
	_, err := r.store(0).Import(r.t.Context(), gauge, ImportOptions{DryRun: true, Replace: true, Whole: true})
	if held := gauge.peak - before; held > bytes {
		r.t.Errorf("the import of %.30q holds %d bytes, want at most %d", input, held, bytes)
	}
	return err
}

func TestOversizedImportIsRefusedWithinTheMemory(t *testing.T) {
	testenv.Long(t)
	source, r := importRig(t, 1, 0), importRig(t, 1, smallLimit)
	source.fill(0, 3*largeValues, largeBytes)
	r.fill(0, largeValues, largeBytes)
	for _, input := range []string{
		source.backUp(0), source.copyOfFile(0),
		numberedLines(80_000, `{"key":"%d","value":""}`),
		numberedLines(80_000, `{"key":"%d","counter":1}`),
		"[" + numberedLines(80_000, `{"key":"%d","flags":0,"value":""},`) + `{"key":"z","flags":0,"value":""}]`,
		numberedLines(80_000, `{"type":1,"field":1,"key_base64":"","base64":"","writer":"1%d","written_ms":1}`),
	} {
		if err := r.dryRunWithin(smallLimit*3/2, input); !errors.Is(err, ErrFull) {
			t.Errorf("%.30q: %v", input, err)
		}
	}
}

func TestImportCountsOnlyWhatItWrites(t *testing.T) {
	testenv.Long(t)
	source, r := importRig(t, 1, 0), importRig(t, 1, smallLimit)
	for key := range 3 * largeValues {
		op := setOp(key, largeBytes)
		op.Expires = source.node(0).Now().Add(time.Hour).UnixMilli()
		source.write(0, op)
	}
	source.write(0, ledger.Op{Kind: ledger.Set, Field: plainField, Key: "lasting"})
	inputs := []string{source.backUp(0), source.copyOfFile(0)}
	for _, input := range inputs {
		if result := r.mustImport(0, input, ImportOptions{Prefix: "last"}); result.Written != 1 {
			t.Errorf("with a prefix: %+v", result)
		}
	}
	r.must(r.Run(2 * time.Hour))
	for _, input := range inputs {
		if result := r.mustImport(0, input, ImportOptions{}); result.Written != 1 || result.Expired != 3*largeValues {
			t.Errorf("after the expiry: %+v", result)
		}
	}
}

// A member that has caught up has such a file. The new values come before the ends of the old ones.
func TestImportOfAFileWhoseLastWriteReplacesAll(t *testing.T) {
	testenv.Slow(t)
	var file logfile.Memory
	r := importRig(t, 1, smallLimit)
	log, err := file.Open(logfile.Header{Kind: logfile.ClusterState, Cluster: "test"}, nil)
	r.must(err)
	writer := uint64(10)
	source := ledger.New(func() uint64 { writer--; return writer }, smallLimit)
	for _, letter := range []string{"a", "b"} {
		for key := range largeValues {
			op := setOp(key, 0)
			op.Value = bytes.Repeat([]byte(letter), largeBytes)
			r.must(source.Write(1, op))
		}
		r.must(log.Append(source.Everything().Pages()))
		source.Renew()
	}
	folder, whole := t.TempDir(), string(file.Bytes)
	r.store(0).config.File = filepath.Join(folder, "state.db")
	for i, input := range []string{whole[:len(whole)-1], whole} {
		result := r.mustImport(0, input, ImportOptions{Partial: true})
		value := r.store(0).snapshot().Get(plainField, setOp(0, 0).Key)[0].Value()
		if result.Added+result.Changed != largeValues || value[0] != "ab"[i] {
			t.Errorf("input %d gives %.3q: %+v", i, value, result)
		}
	}
	r.must(r.dryRunWithin(smallLimit*7/4, whole))
	if left, _ := os.ReadDir(folder); len(left) > 0 {
		t.Errorf("the import has left %v", left)
	}
}

func TestImportNamesARepeatedRawEntryFarFromTheFirst(t *testing.T) {
	lines := numberedLines(50, `{"type":7,"field":1%d,"key_base64":"MA==","base64":"Ag==","writer":"1","written_ms":1,"is_part":true}`)
	err := importRig(t, 1, 0).refusedImport(lines+lines, ImportOptions{})
	if !strings.Contains(err.Error(), `line 51: the key "0" is already in line 1:`) {
		t.Error(err)
	}
}
