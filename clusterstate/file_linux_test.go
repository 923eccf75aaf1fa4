package clusterstate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The size of the values decides how much of the disk the failed write leaves.
func TestRemovalsCleanUpAFileThatHasFilledItsDisk(t *testing.T) {
	testenv.Long(t)
	testenv.OnSmallDisk(t, 256<<10, func(disk string) {
		for _, valueBytes := range []int{300, 4000, 30_000} {
			dir := filepath.Join(disk, fmt.Sprint(valueBytes))
			r := onRealFile(t, dir)
			keys := 0
			for err := error(nil); !errors.Is(err, ErrFile); keys++ {
				r.write(0, setOp(keys, valueBytes))
				_, err = r.do(0, time.Second, waitFor(1))
			}
			r.write(0, setOp(keys, valueBytes))
			r.must(r.Run(2 * time.Minute))
			for key := keys; key > 0; key-- {
				r.write(0, removeOp(key))
				if _, err := r.do(0, time.Second, waitFor(1)); err != nil && key < keys-2 { // the file has never had the last ones
					t.Fatalf("values of %d bytes: the removal of key %d of %d: %v", valueBytes, key, keys, err)
				}
			}
			r.write(0, setOp(1, 30_000))
			if r.rest(); r.finding(0, "clusterstate-file") != "" {
				t.Errorf("values of %d bytes: %s", valueBytes, r.finding(0, "clusterstate-file"))
			}
			if r.node(0).Restart(); r.store(0).snapshot().Len() != 2 {
				t.Errorf("values of %d bytes: the file has %d keys, want 2", valueBytes, r.store(0).snapshot().Len())
			}
			r.node(0).Crash()
			r.must(os.RemoveAll(dir))
		}
	})
}
