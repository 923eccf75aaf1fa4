package logfile

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
)

var errDisk = errors.New("the disk fails")

func TestFullMemoryLosesNothing(t *testing.T) {
	large := strings.Repeat("x", 10_000) + "|y"
	m := Memory{Err: errDisk}
	l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	var want []string
	for _, delta := range []string{"first", large, "last"} {
		m.Err = errDisk
		for range 2 {
			if err := l.Append(pagesOf(delta)); !errors.Is(err, errDisk) || int64(len(m.Bytes)) <= l.Size() {
				t.Fatalf("Append returns %v, and leaves %d bytes behind %d", err, len(m.Bytes), l.Size())
			}
			if err := l.Replace(pagesOf(delta)); !errors.Is(err, errDisk) {
				t.Fatalf("Replace returns %v", err)
			}
			requireDeltas(t, m.Bytes, want...)
		}
		m.Err, want = nil, append(want, delta)
		must(t, l.Append(pagesOf(delta)))
		requireDeltas(t, m.Bytes, want...)
	}
	must(t, l.Replace(pagesOf("all")))
	must(t, l.Append(pagesOf("more")))
	requireDeltas(t, m.Bytes, "all", "more")
}

func TestSlicesOfMemoryAreBackups(t *testing.T) {
	content, ends := encoded(t, "a", "bbbbbbbb")
	original := slices.Clone(content)
	for _, cut := range []int{ends[1], ends[2] - 1} {
		l, err := (&Memory{Bytes: content[:cut]}).Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
		must(t, err)
		if must(t, l.Append(pagesOf("c"))); !bytes.Equal(content, original) {
			t.Fatalf("a log of the first %d bytes has changed the others", cut)
		}
	}
}

func TestOnlyTheLastOpeningOfMemoryWrites(t *testing.T) {
	var m Memory
	crashed, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	l, err := m.Open(Header{Kind: ClusterState, Cluster: cluster}, ignore)
	must(t, err)
	must(t, l.Append(pagesOf("new")))
	if a, r := crashed.Append(pagesOf("old")), crashed.Replace(pagesOf("old")); !errors.Is(a, fs.ErrClosed) || !errors.Is(r, fs.ErrClosed) {
		t.Errorf("Append returns %v, and Replace %v", a, r)
	}
	must(t, crashed.Close())
	must(t, l.Append(pagesOf("more")))
	requireDeltas(t, m.Bytes, "new", "more")
}

// disk is a storage with a cache, which a power failure empties. As on Linux, a failed sync drops the changes, and the
// next one does not report that.
type disk struct {
	storage
	synced  []byte
	changes []func([]byte) []byte
	// step is called before each operation, which fails with its error.
	step func() error
}

func (d *disk) WriteAt(b []byte, offset int64) (int, error) {
	err := d.step()
	if b = slices.Clone(b); err != nil {
		b = b[:len(b)/2]
	}
	d.changes = append(d.changes, func(content []byte) []byte {
		content = append(content, make([]byte, max(0, int(offset)+len(b)-len(content)))...)
		copy(content[offset:], b)
		return content
	})
	return len(b), err
}

func (d *disk) Truncate(size int64) error {
	err := d.step()
	if err == nil {
		d.changes = append(d.changes, func(content []byte) []byte { return content[:min(int(size), len(content))] })
	}
	return err
}

func (d *disk) Sync() error {
	err := d.step()
	if err == nil {
		d.synced = d.after(d.changes)
	}
	d.changes = nil
	return err
}

func (d *disk) explain(err error) error { return err }

// after returns what a power failure leaves if some changes have reached the disk.
func (d *disk) after(changes []func([]byte) []byte) []byte {
	content := slices.Clone(d.synced)
	for _, change := range changes {
		content = change(content)
	}
	return content
}

func TestFaultsAndPowerFailuresLoseNoConfirmedDelta(t *testing.T) {
	content, ends := encoded(t, "old", strings.Repeat("torn", 50))
	deltas := []string{"old", "a", "b|c"}
	for faults := range 1 << 10 { // a bit for each operation
		d, confirmed := &disk{synced: content[:ends[2]-1]}, 1
		check := func() {
			for from := range len(d.changes) + 1 { // a later change can overtake an earlier one
				got, err := decoded(d.after(d.changes[from:]))
				if err != nil || len(got) < confirmed || !slices.Equal(got, deltas[:min(len(got), len(deltas))]) {
					t.Fatalf("after %d confirmed deltas, a power failure leaves %q; error %v", confirmed, got, err)
				}
			}
		}
		d.step = func() (err error) {
			if check(); faults&1 != 0 {
				err = errDisk
			}
			faults >>= 1
			return err
		}
		end, err := scan(bytes.NewReader(d.synced), int64(len(d.synced)), Header{Kind: ClusterState, Cluster: cluster}, ignore)
		must(t, err)
		for l := newLog(d, Header{Kind: ClusterState, Cluster: cluster}, end, int64(len(d.synced))); confirmed < len(deltas); check() {
			if l.Append(pagesOf(deltas[confirmed])) == nil {
				confirmed++
			}
		}
	}
}
