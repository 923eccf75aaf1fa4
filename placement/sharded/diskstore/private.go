package diskstore

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
)

// privatePart is what package sharded can reach of a Store beyond its methods.
type privatePart = private.Part[disk.Files]

// realFiles is the private part of a Store from Open.
type realFiles struct {
	store *Store
	// engine is the store's storage. Unlike that field, it can be read without Store.mu, which may wait for the disk.
	engine *engine
	// isSimulated is true once a simulated process has used the store.
	isSimulated atomic.Bool
}

func (f *realFiles) SetUser(process nodeapi.Host) {
	f.isSimulated.Store(true)
	simulatedUsers.set(f.store, process)
}

func (f *realFiles) ExpectCommits() { f.store.expectsCommits.Store(true) }

func (f *realFiles) Space() disk.Space {
	if f.isSimulated.Load() { // a simulation must repeat, whatever else is on the real disk
		return disk.Space{}
	}
	return f.engine.space()
}

func (f *realFiles) SkippedUpkeep() (problem, remedy string) {
	err := f.engine.checkpoint.compactionProblem()
	if err == nil {
		return "", ""
	}
	problem = fmt.Sprintf("the store keeps the space of deleted keys, because its compaction has failed (%v)", explain(f.store.dir, err))
	if errors.Is(err, errDamaged) {
		return problem, "drain and stop the member, move the store's directory away, and start it again"
	}
	return problem, "make room for a second copy of the data, or remove the other cause; the store tries again each minute"
}
