package diskstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"

	"go.etcd.io/bbolt"
)

// largeBytes is the size of a value that gets spacers.
var largeBytes = 4 * os.Getpagesize()

// allocatedBytes returns the size of all pages that the transactions of a store have written.
func allocatedBytes(s *Store) int64 {
	stats := engineOf(s).database.handle.bolt.Stats().TxStats
	return stats.GetPageAlloc()
}

func TestOverwriteOfALargeValueSparesItsNeighbours(t *testing.T) {
	const keys, overwritten = 100, 20
	s, values := open(t, t.TempDir()), sized(keys, largeBytes)
	must(t, write(s, values))
	flush(engineOf(s))
	changes := map[string][]byte{}
	for i := range overwritten {
		changes[fmt.Sprint("key-", i)] = bytes.Repeat([]byte{byte(i)}, largeBytes)
	}
	before := allocatedBytes(s)
	must(t, write(s, changes))
	flush(engineOf(s))
	if ratio := float64(allocatedBytes(s)-before) / float64(overwritten*largeBytes); ratio > 1.8 {
		t.Errorf("a checkpoint writes %.1f times the size of the values", ratio)
	}
	maps.Copy(values, changes)
	must(t, errors.Join(readAll(t, s, values), s.Close(), openAndRead(t, s.dir, values)))
}

func TestSpacersGoWithTheirValues(t *testing.T) {
	s := open(t, t.TempDir())
	for _, step := range []struct {
		value []byte
		items int
	}{
		{make([]byte, largeBytes), 4}, {make([]byte, largeBytes+1), 4}, {make([]byte, maxInlineBytes+1), 1},
		{make([]byte, largeBytes), 4}, {[]byte{}, 0}, {make([]byte, largeBytes), 4}, {nil, 0},
	} {
		must(t, write(s, map[string][]byte{"key": step.value}))
		flush(engineOf(s))
		must(t, engineOf(s).database.view(func(tx *bbolt.Tx) error {
			if got := tx.Bucket(valuesBucket).Stats().KeyN; got != step.items {
				t.Errorf("a value of %d bytes has %d items, want %d", len(step.value), got, step.items)
			}
			return nil
		}))
	}
	if left, _, err := engineOf(s).database.summary(); err != nil || left.LiveBytes != 0 {
		t.Errorf("an empty store has %d live bytes: %v", left.LiveBytes, err)
	}
}

// A key can have the position of its own prefix. The test has no such pair at hand, so it gives the prefix the longer key's position.
func TestSpacerIsNotTheKeyOfARecord(t *testing.T) {
	for serial := range uint16(3) {
		taken := recordKey(recordID{name: binary.BigEndian.AppendUint16([]byte("key"), serial)})
		for _, key := range spacerKeys(taken[:len(taken)-2]) {
			if bytes.Equal(key, taken) {
				t.Errorf("the spacer %q would replace a value", key)
			}
		}
	}
}
