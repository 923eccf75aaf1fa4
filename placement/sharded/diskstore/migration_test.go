package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// oldStore creates a store of format 1 that has crashed with changes in both logs.
func oldStore(t *testing.T, dir string, count int) (values map[string][]byte) {
	s := open(t, dir)
	e := engineOf(s)
	e.endMaintenance()
	awaitBackground(e)
	must(t, e.database.handle.update(func(tx *bbolt.Tx) error {
		_, keysErr := tx.CreateBucket(keysBucket)
		_, notesErr := tx.CreateBucket(notesBucket)
		return errors.Join(keysErr, notesErr, tx.DeleteBucket(recordsBucket), tx.DeleteBucket(summaryBucket))
	}))
	e.database.layout = layout1{}
	values = sized(count, 100)
	maps.Copy(values, map[string][]byte{"": {}, "k": {1}, "a": []byte("precious"), strings.Repeat("k", 300): make([]byte, 5000)})
	must(t, errors.Join(write(s, values), s.SetNote("a", nil)))
	flush(e)
	for _, logged := range []map[string][]byte{{"key-1": nil, "key-2": {2}}, {"key-2": {3}, "new": {4}}} {
		must(t, errors.Join(write(s, logged), s.SetNote("a", values["a"])))
		maps.Copy(values, logged)
		e.endMaintenance()
		e.active, e.frozen = e.frozen, e.active
	}
	s.abandon()
	edit(t, dir, formatName, func([]byte) []byte { return fmt.Appendf(nil, formatLine, 1) })
	return values
}

// requireFormat also requires that the store has no further file.
func requireFormat(t *testing.T, s *Store, version int) {
	t.Helper()
	awaitBackground(engineOf(s))
	line, err := os.ReadFile(filepath.Join(s.dir, formatName))
	must(t, err)
	files, err := os.ReadDir(s.dir)
	must(t, err)
	got := engineOf(s).database.layout
	if string(line) != fmt.Sprintf(formatLine, version) || got != []layout{layout1{}, layout2{}}[version-1] || len(files) != len(storeFiles) {
		t.Fatalf("the store has %q, %T and the files %v, want format %d", line, got, files, version)
	}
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
		requireFormat(t, s, 2)
		must(t, errors.Join(readAll(t, s, values), s.Close(), openAndRead(t, dir, values)))
	}
}

func TestMigrationKeepsAValueDamaged(t *testing.T) {
	dir := t.TempDir()
	values := oldStore(t, dir, 3000) // enough for several transactions
	edit(t, dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, values["a"], []byte("previous")) })
	s := open(t, dir)
	requireFormat(t, s, 2)
	requireText(t, readAll(t, s, values), `key "a"`, "is damaged")
	must(t, errors.Join(write(s, map[string][]byte{"a": values["a"]}), s.Close(), openAndRead(t, dir, values)))
}

func TestMigrationHidesNoDamagedKey(t *testing.T) {
	dir := t.TempDir()
	values := oldStore(t, dir, 10)
	edit(t, dir, databaseName, func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("key-9"), []byte("key-x")) })
	s := open(t, dir)
	requireFormat(t, s, 1)
	requireText(t, readAll(t, s, values), "is damaged")
}
