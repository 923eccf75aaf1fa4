package logfile

import (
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
