package main

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// folder has a file for each name. It outlasts the end of a process, but not that of the host.
type folder string

func newFolder(path string) folder {
	must(os.MkdirAll(path, 0o700))
	return folder(path)
}

func (f folder) get(name string) ([]byte, error) {
	content, err := os.ReadFile(filepath.Join(string(f), name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

func (f folder) set(name string, content []byte) error {
	path, temporary := filepath.Join(string(f), name), string(f)+"."+name
	if content == nil {
		return os.RemoveAll(path)
	}
	if err := os.WriteFile(temporary, content, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

func (f folder) all() (map[string][]byte, error) {
	entries, err := os.ReadDir(string(f))
	all := map[string][]byte{}
	for i := 0; i < len(entries) && err == nil; i++ {
		all[entries[i].Name()], err = f.get(entries[i].Name())
	}
	return all, err
}

// files is a sharded.DurableStore.
type files struct{ data, notes folder }

func (f files) Save(key string) ([]byte, error)        { return f.data.get(key) }
func (f files) Load(key string, saved []byte) error    { return f.data.set(key, saved) }
func (f files) Notes() (map[string][]byte, error)      { return f.notes.all() }
func (f files) SetNote(name string, note []byte) error { return f.notes.set(name, note) }

func (f files) Keys() ([]string, error) {
	all, err := f.data.all()
	return slices.Collect(maps.Keys(all)), err
}
