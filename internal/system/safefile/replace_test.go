package safefile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

func TestReplaceAllChangesNothingIfOneFileCannotBeWritten(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "a")
	must(t, ReplaceAll([]Replacement{{name, []byte("old")}}, 0o666))
	err := ReplaceAll([]Replacement{{name, []byte("new")}, {filepath.Join(folder, "missing", "b"), nil}}, 0o666)
	if !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	requireFiles(t, folder, map[string]string{"a": "old"})
}

func TestSetAsideOverwritesNothing(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "a")
	for _, content := range []string{"first", "second"} {
		must(t, Replace(name, []byte(content)))
		_, err := SetAside(name, ".old")
		must(t, err)
	}
	requireFiles(t, folder, map[string]string{"a.old": "first", "a.old-2": "second"})
}
