package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// sized returns different values of one size.
func sized(count, size int) map[string][]byte {
	values := numbered(count, "")
	for key, value := range values {
		values[key] = append(value, make([]byte, size-len(value))...)
	}
	return values
}

// awaitBackground waits for checkpoints and compactions.
func awaitBackground(e *engine) {
	c := e.checkpoint
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.isRunning {
		c.changed.Wait()
	}
}

// flush moves all commits into the database.
func flush(e *engine) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.emptyLogs()
	awaitBackground(e)
}

func databaseBytes(t *testing.T, s *Store) int64 {
	info, err := os.Stat(filepath.Join(s.dir, databaseName))
	must(t, err)
	return info.Size()
}

// deleteMost deletes all but the first ten keys of sized, from a store and from values.
func deleteMost(t *testing.T, s *Store, values map[string][]byte) {
	deleted := map[string][]byte{}
	for i := 10; i < len(values); i++ {
		deleted[fmt.Sprint("key-", i)] = nil
	}
	must(t, write(s, deleted))
	maps.Copy(values, deleted)
}

func TestRecordsAreOrderedByShard(t *testing.T) {
	s, values := open(t, t.TempDir()), numbered(500, "")
	notes := map[string][]byte{}
	for key, value := range values {
		notes[keyNotePrefix+key] = value
	}
	must(t, s.Commit(sharded.Batch{Data: values, Notes: notes}))
	flush(engineOf(s))
	if records := engineOf(s).countRecords(); records != int64(len(values)) {
		t.Errorf("%d keys have %d records", len(values), records)
	}
	keys, err := s.Keys()
	must(t, err)
	for _, shards := range []int{7, 256, 1000} {
		byShard := func(a, b string) int {
			return placement.ShardOf([]byte(a), shards) - placement.ShardOf([]byte(b), shards)
		}
		if !slices.IsSortedFunc(keys, byShard) {
			t.Errorf("the keys of %d shards are mixed", shards)
		}
	}
}

func TestIdleStoreReleasesMemoryAndSpace(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		s, values := open(t, t.TempDir()), sized(200, 16<<10)
		must(t, write(s, values))
		time.Sleep(3 * maintenanceInterval)
		if count := engineOf(s).countChanges(); count > 0 {
			t.Errorf("%d changes stay in memory", count)
		}
		before := databaseBytes(t, s)
		deleteMost(t, s, values)
		time.Sleep(3 * maintenanceInterval)
		if after := databaseBytes(t, s); after > before/4 {
			t.Errorf("the database has %d of %d bytes", after, before)
		}
		requireFormat2(t, s)
		must(t, errors.Join(readAll(t, s, values), s.Close(), openAndRead(t, s.dir, values)))
	})
}

// The test takes the turns of the checkpointer, and opens a copy of the files after each, as after a crash.
func TestCompactionKeepsTheChangesMadeMeanwhile(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		const keys = 2000
		s, values := open(t, t.TempDir()), sized(keys, maxInlineBytes)
		e, random := engineOf(s), rand.New(rand.NewPCG(testenv.Seed(1), 0))
		must(t, write(s, values))
		flush(e)
		c, original := e.checkpoint, e.database.identity
		var err error
		c.compaction, err = beginCompaction(e.database)
		must(t, err)
		turns := 0
		for ; c.compaction != nil; turns++ {
			changed := map[string][]byte{}
			for range 100 {
				choices := [][]byte{nil, {}, {byte(turns)}, bytes.Repeat([]byte{byte(turns)}, 2*maxInlineBytes)}
				changed[fmt.Sprint("key-", random.IntN(2*keys))] = choices[random.IntN(len(choices))]
			}
			must(t, write(s, changed))
			maps.Copy(values, changed)
			e.active, e.frozen = e.frozen, e.active
			for c.log = e.frozen; c.log != nil; {
				c.advanceCheckpoint(e.frozen)
				must(t, errors.Join(c.err, c.compactionErr))
			}
			c.advanceCompaction()
			crashed := open(t, copyOf(t, s.dir))
			requireFormat2(t, crashed)
			must(t, errors.Join(c.compactionErr, readAll(t, crashed, values)))
		}
		if turns < 3 || os.SameFile(original, e.database.identity) {
			t.Errorf("the compaction has ended after %d turns", turns)
		}
		must(t, readAll(t, s, values))
	})
}

func TestReadsGoOnWhileTheDatabaseGrowsAndShrinks(t *testing.T) {
	testenv.Slow(t)
	s := open(t, t.TempDir())
	must(t, write(s, map[string][]byte{"kept": []byte("value")}))
	var isDone atomic.Bool
	var readers sync.WaitGroup
	defer readers.Wait()
	defer isDone.Store(true)
	for range 3 {
		readers.Go(func() {
			for !isDone.Load() {
				if got, err := s.Save("kept"); string(got) != "value" {
					t.Errorf("the value is %q; error %v", got, err)
					return
				}
			}
		})
	}
	values := sized(200, 16<<10)
	must(t, write(s, values))
	deleteMost(t, s, values)
	flush(engineOf(s))
	if size := databaseBytes(t, s); size > wasteSlackBytes {
		t.Errorf("the database has %d bytes", size)
	}
}

func TestCompactionHidesNoDamage(t *testing.T) {
	s := open(t, t.TempDir())
	values := map[string][]byte{"a": []byte("precious"), "b": bytes.Repeat([]byte("precious"), maxInlineBytes)}
	must(t, errors.Join(s.Commit(sharded.Batch{Data: values}), s.Close()))
	edit(t, s.dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, values["a"], []byte("previous")) })
	s = open(t, s.dir)
	must(t, s.SetNote(keyNotePrefix+"a", []byte("note"))) // which rewrites the record
	flush(engineOf(s))
	d := engineOf(s).database
	compact := func() error {
		c, err := beginCompaction(d)
		must(t, err)
		defer c.to.discard()
		_, err = c.step()
		return err
	}
	must(t, compact())
	for key := range values {
		_, err := s.Save(key)
		requireText(t, err, "wrong checksum")
	}
	lose := func(tx *bbolt.Tx) error {
		return tx.Bucket(recordsBucket).Delete(recordKey(recordID{name: []byte("a")}))
	}
	must(t, d.handle.update(lose))
	requireText(t, compact(), "missing or outdated")
}

func TestLogsGrowWithTheStore(t *testing.T) {
	for _, c := range []struct {
		records, bytes int64
		want           float64
	}{{0, 0, 1}, {10_000, 1 << 20, 1}, {30_000, 4 << 20, 2}, {2000, 1 << 30, 8}, {500_000, 1 << 30, 8}, {1e6, 1 << 30, 12.5}, {1e9, 1 << 40, 128}} {
		if got := logScaleFor(c.records, c.bytes); got != c.want {
			t.Errorf("%+v: the logs have %v times their least size", c, got)
		}
	}
}

func TestLargeStoreHasLargeLogsAndClosesWithoutCopyingThem(t *testing.T) {
	testenv.Slow(t)
	testenv.Virtual(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		must(t, s.Commit(sharded.Batch{Notes: numbered(smallStoreRecords*5/4, "")}))
		must(t, s.Close())
		if size := databaseBytes(t, s); size > growthBytes {
			t.Errorf("Close has written %d bytes", size)
		}
		s = open(t, s.dir)
		for range 2 {
			must(t, s.SetNote("key-0", []byte("note")))
			flush(engineOf(s))
		}
		if scale := engineOf(s).logScale; scale < 1.25 {
			t.Errorf("the logs have %v times their least size", scale)
		}
	})
}
