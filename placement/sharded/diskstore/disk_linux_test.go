package diskstore

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const diskBytes = 4 << 20

// fill leaves some bytes of a disk free, until its result is called.
func fill(t *testing.T, disk string, free int64) (release func()) {
	ballast, err := os.Create(filepath.Join(disk, "ballast"))
	must(t, err)
	size, _ := ballast.Write(make([]byte, diskBytes))
	must(t, errors.Join(ballast.Truncate(int64(size)-free), ballast.Close()))
	return func() { must(t, os.Remove(ballast.Name())) }
}

// The free space decides whether a log or a checkpoint meets the end of the disk first.
func TestFullDiskIsAnErrorUntilThereIsRoom(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, diskBytes, func(disk string) {
		for i := range int64(40) {
			s := open(t, filepath.Join(disk, "store"))
			must(t, engineOf(s).checkpoint.await())
			release := fill(t, disk, i/2*4096)
			committed := map[string][]byte{}
			next := func() error {
				batch := map[string][]byte{fmt.Sprint(len(committed)): make([]byte, 1500)}
				err := write(s, batch)
				if err == nil {
					maps.Copy(committed, batch)
				}
				return err
			}
			var err error
			for err == nil {
				err = next()
			}
			requireText(t, err, s.dir, "no space left", "free some space")
			if i%2 == 0 {
				must(t, s.Close())
				s = open(t, s.dir)
			}
			must(t, readAll(t, s, committed))
			release()
			for range 10 {
				must(t, next())
			}
			must(t, errors.Join(s.Close(), openAndRead(t, s.dir, committed), os.RemoveAll(s.dir)))
		}
	})
}

func TestOpenExplainsAFullOrReadOnlyDisk(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, diskBytes, func(disk string) {
		dir := filepath.Join(disk, "store")
		for pages := range int64(9) {
			must(t, os.RemoveAll(dir))
			release := fill(t, disk, pages*4096)
			requireText(t, openAndRead(t, dir, nil), dir, "free some space")
			release()
			must(t, openAndRead(t, dir, nil))
		}
		must(t, syscall.Mount("", disk, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
		for _, dir := range []string{dir, dir + "-new"} {
			requireText(t, openAndRead(t, dir, nil), dir, "read-only", "mount it for writing")
		}
	})
}

func TestMigrationWithoutRoomNamesTheSpaceAndChangesNothing(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, 8*diskBytes, func(disk string) {
		dir := filepath.Join(disk, "store")
		leaveFree := func(free int64) (release func()) {
			other := filepath.Join(disk, "other")
			must(t, os.WriteFile(other, make([]byte, freeDiskBytes(disk)-free), fileMode))
			return func() { must(t, os.Remove(other)) }
		}
		// Values of just over three pages waste the most.
		for _, sizes := range []struct{ count, bytes int }{{3000, 100}, {500, 1500}, {100, 3*os.Getpagesize() + 1}} {
			values := oldStoreWith(t, dir, sized(sizes.count, sizes.bytes))
			var mebibytes int64
			for _, pages := range []int64{0, 2, 5, 8, 40, 200} {
				release := leaveFree(pages * 4096)
				err := failToOpen(t, dir)
				release()
				requireText(t, err, dir, "needs up to", "the store is unchanged")
				_, amount, _ := strings.Cut(err.Error(), "needs up to ")
				if _, scanErr := fmt.Sscanf(amount, "%d MiB", &mebibytes); scanErr != nil || !errors.Is(err, syscall.ENOSPC) {
					t.Fatalf("the error is %v", err)
				}
			}
			release := leaveFree(mebibytes << 20)
			s := open(t, dir)
			requireFormat2(t, s)
			must(t, errors.Join(readAll(t, s, values), s.Close(), openAndRead(t, dir, values), os.RemoveAll(dir)))
			release()
		}
	})
}

func TestCompactionWaitsForRoom(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, 4*diskBytes, func(disk string) {
		s, values := open(t, filepath.Join(disk, "store")), sized(200, 16<<10)
		e := engineOf(s)
		must(t, write(s, values))
		deleteMost(t, s, values)
		awaitBackground(e)
		must(t, os.WriteFile(filepath.Join(disk, "other"), make([]byte, freeDiskBytes(disk)-diskBytes/2), fileMode))
		release := fill(t, disk, 700<<10)
		flush(e)
		requireText(t, e.checkpoint.compactionErr, "no space left")
		requireFormat2(t, s)
		release()
		for range runsPerRetry {
			e.runMaintenance()
		}
		awaitBackground(e)
		if size := databaseBytes(t, s); size > wasteSlackBytes {
			t.Errorf("the database has %d bytes", size)
		}
		must(t, errors.Join(readAll(t, s, values), s.Close()))
	})
}

// A member on standby drops its replicas when the others seem to have deleted data.
func TestUsedSpaceDoesNotFallDuringACheckpoint(t *testing.T) {
	s := open(t, t.TempDir())
	e := engineOf(s)
	must(t, write(s, sized(10, 100_000)))
	awaitBackground(e)
	before := e.space().Used
	must(t, e.database.update(func(*writeTx) error { // the checkpoint waits for this transaction
		e.mu.Lock()
		defer e.mu.Unlock()
		e.rotate()
		if during := e.space().Used; during < before {
			t.Errorf("the store takes %d bytes before its checkpoint, and %d during it", before, during)
		}
		return nil
	}))
	awaitBackground(e)
	if after := e.space().Used; after > before*3/2 {
		t.Errorf("the store takes %d bytes before its checkpoint, and %d after it", before, after)
	}
}
