package clusterstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// This file saves the ledger, the store's replica. The store's file is a log of deltas (atomic batches of changes), each in
// one or more pages. Changes are appended in the background. When most of the log is outdated, compaction replaces it by
// one delta with the whole state. The first page of a delta can also record the time, and the clusterIdentity.
//
// Open calls loadFile, each change leads to wakePersister, a local write also to hurrySave, Wait uses requestSave and awaitSave,
// and Close calls flush.

// saveInterval is the least time between two saves of other members' changes, and between two attempts on a failing disk. Local
// writes, which may exist nowhere else, do not observe it, and neither do Wait and Close.
const saveInterval = time.Second

// persister is the state of a store's file. It tracks unsaved changes as ranges and does its I/O without Store.mu, so a
// slow or full disk delays no write and fills no queue.
type persister struct {
	// io serialises file operations, and protects log and reserved. It is taken before Store.mu.
	io sync.Mutex
	// log is the open file. It is nil if the file is damaged, could not be replaced, or is closed.
	log logfile.Log
	// reserved is the bytes of disk space that keepReserve holds, or -1 at first.
	reserved int64
	// replaceFile renames the file by appending suffix, and opens an empty file under the old name.
	replaceFile func(suffix string) (logfile.Log, error)

	// Store.mu protects the fields below.

	// backlog has the changes that the file lacks.
	backlog *ledger.Backlog
	// synced is the ledger's Version up to which all changes are on disk.
	synced uint64
	// wanted is the Version after the latest local write or call of requestSave. While it exceeds synced, saves are not
	// throttled. A failed save resets it to 0.
	wanted uint64
	// isBusy is true while the goroutine of wakePersister runs.
	isBusy bool
	// isThrottled is true for saveInterval after a background save has begun.
	isThrottled bool
	isClosed    bool
	// size is the size of the file in bytes.
	size int64

	// identity is what the file should record. It is nil while that is undecided, as for a file that records none.
	identity *clusterIdentity
	// savedIdentity is what the file does record, or nil. It is the same pointer as identity if nothing is left to save.
	savedIdentity *clusterIdentity
	// written is the time of the file's last change before Open, in milliseconds since 1970, or 0 if it is unknown.
	written int64
	// aside is a pending decision to rename the file and begin a new file (file_aside.go), or nil.
	aside *aside

	// failures counts the failed saves since Open.
	failures int
	// problem is the error of the last save, or nil if it succeeded.
	problem error
	compaction
}

// loadFile merges the named file into the empty ledger l. After an error, l is still empty, and the persister has no log.
func loadFile(l *ledger.Ledger, name, cluster string, openLog logfile.Opener) (file *persister, err error) {
	file = &persister{reserved: -1, replaceFile: func(suffix string) (logfile.Log, error) {
		header := logfile.Header{Kind: logfile.ClusterState, Cluster: cluster, Aside: suffix}
		// The new file must be empty. If it has a page, somebody has put another file there.
		return openLog(name, header, func([]byte, bool) error { return logfile.ErrReplaced })
	}}
	file.log, err = openLog(name, logfile.Header{Kind: logfile.ClusterState, Cluster: cluster}, file.reader(l))
	if err == nil {
		file.size = file.log.Size()
	} else {
		l.Clear()
	}
	file.backlog = l.NewBacklog()
	file.synced = l.Version()
	file.syncedBytes = int64(l.EncodedBytes())
	file.identity = file.savedIdentity
	return file, err
}

// reader returns the function that receives the pages of the file. It collects the pages of each delta, and merges them
// into l at the last page.
func (file *persister) reader(l *ledger.Ledger) logfile.Reader {
	var delta ledger.Delta
	var first *clusterstatev1.Page
	return func(encoded []byte, isLast bool) error {
		page := new(clusterstatev1.Page)
		if err := page.Unmarshal(encoded); err != nil {
			return err
		}
		first = cmp.Or(first, page)
		if err := delta.AddDecoded(page); err != nil || !isLast {
			return err
		}
		file.savedIdentity = cmp.Or(first.Home, file.savedIdentity)
		file.written = cmp.Or(first.Written, file.written)
		err := l.Load(delta)
		delta = nil
		first = nil
		return err
	}
}

// isFileBehind reports whether there is something to save. An empty state records no identity, because it fits any cluster.
func (s *Store) isFileBehind() bool {
	file := s.file
	// Writers counts the processes that have ever written, so it is 0 only for a state that has never had an entry.
	lacksIdentity := file.identity != file.savedIdentity && s.ledger.Writers() > 0
	return file.synced != s.ledger.Version() || file.aside != nil || lacksIdentity
}

// wakePersister starts a save in the background if one is due. The caller holds s.mu.
func (s *Store) wakePersister() {
	file := s.file
	if file == nil || file.isBusy || file.isClosed {
		return
	}
	mustWait := file.isThrottled && file.wanted <= file.synced
	if mustWait || !s.isFileBehind() {
		return
	}
	file.isBusy = true
	if !file.isThrottled {
		file.isThrottled = true
		s.node.After(saveInterval, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			file.isThrottled = false
			s.wakePersister()
		})
	}
	s.node.Go(func() {
		if err := s.flush(); err == nil { // flush records a failure in file.problem
			s.maintainFile()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		file.isBusy = false
		s.wakePersister()
	})
}

// flush saves all that the file lacks, and returns when it is on disk. The caller holds no lock.
func (s *Store) flush() error {
	file := s.file
	if file == nil {
		return nil
	}
	file.io.Lock()
	defer file.io.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if file.isClosed || !s.isFileBehind() {
		return file.problem // a stopping node may have made the last attempt already, and Close must report its error
	}
	s.mu.Unlock()
	err := s.catchUp()
	s.mu.Lock()
	if err != nil {
		file.problem = fmt.Errorf("%w: %w", ErrFile, err)
		file.failures++
		file.wanted = 0
		s.signalProgress()
	}
	return file.problem
}

// catchUp does the I/O of flush. If appending fails, the disk may be full, so it tries a compaction. The caller holds
// persister.io.
func (s *Store) catchUp() error {
	err := s.appendToFile()
	if errors.Is(err, logfile.ErrReplaced) {
		s.mu.Lock()
		// Somebody has put another file under the name. The next append renames that file, and saves the whole state anew.
		s.setAside(asideReplaced, "it has replaced the member's own file while that was in use")
		s.mu.Unlock()
		err = s.appendToFile()
	}
	if err == nil || s.file.log == nil {
		return err
	}
	defer s.file.keepReserve()
	isSaved := s.compact(appendFailed)
	return errUnless(isSaved, err)
}

// appendToFile appends the backlog, after replacing the file if that has been decided.
func (s *Store) appendToFile() error {
	if err := s.renewFile(); err != nil {
		return err
	}
	return s.save(saveBacklog)
}

// maintainFile compacts the file if that is due, and adjusts the reserve. It follows a successful save.
func (s *Store) maintainFile() {
	file := s.file
	file.io.Lock()
	defer file.io.Unlock()
	if file.log != nil {
		s.compact(appendSucceeded)
		file.keepReserve()
	}
}

// saveMode selects what save writes.
type saveMode uint8

const (
	saveBacklog    saveMode = iota // append the changes that the file lacks
	saveEverything                 // replace the file by the whole state
)

// save writes one delta to the file. After an error, the changes stay in the backlog. The caller holds persister.io.
func (s *Store) save(mode saveMode) (err error) {
	isWhole := mode == saveEverything
	file := s.file
	s.mu.Lock()
	delta, putBack := file.backlog.Borrow()
	write := file.log.Append
	version := s.ledger.Version()
	bytes := s.stateBytes()
	identity := file.savedIdentity
	if isWhole {
		write = file.log.Replace
		delta = s.ledger.Everything()
	}
	var metadata clusterstatev1.Page
	if len(delta) > 0 {
		metadata.Written = s.node.Now().UnixMilli()
	}
	needsIdentity := isWhole || file.identity != file.savedIdentity
	if needsIdentity && s.ledger.Writers() > 0 {
		metadata.Home = file.identity
		identity = file.identity
	}
	s.mu.Unlock()

	if isWhole || metadata.Size() > 0 {
		err = write(withMetadata(delta.Pages(), &metadata))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	file.size = file.log.Size()
	if err != nil {
		putBack()
		return err
	}
	file.problem = nil
	file.synced = version
	file.syncedBytes = bytes
	file.savedIdentity = identity
	s.signalProgress()
	return nil
}

// withMetadata adds the fields of metadata to the first page. Concatenating encoded protobuf messages merges them.
func withMetadata(pages iter.Seq[[]byte], metadata *clusterstatev1.Page) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		extra := metadata.AppendTo(nil)
		for page := range pages {
			if !yield(append(page, extra...)) {
				return
			}
			extra = nil
		}
	}
}

// releaseFile closes the file without writing it.
func (s *Store) releaseFile() {
	file := s.file
	if file == nil {
		return
	}
	file.io.Lock()
	defer file.io.Unlock()
	if file.log != nil {
		_ = file.log.Close() // each successful save is already on disk
		file.log = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	file.backlog.Close()
	file.isClosed = true
}

// hurrySave lets the next wakePersister save a local write at once. Writes during that save share the next one. The caller holds s.mu.
func (s *Store) hurrySave() {
	if file := s.file; file != nil && file.problem == nil {
		file.wanted = s.ledger.Version()
	}
}

// saveRequest tells awaitSave what to wait for.
type saveRequest struct {
	// version is the ledger's Version that must reach the disk.
	version uint64
	// failures is persister.failures at the time of the request, so that only a later failure counts.
	failures int
}

// requestSave asks for the present state to be written at once.
func (s *Store) requestSave() (request saveRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if file := s.file; file != nil {
		request = saveRequest{s.ledger.Version(), file.failures}
		file.wanted = s.ledger.Version()
		s.wakePersister()
	}
	return request
}

// awaitSave waits until the file has the state of a request, or an attempt has failed.
func (s *Store) awaitSave(ctx context.Context, request saveRequest) error {
	return s.await(ctx, func() (bool, error) {
		file := s.file
		if file == nil || file.synced >= request.version {
			return true, nil
		}
		if file.failures > request.failures {
			return false, file.problem
		}
		return false, nil
	})
}

const (
	// compactionSlack keeps small files from being compacted often. A file is compacted when it exceeds twice the size of
	// the state by this many bytes.
	compactionSlack = 32 << 10
	// compactionRetry is the pause after a failed compaction, in seconds.
	compactionRetry = 60
	// maxReserve limits the space that is kept beside the file, so that it can be compacted when it has filled its disk.
	maxReserve = 16 << 20
)

// compaction is the part of a persister that paces compactions. Store.mu protects it.
type compaction struct {
	// compactionProblem is the error of the last compaction. It is nil after a success, or once no compaction is needed.
	compactionProblem error
	// nextCompaction is the value of Store.seconds from which a failed compaction is tried again.
	nextCompaction int
	// triedBytes is the size of the state at that failure. A smaller state may fit the disk, and is tried earlier.
	triedBytes int64
	// syncedBytes is the size of the state at the last successful save.
	syncedBytes int64
}

// appendResult says how the append before a compaction has ended.
type appendResult uint8

const (
	appendSucceeded appendResult = iota
	appendFailed
)

// stateBytes estimates the size that the file would have after a compaction.
func (s *Store) stateBytes() int64 { return int64(s.ledger.EncodedBytes()) }

func (s *Store) isFileBloated() bool { return s.file.size > 2*s.stateBytes()+compactionSlack }

// isCompactionDue reports whether most of the file is outdated. After a failed append, any gain is worth a compaction.
func (s *Store) isCompactionDue(last appendResult) bool {
	file := s.file
	live := s.stateBytes()
	isPauseOver := s.seconds >= file.nextCompaction
	if last == appendFailed {
		mayRetry := isPauseOver || live < file.triedBytes
		return live < file.size && mayRetry
	}
	mayRetry := isPauseOver || live < file.triedBytes-file.triedBytes/4
	return s.isFileBloated() && mayRetry
}

// compact rewrites the file if that is due, and reports whether it has saved all changes. The caller holds persister.io.
func (s *Store) compact(last appendResult) (isSaved bool) {
	file := s.file
	s.mu.Lock()
	isDue := s.isCompactionDue(last)
	hasShrunk := s.stateBytes() < file.syncedBytes
	if last == appendSucceeded && !s.isFileBloated() {
		file.compactionProblem = nil
	}
	s.mu.Unlock()
	if !isDue {
		return false
	}
	file.log.Reserve(0)
	file.reserved = 0
	err := s.save(saveEverything)
	s.mu.Lock()
	file.compactionProblem = err
	if err != nil {
		file.nextCompaction = s.seconds + compactionRetry
		file.triedBytes = s.stateBytes()
	}
	s.mu.Unlock()
	if err != nil && last == appendFailed && hasShrunk {
		// The changes make the state smaller, so they may be appended in the space that the reserve has freed.
		err = s.save(saveBacklog)
	}
	return err == nil
}

// keepReserve occupies disk space of about half the file's size, which is what a compaction usually needs. compact releases
// it. The caller holds persister.io.
func (file *persister) keepReserve() {
	// Rounding keeps the reserve from changing with each append.
	if wanted := min(file.log.Size()/compactionSlack*compactionSlack/2, maxReserve); wanted != file.reserved {
		file.log.Reserve(wanted)
		file.reserved = wanted
	}
}
