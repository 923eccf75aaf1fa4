package diskstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// oldStore creates a store of format 1 that has crashed with changes in both logs.
func oldStore(t *testing.T, dir string, count int) (values map[string][]byte) {
	return oldStoreWith(t, dir, sized(count, 100))
}

// oldStoreWith is oldStore with given values, to which it adds some.
func oldStoreWith(t *testing.T, dir string, values map[string][]byte) map[string][]byte {
	maps.Copy(values, map[string][]byte{"": {}, "k": {1}, "a": []byte("precious"), strings.Repeat("k", 300): make([]byte, 5000)})
	inDatabase := maps.Clone(values)
	s := open(t, dir)
	e := engineOf(s)
	e.endMaintenance()
	awaitBackground(e)
	for _, logged := range []map[string][]byte{{"key-1": nil, "key-2": {2}}, {"key-2": {3}, "new": {4}}} {
		must(t, errors.Join(write(s, logged), s.SetNote("a", values["a"])))
		maps.Copy(values, logged)
		e.endMaintenance()
		e.active, e.frozen = e.frozen, e.active
	}
	generation, err := e.database.generation()
	must(t, err)
	s.abandon()
	writeFormat1(t, filepath.Join(dir, databaseName), generation, inDatabase)
	edit(t, dir, formatName, func([]byte) []byte { return fmt.Appendf(nil, formatLine, 1) })
	return values
}

// writeFormat1 replaces a database by one of format 1. Each value has an equal note, except that of the key "a".
func writeFormat1(t *testing.T, name string, generation uint64, values map[string][]byte) {
	must(t, os.Remove(name))
	db, err := bbolt.Open(name, fileMode, &bbolt.Options{NoSync: true})
	must(t, err)
	must(t, db.Update(func(tx *bbolt.Tx) error {
		for _, bucket := range format1Buckets {
			_, err := tx.CreateBucket(bucket)
			must(t, err)
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			name, value := []byte(key), values[key]
			must(t, tx.Bucket(valuesBucket).Put(nameKey(name), value))
			must(t, putChecked(tx.Bucket(keysBucket), name, binary.LittleEndian.AppendUint32(nil, checksum(nameKey(name), value))))
			if key != "a" {
				must(t, putChecked(tx.Bucket(notesBucket), name, value))
			}
		}
		return tx.Bucket(valuesBucket).SetSequence(generation)
	}))
	must(t, db.Close())
}

// putChecked adds a new name to a checkedBucket.
func putChecked(bucket *bbolt.Bucket, name, content []byte) error {
	body := append(appendField(nil, tailOf(name)), content...)
	sum := checksum(nameKey(name), body)
	stored := append(binary.LittleEndian.AppendUint32(nil, sum), body...)
	return errors.Join(bucket.Put(nameKey(name), stored), bucket.SetSequence(bucket.Sequence()+uint64(sum)))
}

// requireFormat2 also requires that the store has no further file.
func requireFormat2(t *testing.T, s *Store) {
	t.Helper()
	awaitBackground(engineOf(s))
	files := filesOf(t, s.dir)
	if files[formatName] != fmt.Sprintf(formatLine, 2) || len(files) != len(storeFiles) {
		t.Fatalf("the store has %q and the files %v", files[formatName], slices.Collect(maps.Keys(files)))
	}
}

// filesOf returns the contents of the regular files in a directory, by name.
func filesOf(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	must(t, err)
	files := map[string]string{}
	for _, entry := range entries {
		if entry.Type().IsRegular() {
			content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
			must(t, err)
			files[entry.Name()] = string(content)
		}
	}
	return files
}

// failToOpen returns the error of Open, which must leave all files as they are.
func failToOpen(t *testing.T, dir string) error {
	t.Helper()
	before := filesOf(t, dir)
	s, err := Open(dir)
	if err == nil {
		_ = s.Close()
		t.Fatal("the store has opened")
	}
	if !maps.Equal(filesOf(t, dir), before) {
		t.Fatalf("the files have changed, and the error is %v", err)
	}
	return err
}

func TestFailedMigrationChangesNothing(t *testing.T) {
	dir := t.TempDir()
	values := oldStore(t, dir, 10)
	unblock := blockSuccessor(t, dir)
	requireText(t, failToOpen(t, dir), dir, successorSuffix)
	unblock()
	must(t, openAndRead(t, dir, values))
}

func TestMigrationSurvivesACrashAtEachStep(t *testing.T) {
	original := t.TempDir()
	values := oldStore(t, original, 200)
	for count := range 6 {
		dir := copyOf(t, original)
		d, err := openDatabase(filepath.Join(dir, databaseName))
		must(t, err)
		var next *database
		steps := []func() error{
			func() error { return os.WriteFile(d.name+successorSuffix, []byte("begun"), fileMode) },
			func() (err error) { next, err = d.createReplacement(); return err },
			func() error { return d.view(func(tx *bbolt.Tx) error { return convert(tx, next) }) },
			func() error { return writeFormat(dir) },
			func() error { return d.replaceBy(next) },
		}
		for _, step := range steps[:count] {
			must(t, step())
		}
		if next != nil {
			must(t, next.close())
		}
		must(t, d.close())
		s := open(t, dir)
		requireFormat2(t, s)
		must(t, errors.Join(readAll(t, s, values), s.Close(), openAndRead(t, dir, values)))
	}
}

func TestMigrationKeepsAValueDamaged(t *testing.T) {
	dir := t.TempDir()
	values := oldStore(t, dir, 3000) // enough for several transactions
	edit(t, dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, values["a"], []byte("previous")) })
	s := open(t, dir)
	requireFormat2(t, s)
	requireText(t, readAll(t, s, values), `key "a"`, "is damaged")
	must(t, errors.Join(write(s, map[string][]byte{"a": values["a"]}), s.Close(), openAndRead(t, dir, values)))
}

func TestMigrationHidesNoDamagedKey(t *testing.T) {
	dir := t.TempDir()
	oldStore(t, dir, 10)
	edit(t, dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("key-9"), []byte("key-x")) })
	requireText(t, failToOpen(t, dir), "is damaged")
}
