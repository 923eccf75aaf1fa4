package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A truncated file stands for a disk that cannot be read. It fails under several readers, in the middle of a writing transaction.
func TestUnreadableDatabaseGivesErrorsAndHangsNothing(t *testing.T) {
	dir, values := closedStore(t)
	s, name := open(t, dir), filepath.Join(dir, databaseName)
	awaitBackground(engineOf(s))
	content, err := os.ReadFile(name)
	must(t, err)
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for err := error(nil); err == nil; {
				_, err = s.Save("key-1")
			}
		})
	}
	err = engineOf(s).database.update(func(*writeTx) error {
		err := os.Truncate(name, 0)
		_, _ = s.Save("key-1")
		return err
	})
	requireText(t, err, "cannot be read")
	readers.Wait()
	_, err = s.Save("key-1")
	requireText(t, err, "cannot be read")
	for err = nil; err == nil; {
		err = write(s, values)
	}
	requireText(t, err, "cannot be read")
	must(t, errors.Join(s.Close(), os.WriteFile(name, content, fileMode), openAndRead(t, dir, values)))
}

func TestDamagedKeyDoesNotLookDeleted(t *testing.T) {
	dir, _ := closedStore(t)
	s := open(t, dir)
	awaitBackground(engineOf(s))
	for key, flip := range map[string]byte{"key-100": 0x80, "key-101": 0x20} { // to a later and to an earlier key
		boltKey := recordKey(recordID{name: []byte(key)})
		wrong := bytes.Clone(boltKey)
		wrong[positionBytes] ^= flip
		edit(t, dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, boltKey, wrong) })
		_, err := s.Save(key)
		requireText(t, err, "is damaged")
	}
}

// The limit applies to the whole process, so the test must not be parallel.
func TestStoreSurvivesAMemoryMapThatCannotGrow(t *testing.T) {
	testenv.Long(t)
	dir, values := closedStore(t)
	s, name := open(t, dir), filepath.Join(dir, databaseName)
	e := engineOf(s)
	awaitBackground(e)
	var before syscall.Rlimit
	var pages uint64
	usage, err := os.ReadFile("/proc/self/statm")
	must(t, err)
	_, err = fmt.Sscan(string(usage), &pages)
	must(t, errors.Join(err, syscall.Getrlimit(syscall.RLIMIT_AS, &before)))
	// bbolt maps at least the whole file, so a hole makes its next map exceed a limit that leaves room for the heap.
	must(t, os.Truncate(name, 1<<30))
	must(t, syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: pages*uint64(os.Getpagesize()) + 768<<20, Max: before.Max}))
	large := map[string][]byte{"large": make([]byte, 256*os.Getpagesize())}
	writeErr := write(s, large)
	flush(e)
	checkpointErr := e.checkpoint.await()
	_, readErr := s.Save("key-1")
	must(t, errors.Join(syscall.Setrlimit(syscall.RLIMIT_AS, &before), writeErr))
	requireText(t, explain(dir, checkpointErr), "ulimit -v")
	requireText(t, readErr, "ulimit -v")
	values["large"] = large["large"]
	must(t, readAll(t, s, values))
	for range 3 {
		must(t, write(s, large))
	}
	must(t, errors.Join(s.Close(), openAndRead(t, dir, values)))
}
