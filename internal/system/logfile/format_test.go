package logfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden file of the present version")

const cluster = "demo"

// Tests write a delta as the text of its pages, with a bar between them. The last byte of one is a single bit, which a
// flip turns into a zero.
var samples = []string{"one", "two|pages", "", "\x00\x00|\x00", "last|\x01"}

func pagesOf(delta string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for page := range bytes.SplitSeq([]byte(delta), []byte("|")) {
			if !yield(page) {
				return
			}
			clear(page) // it was valid until now
		}
	}
}

// collect returns a Reader that appends complete deltas to a list.
func collect(deltas *[]string) Reader {
	var pages []string
	return func(page []byte, isLast bool) error {
		if pages = append(pages, string(page)); isLast {
			*deltas, pages = append(*deltas, strings.Join(pages, "|")), nil
		}
		return nil
	}
}

func ignore([]byte, bool) error { return nil }

func must(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// encoded returns a log with some deltas, and its size after the header and after each delta.
func encoded(t testing.TB, deltas ...string) (content []byte, ends []int) {
	var m Memory
	l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	ends = []int{int(l.Size())}
	for _, delta := range deltas {
		must(t, l.Append(pagesOf(delta)))
		ends = append(ends, int(l.Size()))
	}
	return m.Bytes, ends
}

func decoded(content []byte) (deltas []string, err error) {
	_, err = (&Memory{Bytes: content}).Open(Header{Kind: ClusterState, Cluster: cluster}, collect(&deltas))
	return deltas, err
}

func requireDeltas(t testing.TB, content []byte, want ...string) {
	t.Helper()
	if got, err := decoded(content); err != nil || !slices.Equal(got, want) {
		t.Fatalf("the log has %q, want %q; error %v; bytes %q", got, want, err, content)
	}
}

func TestGoldenFile(t *testing.T) {
	content, _ := encoded(t, samples...)
	name := fmt.Sprintf("testdata/version%d.db", version)
	if *update {
		must(t, os.WriteFile(name, content, 0o644))
	}
	golden, err := os.ReadFile(name)
	must(t, err)
	if requireDeltas(t, golden, samples...); !bytes.Equal(content, golden) {
		t.Errorf("the format has changed without a new version:\n%q\n%q", content, golden)
	}
}

func TestCrashAtAnyByteLeavesEarlierDeltas(t *testing.T) {
	content, ends := encoded(t, samples...)
	for cut := range len(content) + 1 {
		complete := 0
		for complete < len(samples) && ends[complete+1] <= cut {
			complete++
		}
		want, _ := encoded(t, append(samples[:complete:complete], "next")...)
		for _, zeros := range []int{0, 1, 7, len(content) - cut, 5000} {
			m, got := Memory{Bytes: append(content[:cut:cut], make([]byte, zeros)...)}, []string(nil)
			l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, collect(&got))
			if err != nil || !slices.Equal(got, samples[:complete]) {
				t.Fatalf("%d bytes and %d zeros: %q, %v", cut, zeros, got, err)
			}
			if must(t, l.Append(pagesOf("next"))); !bytes.Equal(m.Bytes, want) || l.Size() != int64(len(want)) {
				t.Fatalf("%d bytes and %d zeros, and then a delta: %q of size %d", cut, zeros, m.Bytes, l.Size())
			}
		}
	}
}

func TestEachFlippedBitIsDamage(t *testing.T) {
	for _, deltas := range [][]string{nil, {"only"}, samples} {
		content, ends := encoded(t, deltas...)
		for bit := range 8 * len(content) {
			at, intact := bit/8, 0
			for _, end := range ends {
				if end <= at {
					intact = end
				}
			}
			flipped := slices.Clone(content)
			flipped[at] ^= 1 << (bit % 8)
			m := Memory{Bytes: slices.Clone(flipped)}
			_, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
			d, ok := errors.AsType[*damage](err)
			if !ok || !errors.Is(err, ErrDamaged) || d.intact != int64(intact) || d.offset < d.intact || d.offset > int64(at) {
				t.Fatalf("bit %d of byte %d of %d: %v, %+v", bit%8, at, len(content), err, d)
			}
			if !bytes.Equal(m.Bytes, flipped) {
				t.Fatalf("bit %d of byte %d: Open has changed the bytes", bit%8, at)
			}
		}
	}
}

// withLength returns a log whose last frame has a length with the right checksum, and nothing else.
func withLength(t testing.TB, length uint32) []byte {
	var out bytes.Buffer
	_, err := encode(&out, position{}, func(e *encoder) {
		e.header(Header{Kind: ClusterState, Cluster: cluster})
		e.putChecked(binary.LittleEndian.AppendUint32(nil, length))
	})
	must(t, err)
	return out.Bytes()
}

func TestOtherDamage(t *testing.T) {
	content, ends := encoded(t, "aaa", "bbb", "ccc|ddd")
	other, _ := encoded(t, "aaa", "bbb", "eee|fff")
	const frame = headBytes + 3 + tailBytes
	for name, damaged := range map[string][]byte{
		"a missing delta":         slices.Concat(content[:ends[0]], content[ends[1]:]),
		"a repeated delta":        slices.Concat(content, content[ends[2]:]),
		"pages of two deltas":     slices.Concat(content[:ends[2]+frame], other[ends[2]+frame:]),
		"zeros for a delta":       slices.Concat(content[:ends[1]], make([]byte, frame), content[ends[2]:]),
		"zeros in the last delta": slices.Concat(content[:ends[2]], make([]byte, frame), content[ends[2]+frame:]),
		"text at the end":         slices.Concat(content, []byte("some text\n")),
		"a byte behind zeros":     slices.Concat(content[:ends[0]], make([]byte, 2*maxPageBytes), []byte{1}),
		"a page above the limit":  withLength(t, maxPageBytes+1),
		"the greatest length":     withLength(t, math.MaxUint32),
	} {
		if _, err := decoded(damaged); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestErrorOfReaderIsDamage(t *testing.T) {
	content, ends := encoded(t, "good", "good|bad")
	cause := errors.New("a bad page")
	_, err := (&Memory{Bytes: content}).Open(Header{Kind: ClusterState, Cluster: cluster}, func(page []byte, _ bool) error {
		if string(page) == "bad" {
			return cause
		}
		return nil
	})
	if d, ok := errors.AsType[*damage](err); !ok || !errors.Is(err, cause) || d.intact != int64(ends[1]) {
		t.Errorf("%v, %+v", err, d)
	}
}

// ofVersion returns a log of which only the preamble is known.
func ofVersion(t testing.TB, v uint32) []byte {
	var out bytes.Buffer
	_, err := encode(&out, position{}, func(e *encoder) {
		e.putChecked(binary.LittleEndian.AppendUint32([]byte(ClusterState), v))
		e.put([]byte("anything"))
	})
	must(t, err)
	return out.Bytes()
}

func TestPageHasALimit(t *testing.T) {
	var m Memory
	l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	largest := strings.Repeat("x", maxPageBytes)
	if l.Append(pagesOf("a|x"+largest)) == nil || l.Replace(pagesOf("x"+largest)) == nil {
		t.Error("a page that Open would refuse was written")
	}
	must(t, l.Append(pagesOf(largest)))
	requireDeltas(t, m.Bytes, largest)
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMemoryDoesNotGrowWithTheLog(t *testing.T) {
	pages := slices.Repeat([][]byte{bytes.Repeat([]byte("x"), 64<<10)}, 128)
	var m Memory
	l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	must(t, l.Append(slices.Values(pages)))
	claim := withLength(t, maxPageBytes)
	for _, c := range []struct {
		name  string
		limit uint64
		run   func()
	}{
		{"writing 8 MiB", maxPageBytes, func() { _, err = encode(io.Discard, position{}, func(e *encoder) { e.delta(slices.Values(pages)) }) }},
		{"reading 8 MiB", maxPageBytes, func() { _, err = m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore) }},
		{"a length without its page", maxPageBytes / 4, func() { _, err = decoded(claim) }},
	} {
		if got := allocatedBy(c.run); got > c.limit || err != nil {
			t.Errorf("%s allocates %d bytes; error %v", c.name, got, err)
		}
	}
}

// FuzzOpen changes a valid log, because random bytes would not get past the first checksum.
func FuzzOpen(f *testing.F) {
	f.Add(strings.Join(samples, ";"), uint16(0), uint16(0), []byte{})
	f.Add("a;b|c", uint16(60), uint16(2), []byte{0, 0})
	f.Add("a", uint16(50), uint16(math.MaxUint16), make([]byte, 30))
	f.Add("", uint16(0), uint16(math.MaxUint16), ofVersion(f, version+1))
	f.Add("", uint16(0), uint16(math.MaxUint16), withLength(f, 100))
	f.Fuzz(func(t *testing.T, deltas string, at, removed uint16, inserted []byte) {
		written := strings.Split(deltas[:min(len(deltas), 1000)], ";")
		valid, _ := encoded(t, written...)
		from := min(int(at), len(valid))
		content := slices.Concat(valid[:from], inserted, valid[min(from+int(removed), len(valid)):])
		m, got := Memory{Bytes: slices.Clone(content)}, []string(nil)
		l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, collect(&got))
		if d, ok := errors.AsType[*damage](err); ok {
			requireDeltas(t, content[:d.intact], got...) // the remedy
		}
		if err != nil {
			if !bytes.Equal(m.Bytes, content) {
				t.Fatal("Open has failed, and changed the bytes")
			}
			return
		}
		if again, _ := encoded(t, got...); len(got) > 0 && !bytes.HasPrefix(content, again) {
			t.Fatalf("%q has the deltas %q", content, got)
		}
		must(t, l.Append(pagesOf("next")))
		requireDeltas(t, m.Bytes, append(got, "next")...)
	})
}
