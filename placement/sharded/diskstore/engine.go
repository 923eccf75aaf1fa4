package diskstore

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// defaultLogBytes is the size at which a log is full. Its contents are also in memory. A larger one lets more changes share
// the write of a page, and takes longer to replay.
const defaultLogBytes = 8 << 20

// engine has the committed data. That is the tree, overwritten by the frozen log, overwritten by the active one.
//
// The logs take turns, and each turn has the next generation. The tree records the last one that it contains, so a missing or
// outdated file is noticed.
type engine struct {
	tree *tree
	// active takes the commits. frozen belongs to the checkpoint, and is empty once that has succeeded.
	active, frozen *wal
	checkpoint     *checkpoint
	logBytes       int64
	// visible keeps readers out while the contents or the roles of the logs change.
	visible sync.Locker
}

func openEngine(dir string, visible sync.Locker) (*engine, error) {
	if err := prepareDirectory(dir); err != nil {
		return nil, err
	}
	e := &engine{logBytes: defaultLogBytes, visible: visible}
	if err := e.openFiles(dir); err != nil {
		_ = e.close()
		return nil, err
	}
	e.startCheckpoint()
	return e, nil
}

// openFiles begins with the logs, whose locks keep other processes out.
func (e *engine) openFiles(dir string) (err error) {
	if e.frozen, err = openWAL(filepath.Join(dir, oddLogName)); err != nil {
		return err
	}
	if e.active, err = openWAL(filepath.Join(dir, evenLogName)); err != nil {
		return err
	}
	name := filepath.Join(dir, treeName)
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		if err := e.create(name); err != nil {
			return err
		}
	}
	if e.tree, err = openTree(name); err != nil {
		return err
	}
	if e.active.generation < e.frozen.generation {
		e.active, e.frozen = e.frozen, e.active
	}
	if err := e.checkGenerations(); err != nil {
		return err
	}
	return safefile.SyncFolder(dir)
}

// create makes a new store, or completes one whose creation was interrupted. The tree comes last.
func (e *engine) create(name string) error {
	if e.frozen.generation > 1 || e.active.generation > 2 || !e.frozen.isEmpty() || !e.active.isEmpty() {
		return damagef("%s is missing", treeName)
	}
	if err := e.frozen.restart(1); err != nil {
		return err
	}
	if err := e.active.restart(2); err != nil {
		return err
	}
	return createTree(name)
}

func (e *engine) checkGenerations() error {
	inTree, err := e.tree.generation()
	switch older, newer := e.frozen.generation, e.active.generation; {
	case err != nil:
		return err
	case older == 0:
		return damagef("a log is missing or empty")
	case newer != older+1 || inTree != older-1 && inTree != older:
		return damagef("%s has generation %d, but the logs have %d and %d", treeName, inTree, older, newer)
	}
	return nil
}

// get returns a copy of the value of a key, or nil.
func (e *engine) get(key string) ([]byte, error) {
	if value, ok := e.logged(key); ok {
		return bytes.Clone(value), nil
	}
	return e.tree.get(key)
}

// has reports whether a key has a value, or has none if given nil. It is false for a damaged one, which can thus be replaced.
func (e *engine) has(key string, value []byte) bool {
	if logged, ok := e.logged(key); ok {
		return isSame(logged, value)
	}
	return e.tree.has(key, value)
}

func (e *engine) logged(key string) (value []byte, ok bool) {
	if value, ok = e.active.contents.Data[key]; !ok {
		value, ok = e.frozen.contents.Data[key]
	}
	return value, ok
}

func (e *engine) scanKeys(visit func(key []byte)) error {
	return e.scan(keysBucket, e.frozen.contents.Data, e.active.contents.Data, func(key, _ []byte) { visit(key) })
}

func (e *engine) scanNotes(visit func(name, note []byte)) error {
	return e.scan(notesBucket, e.frozen.contents.Notes, e.active.contents.Notes, visit)
}

// scan visits the records of an index, as the changes in both logs leave them.
func (e *engine) scan(bucket []byte, older, newer map[string][]byte, visit func(name, content []byte)) error {
	changes := maps.Clone(older)
	maps.Copy(changes, newer)
	err := e.tree.scan(bucket, func(name, content []byte) {
		if _, isChanged := changes[string(name)]; !isChanged {
			visit(name, content)
		}
	})
	if err != nil {
		return err
	}
	for name, content := range changes {
		if content != nil {
			visit([]byte(name), content)
		}
	}
	return nil
}

// commit makes a batch durable, and then visible. It calls prepare between the two, when readers are already kept out.
func (e *engine) commit(batch sharded.Batch, prepare func(data map[string][]byte) error) error {
	if err := e.makeRoom(); err != nil {
		return err
	}
	encoded := encodeBatch(batch)
	if err := e.active.append(encoded); err != nil {
		return err
	}
	e.visible.Lock()
	defer e.visible.Unlock()
	if err := prepare(batch.Data); err != nil {
		return err
	}
	return e.active.apply(encoded)
}

// makeRoom changes logs if the active one is full. Until the other is free, it may grow to twice its size, in step with the
// checkpoint. So a slow disk delays all commits a little, instead of one for so long that it counts as hung.
func (e *engine) makeRoom() error {
	excess := float64(e.active.file.Size())/float64(e.logBytes) - 1
	if excess < 0 {
		return nil
	}
	if hasEnded := e.checkpoint.awaitProgress(excess); !hasEnded {
		return nil
	}
	if e.checkpoint.err != nil {
		e.startCheckpoint()
		if err := e.checkpoint.await(); err != nil {
			return err
		}
	}
	e.rotate()
	return nil
}

// rotate freezes the active log. The last checkpoint has succeeded.
func (e *engine) rotate() {
	e.visible.Lock()
	e.active, e.frozen = e.frozen, e.active
	e.visible.Unlock()
	e.startCheckpoint()
}

func (e *engine) startCheckpoint() {
	e.checkpoint = &checkpoint{log: e.frozen, tree: e.tree, visible: e.visible, progress: make(chan float64)}
	go e.checkpoint.run()
}

// emptyLogs moves everything into the tree, where a truncated file cannot pass for a crash. After an error it stays in the logs.
func (e *engine) emptyLogs() {
	if e.checkpoint.await() == nil && !e.active.isEmpty() {
		e.rotate()
		_ = e.checkpoint.await()
	}
}

// close closes the files that are open. No checkpoint runs.
func (e *engine) close() (err error) {
	if e.tree != nil {
		err = e.tree.db.Close()
	}
	for _, log := range []*wal{e.active, e.frozen} {
		if log != nil {
			err = errors.Join(err, log.file.Close())
		}
	}
	return err
}
