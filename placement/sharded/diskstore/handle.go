package diskstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// handle is one opening of a bbolt file. It turns bbolt's panics into errors, and notices two states that bbolt never leaves:
//
//   - Stale: bbolt has lost its memory map, or what it has in memory may differ from the file. The database (database.go) then
//     opens the file again.
//   - Stuck: bbolt has panicked while it held its locks, because it could not read a meta page. Any further call of bbolt could
//     hang, so the handle keeps returning that error.
//
// Views can run concurrently, and beside one update.
type handle struct {
	bolt *bbolt.DB
	// file is bbolt's own file.
	file *os.File
	// gate is held while a reader takes bbolt's locks, so that no other reader waits for them when they get stuck.
	gate sync.Mutex
	// isStale is set once, by a view or an update.
	isStale atomic.Bool
	// stuck is closed when the handle is stuck. stuckErr is set before that, within stuckOnce.
	stuck     chan struct{}
	stuckErr  error
	stuckOnce sync.Once
	// isSettled is true once settle has succeeded. Only update uses it.
	isSettled bool
}

// growthBytes is the room that bbolt adds when it enlarges the file.
const growthBytes = 512 << 10

// openHandle opens an existing file without checking its structure. An error counts as damage, unless it comes from the file's
// lock or from the operating system.
func openHandle(name string, options bbolt.Options) (*handle, error) {
	h := &handle{stuck: make(chan struct{})}
	options.Timeout = time.Second // the wait for bbolt's lock on the file
	options.NoStatistics = true
	options.FreelistType = bbolt.FreelistMapType
	options.OpenFile = func(name string, flags int, mode fs.FileMode) (_ *os.File, err error) {
		h.file, err = os.OpenFile(name, flags&^os.O_CREATE, mode)
		return h.file, err
	}
	err := catchDamage(func() (err error) {
		h.bolt, err = bbolt.Open(name, fileMode, &options)
		return err
	})
	_, isSystemError := errors.AsType[syscall.Errno](err)
	switch {
	case err == nil:
		h.bolt.AllocSize = growthBytes
		return h, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, safefile.ErrInUse
	case errors.Is(err, errDamaged):
		_ = h.closeFile() // bbolt has panicked
		return nil, err
	case isSystemError:
		return nil, err
	}
	return nil, damagef("%s: %v", databaseName, err)
}

// catchDamage calls do, and returns an error where a damaged file would otherwise end the process: when bbolt panics, or when
// reading its memory-mapped file causes a memory fault.
func catchDamage(do func() error) (err error) {
	previous := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(previous)
	defer func() {
		if cause := recover(); cause != nil {
			err = damagef("%s cannot be read: %.200v", databaseName, cause)
		}
	}()
	return do()
}

func (h *handle) isStuck() bool {
	select {
	case <-h.stuck:
		return true
	default:
		return false
	}
}

// callLocking calls a function of bbolt that takes or releases its locks, unless the handle is stuck.
func (h *handle) callLocking(call func() error) error {
	if h.isStuck() {
		return h.stuckErr
	}
	err := catchDamage(call)
	switch {
	case errors.Is(err, bolterrors.ErrInvalidMapping):
		h.isStale.Store(true)
	case errors.Is(err, errDamaged):
		h.stuckOnce.Do(func() {
			h.stuckErr = err
			close(h.stuck)
		})
	}
	return err
}

func (h *handle) view(do func(*bbolt.Tx) error) error {
	var tx *bbolt.Tx
	h.gate.Lock()
	err := h.callLocking(func() (err error) {
		tx, err = h.bolt.Begin(false)
		return err
	})
	h.gate.Unlock()
	if err != nil {
		return err
	}
	defer h.endView(tx)
	return catchDamage(func() error { return do(tx) })
}

// endView must not wait for the gate: its holder may be waiting for a larger memory map, which waits for this transaction.
func (h *handle) endView(tx *bbolt.Tx) {
	if !h.gate.TryLock() {
		go h.rollBack(tx)
		return
	}
	defer h.gate.Unlock()
	h.rollBack(tx)
}

func (h *handle) rollBack(tx *bbolt.Tx) {
	_ = h.callLocking(tx.Rollback) // it fails only if the transaction has ended, or the handle is stuck
}

// update runs a writing transaction, and syncs it. A reader can get the handle stuck meanwhile, so the transaction has a
// goroutine that can be left behind. After an error, the caller must therefore not use what do writes.
func (h *handle) update(do func(*bbolt.Tx) error) error {
	result := make(chan error, 1)
	go func() { result <- h.transact(do) }()
	select {
	case err := <-result:
		return err
	case <-h.stuck:
		return h.stuckErr
	}
}

func (h *handle) transact(do func(*bbolt.Tx) error) error {
	var tx *bbolt.Tx
	err := h.callLocking(func() (err error) {
		tx, err = h.bolt.Begin(true)
		return err
	})
	if err != nil {
		return err
	}
	defer h.rollBack(tx)
	if err := h.settle(); err != nil {
		return err
	}
	if err := catchDamage(func() error { return do(tx) }); err != nil {
		return err
	}
	id := tx.ID()
	err = catchDamage(tx.Commit)
	if err != nil && !h.hasUndone(id, err) {
		h.isStale.Store(true)
	}
	return restoreCause(err)
}

// hasUndone reports whether bbolt has cleanly undone a transaction whose commit has failed, as it usually does on a full disk.
func (h *handle) hasUndone(id int, failure error) bool {
	if errors.Is(failure, errDamaged) {
		return false
	}
	latest, err := h.latestID()
	return err == nil && latest == id-1
}

// latestID returns the serial number of the last transaction in the file.
func (h *handle) latestID() (id int, err error) {
	err = h.view(func(tx *bbolt.Tx) error {
		id = tx.ID()
		return nil
	})
	return id, err
}

// settle makes the file's name and its meta pages durable, before the first transaction relies on them. It writes the pages
// again, because after a failed sync Linux keeps them in its cache as if they were on the disk.
func (h *handle) settle() error {
	if h.isSettled {
		return nil
	}
	pages := make([]byte, metaPages*h.bolt.Info().PageSize)
	if _, err := h.file.ReadAt(pages, 0); err != nil {
		return err
	}
	_, err := h.file.WriteAt(pages, 0)
	err = errors.Join(err, h.file.Sync(), safefile.SyncFolder(filepath.Dir(h.file.Name())))
	h.isSettled = err == nil
	return err
}

// close may be called repeatedly, but not beside a view or an update. The memory map of a stuck handle is lost.
func (h *handle) close() error {
	if h.isStuck() {
		return h.closeFile()
	}
	return h.bolt.Close()
}

// closeFile closes the file without bbolt.
func (h *handle) closeFile() error {
	unlockMapped(h.file)
	return h.file.Close()
}
