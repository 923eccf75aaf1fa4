package safefile

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestParentOfEachNewFolderIsSynced(t *testing.T) {
	root := t.TempDir()
	var synced []string
	for range 2 { // the second call creates nothing
		err := makeFolder(root+"/a/b/", 0o700, func(folder string) error {
			synced = append(synced, folder)
			return SyncFolder(folder)
		})
		if want := []string{root, filepath.Join(root, "a")}; err != nil || !slices.Equal(synced, want) {
			t.Fatalf("synced %q, want %q: %v", synced, want, err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// requireFiles compares the names and contents of all files in a folder.
func requireFiles(t *testing.T, folder string, want map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(folder)
	must(t, err)
	got := map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		must(t, err)
		got[entry.Name()] = string(content)
	}
	if !maps.Equal(got, want) {
		t.Fatalf("the folder has %q, want %q", got, want)
	}
}

func TestInterruptedCreationLeavesTheNameFreeAndCanBeRepeated(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "a")
	err := CreateWith(name, func(temporary string) error {
		must(t, CreateMarker(temporary, []byte("incomplete")))
		return io.ErrShortWrite
	})
	if err != io.ErrShortWrite {
		t.Fatalf("got %v", err)
	}
	requireFiles(t, folder, map[string]string{"a.new": "incomplete"})
	must(t, CreateWith(name, func(temporary string) error { return CreateMarker(temporary, []byte("whole")) }))
	requireFiles(t, folder, map[string]string{"a": "whole"})
}
