package diskstore

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func requireText(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Fatalf("the error is %v, and lacks %q", err, part)
		}
	}
}

// open opens a store until the end of the test. Its logs are small, so it makes many checkpoints.
func open(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := Open(dir)
	must(t, err)
	engineOf(s).fullLogBytes = 4 << 10
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func engineOf(s *Store) *engine { return s.storage.(*engine) }

func countValues(log *wal) (count int) {
	log.contents.scan(func(_ recordID, hasValue bool, _ []byte) {
		if hasValue {
			count++
		}
	})
	return count
}

// write loads and commits values, each with an equal note.
func write(s *Store, values map[string][]byte) error {
	for key, value := range values {
		if err := s.Load(key, value); err != nil {
			return err
		}
	}
	return s.Commit(sharded.Batch{Data: values, Notes: values})
}

// readAll returns the first error in reading a store. It fails the test if a result is not what write has been given.
func readAll(t *testing.T, s *Store, written map[string][]byte) error {
	t.Helper()
	want := maps.Clone(written)
	maps.DeleteFunc(want, func(_ string, value []byte) bool { return value == nil })
	keys, err := s.Keys()
	if err != nil {
		return err
	}
	notes, err := s.Notes()
	if err != nil {
		return err
	}
	if slices.Sort(keys); !slices.Equal(keys, slices.Sorted(maps.Keys(want))) || !maps.EqualFunc(notes, want, isSame) {
		t.Fatalf("the %d keys or %d notes are not the %d written ones", len(keys), len(notes), len(want))
	}
	for key, value := range written {
		if got, err := s.Save(key); err != nil {
			return err
		} else if !isSame(got, value) {
			t.Fatalf("%.20q is %.20q, want %.20q", key, got, value)
		}
	}
	return nil
}

func numbered(count int, prefix string) map[string][]byte {
	values := map[string][]byte{}
	for i := range count {
		values[fmt.Sprint("key-", i)] = fmt.Append(nil, prefix, i)
	}
	return values
}

// With so few values, keys often return to the committed one, or to that of a batch that is on its way.
func TestStoreAgreesWithAMap(t *testing.T) {
	testenv.Slow(t)
	head := strings.Repeat("k", headBytes)
	keys := []string{"", "k", "k" + head, "\x00\xff", head, head + "a", strings.Repeat(head, 130)}
	values := [][]byte{nil, {}, []byte("a"), bytes.Repeat([]byte("b"), 5000)}
	random, dir := rand.New(rand.NewPCG(testenv.Seed(1), 0)), t.TempDir()
	committed := map[string][]byte{}
	for life := range 8 {
		s := open(t, dir)
		must(t, readAll(t, s, committed))
		expectsCommits := life%4 >= 2
		s.expectsCommits.Store(expectsCommits)
		current, running, next := maps.Clone(committed), map[string][]byte{}, map[string][]byte{}
		commit := func() {
			must(t, s.Commit(sharded.Batch{Data: running, Notes: running}))
			maps.Copy(committed, running)
			running, next = next, map[string][]byte{}
		}
		for range 150 {
			key, value := keys[random.IntN(len(keys))], values[random.IntN(len(values))]
			must(t, s.Load(key, value))
			if expectsCommits || !isSame(current[key], value) {
				current[key], next[key] = value, value
			}
			if random.IntN(8) == 0 {
				commit()
			}
			for _, key := range keys {
				if got, err := s.Save(key); err != nil || !isSame(got, current[key]) {
					t.Fatalf("%.20q is %.20q, want %.20q; error %v", key, got, current[key], err)
				}
				_, isRunning := running[key]
				_, isNext := next[key]
				awaitsCommit := expectsCommits && (isRunning || isNext)
				if _, ok := s.uncommitted[key]; ok && !awaitsCommit && isSame(current[key], committed[key]) {
					t.Fatalf("the committed value of %.20q stays in memory", key)
				}
			}
		}
		if life%2 == 0 {
			s.abandon()
		}
		must(t, s.Close())
	}
}

func TestLargestKeyAndValueSurvive(t *testing.T) {
	testenv.Slow(t)
	values := map[string][]byte{strings.Repeat("k", 1<<19): make([]byte, sharded.MaxBytes)}
	s := open(t, t.TempDir())
	must(t, write(s, values))
	s.abandon()
	for range 2 { // from the log, and from the database
		s = open(t, s.dir)
		must(t, readAll(t, s, values))
		must(t, s.Close())
	}
}

func TestCallersKeepTheirBytes(t *testing.T) {
	s, value := open(t, t.TempDir()), []byte("a")
	must(t, s.Load("uncommitted", value))
	must(t, write(s, map[string][]byte{"committed": value}))
	for _, key := range []string{"uncommitted", "uncommitted", "committed", "committed"} {
		clear(value)
		if value, _ = s.Save(key); string(value) != "a" {
			t.Errorf("%s is %q", key, value)
		}
	}
}

func TestConcurrentWritersReadTheirWritesDuringCheckpoints(t *testing.T) {
	s := open(t, t.TempDir())
	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() {
			value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 500) }
			for i := range 50 {
				if err := write(s, map[string][]byte{fmt.Sprint(writer, i): value(i)}); err != nil {
					t.Error(err)
				}
				for j := range i + 1 {
					if got, err := s.Save(fmt.Sprint(writer, j)); !bytes.Equal(got, value(j)) {
						t.Errorf("value %d is %.5q; error %v", j, got, err)
					}
				}
			}
		})
	}
	writers.Wait()
	must(t, engineOf(s).checkpoint.await())
	if inMemory := len(s.uncommitted) + countValues(engineOf(s).active) + countValues(engineOf(s).frozen); inMemory > 10 {
		t.Errorf("%d values are in memory", inMemory)
	}
}

func TestCrashInACommitKeepsNothingOfIt(t *testing.T) {
	s, old := open(t, t.TempDir()), numbered(3, "old")
	must(t, write(s, old))
	must(t, write(s, numbered(3, strings.Repeat("new", logChunkBytes/4))))
	size := engineOf(s).active.file.Size()
	s.abandon()
	must(t, os.Truncate(filepath.Join(s.dir, evenLogName), size-10))
	must(t, readAll(t, open(t, s.dir), old))
}

func TestCrashInACheckpointLosesNothing(t *testing.T) {
	for steps := range 4 {
		s, values := open(t, t.TempDir()), numbered(10, "old")
		must(t, write(s, values))
		e := engineOf(s)
		e.endMaintenance()
		must(t, e.checkpoint.await())
		e.active, e.frozen = e.frozen, e.active
		slots := e.frozen.contents.indexesInDiskOrder()
		for _, step := range []func() error{
			func() error { return e.database.putAll(slots[:5], e.frozen.contents.atIndex) },
			func() error { return e.database.putAll(slots[5:], e.frozen.contents.atIndex) },
			func() error { return e.database.setGeneration(e.frozen.generation) },
		}[:steps] {
			must(t, step())
		}
		later := map[string][]byte{"key-1": nil, "key-2": []byte("new")}
		must(t, write(s, later))
		maps.Copy(values, later)
		must(t, readAll(t, s, values))
		s.abandon()
		must(t, readAll(t, open(t, s.dir), values))
	}
}

func TestClosedStoreFails(t *testing.T) {
	s := open(t, t.TempDir())
	must(t, s.Close())
	_, saveErr := s.Save("a")
	_, keysErr := s.Keys()
	_, notesErr := s.Notes()
	for _, err := range []error{saveErr, keysErr, notesErr, s.Load("a", nil), s.SetNote("a", nil)} {
		requireText(t, err, s.dir, "is closed")
	}
}

func TestCommitsCannotOutrunCheckpoints(t *testing.T) {
	s := open(t, t.TempDir())
	for i := range 5 {
		values := numbered(3072, fmt.Sprint(i))
		must(t, write(s, values))
		if size := engineOf(s).active.file.Size(); size > 2*engineOf(s).fullLogBytes+2*int64(sizeOf(values)) {
			t.Fatalf("the log has %d bytes", size)
		}
	}
}
