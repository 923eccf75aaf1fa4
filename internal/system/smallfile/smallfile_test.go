package smallfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestReadLimitsTheSize(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte("12345678"), 0o600); err != nil {
		t.Fatal(err)
	}
	if content, err := smallfile.Read(name, 8); string(content) != "12345678" || err != nil {
		t.Errorf("Read returns %q, %v", content, err)
	}
	requireError(t, name, 7, "is larger than 7 bytes")
	// The file has no blocks on the disk, and reading it would take minutes.
	if err := os.Truncate(name, 1<<40); err != nil {
		testenv.Unavailable(t, "no sparse files: %v", err)
	}
	requireError(t, name, 1<<20, "is larger than 1 MiB")
}

func TestReadRefusesFolder(t *testing.T) {
	requireError(t, t.TempDir(), 100, "is a directory")
	if _, err := smallfile.Read(filepath.Join(t.TempDir(), "missing"), 100); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

func requireError(t *testing.T, name string, limit int, want string) {
	t.Helper()
	content, err := smallfile.Read(name, limit)
	path, ok := errors.AsType[*fs.PathError](err)
	if content != nil || !ok || path.Path != name || !strings.Contains(err.Error(), want) {
		t.Errorf("Read returns %d bytes and the error %v, want %q", len(content), err, want)
	}
}

func TestFolderLimitsItsFiles(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"small": 8, "large": 9} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.Repeat("a", size)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	folder := smallfile.Folder(dir, 8)
	if content, err := fs.ReadFile(folder, "small"); len(content) != 8 || err != nil {
		t.Errorf("the small file has %d bytes, %v", len(content), err)
	}
	if _, err := fs.ReadFile(folder, "large"); err == nil || !strings.Contains(err.Error(), "is larger than 8 bytes") {
		t.Errorf("the large file: %v", err)
	}
	if entries, err := fs.ReadDir(folder, "."); len(entries) != 2 || err != nil {
		t.Errorf("the folder has %v, %v", entries, err)
	}
}
