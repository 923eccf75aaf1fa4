package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// This file keeps a store on the disk of a simulated node, for OpenIn. The engine cannot run there, because bbolt needs a real
// file and checkpoints need a goroutine. So all data stays in one write-ahead log (wal.go), which is rewritten when it has grown.

// rewriteSlackBytes keeps a small log from being rewritten often.
const rewriteSlackBytes = 64 << 10

var errProcessEnded = errors.New("the simulated process that opened the store has ended: call OpenIn at each start, in sim.Options.Main")

// openDirs has the directories that one simulated process has open. It stands in for the locks on real files.
type openDirs map[string]bool

// simulatedStorage is the storage of a Store on a simulated disk. Like its node, it is used by one goroutine at a time.
type simulatedStorage struct {
	// log has all committed data.
	log *wal
	// rewrittenBytes is the size of the log after the last rewrite by this process, or 0.
	rewrittenBytes int64
	// process has opened the store, which is closed for all purposes once the process has ended.
	process nodeapi.Host
	// unlock lets the same process open the directory again.
	unlock func()
	// excludeReaders is the write side of Store.mu. It is held to change the log's contents in memory.
	excludeReaders sync.Locker
}

// openSimulated opens or creates the store in a directory of a simulated node's disk.
func openSimulated(runtime *nodeapi.Runtime, dir string) (*Store, error) {
	process := runtime.Host
	if process == nodeapi.NoHost || process.Err() != nil {
		return nil, explain(dir, fmt.Errorf("%w: call OpenIn while the node runs, in sim.Options.Main", hearsay.ErrClosed))
	}
	isOpen := nodeapi.Register(process, openDirs{})
	if isOpen[dir] {
		return nil, explain(dir, safefile.ErrInUse)
	}
	name := filepath.Join(dir, oddLogName)
	log, err := readWAL(name, runtime.SimulatedDisk.File(name).Open)
	if err == nil && log.generation == 0 { // the file is new
		err = log.restart(1)
	}
	if err != nil {
		return nil, explain(dir, err)
	}
	isOpen[dir] = true
	s := &Store{dir: dir, uncommitted: map[string][]byte{}}
	s.storage = &simulatedStorage{log: log, process: process, unlock: func() { delete(isOpen, dir) }, excludeReaders: &s.mu}
	return s, nil
}

func (s *simulatedStorage) checkUsable() error {
	if s.process.Err() != nil {
		return errProcessEnded
	}
	return nil
}

func (s *simulatedStorage) get(key string) ([]byte, error) {
	return bytes.Clone(s.log.contents.latest(recordID{name: []byte(key)}).value), nil
}

func (s *simulatedStorage) valueEquals(key string, value []byte) bool {
	return isSame(s.log.contents.latest(recordID{name: []byte(key)}).value, value)
}

// scan has a fixed order, which keeps a simulation repeatable.
func (s *simulatedStorage) scan(visit visitor) error {
	for _, slot := range s.log.contents.slotsByName() {
		latest := s.log.contents.atIndex(slot)
		visit(latest.recordID, latest.value != nil, latest.note)
	}
	return nil
}

func (s *simulatedStorage) commit(batch sharded.Batch, beforeVisible func(data map[string][]byte) error) error {
	if s.log.file.Size() > 2*s.rewrittenBytes+rewriteSlackBytes {
		if err := s.rewrite(); err != nil {
			return err
		}
	}
	return s.log.commit(batch, s.excludeReaders, beforeVisible)
}

// rewrite drops the overwritten and deleted data, so that a long simulation does not fill the memory. Its two writes are atomic
// together, because no simulated fault can happen between them.
func (s *simulatedStorage) rewrite() error {
	s.excludeReaders.Lock()
	defer s.excludeReaders.Unlock()
	var live []byte
	for _, slot := range s.log.contents.indexesInDiskOrder() {
		latest := s.log.contents.atIndex(slot)
		if latest.value != nil {
			live = appendChange(live, kindData, latest.name, latest.value)
		}
		if latest.note != nil {
			live = appendChange(live, kindNote, latest.appendNoteName(nil), latest.note)
		}
	}
	if err := s.log.restart(s.log.generation); err != nil {
		return err
	}
	s.log.contents = changeSet{}
	err := errors.Join(s.log.contents.add(live), s.log.append(live))
	s.rewrittenBytes = s.log.file.Size()
	return err
}

func (s *simulatedStorage) shutDown() error {
	s.unlock()
	return s.log.file.Close()
}
