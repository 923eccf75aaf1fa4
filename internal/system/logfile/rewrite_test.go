package logfile

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

// reopenCached continues the log that a process reads from the cache of a disk.
func reopenCached(t *testing.T, d *disk, cache []byte) *log {
	header := Header{Kind: ClusterState, Cluster: cluster}
	s := newScanner(bytes.NewReader(cache), int64(len(cache)), header.Kind)
	must(t, s.readAll(header, ignore))
	return inheritLog(d, header, s)
}

func TestFailedSyncOfTheLastProcessLeavesNoHole(t *testing.T) {
	for _, deltas := range [][]string{nil, {"only cached"}, {"synced", "only|cached"}} {
		cache, ends := encoded(t, deltas...)
		synced := slices.Insert(ends, 0, 0)[len(deltas)]
		for faults := range 1 << 6 { // a bit for each operation
			isSound := faults == 0
			d := &disk{synced: cache[:synced], step: func() (err error) {
				if faults&1 != 0 {
					err = errDisk
				}
				faults >>= 1
				return err
			}}
			l := reopenCached(t, d, cache)
			if isSound {
				requireDeltas(t, d.synced, deltas...)
			}
			err := errDisk
			for errors.Is(err, errDisk) {
				err = l.Append(pagesOf("confirmed"))
			}
			must(t, err)
			requireDeltas(t, d.synced, append(slices.Clone(deltas), "confirmed")...)
		}
	}
}

func TestNothingIsAppendedToADeltaThatTheCacheHasDropped(t *testing.T) {
	cache, ends := encoded(t, "synced", "only cached")
	d := &disk{synced: cache[:ends[1]], step: func() error { return errDisk }}
	l := reopenCached(t, d, cache)
	clear(cache[ends[1]:])
	d.step = func() error { return nil }
	if err := l.Append(pagesOf("next")); !errors.Is(err, errVanished) {
		t.Errorf("Append returns %v", err)
	}
}
