package logfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MakeFolder is os.MkdirAll with a result that survives a power cut.
func MakeFolder(name string, mode fs.FileMode) error { return makeFolder(name, mode, SyncFolder) }

func makeFolder(name string, mode fs.FileMode, sync func(folder string) error) error {
	missing := missingFolders(filepath.Clean(name))
	if err := os.MkdirAll(name, mode); err != nil {
		return err
	}
	for _, folder := range missing {
		if err := sync(filepath.Dir(folder)); err != nil {
			return err
		}
	}
	return nil
}

// missingFolders returns a folder and its ancestors, as far as they do not exist.
func missingFolders(name string) []string {
	parent := filepath.Dir(name)
	_, err := os.Stat(name)
	if !errors.Is(err, fs.ErrNotExist) || parent == name {
		return nil
	}
	return append(missingFolders(parent), name)
}
