//go:build unix

package safefile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestReplacedFileKeepsOwnerAndMode(t *testing.T) {
	name := filepath.Join(t.TempDir(), "keys")
	if err := errors.Join(Replace(name, []byte("old")), os.Chmod(name, 0o440)); err != nil {
		t.Fatal(err)
	}
	_ = os.Chown(name, 4711, 4712) // only root can; for other users, the test covers the mode
	before, errBefore := os.Stat(name)
	errReplace := Replace(name, []byte("new"))
	after, err := os.Stat(name)
	if err := errors.Join(errBefore, errReplace, err); err != nil {
		t.Fatal(err)
	}
	if os.SameFile(before, after) || after.Mode() != before.Mode() || OwnerOf(after) != OwnerOf(before) {
		t.Errorf("mode %v and owner %v, before %v and %v", after.Mode(), OwnerOf(after), before.Mode(), OwnerOf(before))
	}
}

func TestScratchFileHasNoName(t *testing.T) {
	folder := t.TempDir()
	file, err := CreateScratch(folder, "scratch")
	must(t, err)
	defer file.Close()
	requireFiles(t, folder, nil)
}
