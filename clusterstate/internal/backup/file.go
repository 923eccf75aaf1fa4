package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/logfile"
)

// readFile adds the entries that a file had before its first damage.
func (r *Reader) readFile(in io.Reader) error {
	snapshot, damage := r.loadFile(in)
	switch {
	case errors.Is(damage, ledger.ErrFull):
		return fmt.Errorf("%w: the file has more than %d bytes of entries: raise the limit on all members", ledger.ErrFull, r.Memory)
	case damage != nil && !errors.Is(damage, logfile.ErrDamaged):
		return damage
	}
	for e := range All(snapshot) {
		if err := r.Add(e); err != nil {
			return err
		}
	}
	if damage != nil {
		return fmt.Errorf("%w: %w", ErrIncomplete, damage)
	}
	return nil
}

func (r *Reader) loadFile(in io.Reader) (*ledger.Snapshot, error) {
	l := ledger.New(func() uint64 { return 1 }, r.Memory)
	var delta ledger.Delta
	deltaBytes := 0
	err := logfile.ReadCopy(in, logfile.ClusterState, func(page []byte, isLast bool) error {
		if deltaBytes += len(page); max(deltaBytes, l.Memory()) > r.Memory {
			return ledger.ErrFull
		}
		if err := delta.AddPage(page); err != nil || !isLast {
			return err
		}
		defer func() { delta, deltaBytes = nil, 0 }()
		return l.Load(delta)
	})
	// After a compaction, the first delta is most of the file. It ends nothing, so a part of it is valid, too.
	if l.Writers() == 0 && !errors.Is(err, ledger.ErrFull) {
		_ = l.Load(delta) // err has the cause
	}
	return l.Snapshot(), err
}
