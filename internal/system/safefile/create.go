package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// privateMode is the mode of new files: only the user of the process may read them.
const privateMode = 0o600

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

// SyncFolder makes the names in a folder durable. It does nothing where the system or the rights do not allow it.
func SyncFolder(name string) error { return syncFolder(name, (*os.File).Sync) }

func syncFolder(name string, sync func(*os.File) error) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	folder, err := os.Open(name)
	if err == nil {
		err = sync(folder)
		_ = folder.Close()
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// CreateMarker writes a short file with mode 0600, and syncs the file and its name. It neither truncates nor renames, so
// several processes can write the same content at once. A crash can leave the file empty or filled with zeros.
func CreateMarker(name string, content []byte) error {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, privateMode)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close(), SyncFolder(filepath.Dir(name)))
}

// CreateWith lets build create, sync and close a file under a temporary name, and then renames it. So the final name never
// leads to an incomplete file. The caller keeps other processes out, and calls SyncFolder afterwards.
func CreateWith(name string, build func(temporary string) error) error {
	temporary := name + newSuffix
	if err := removeLeftover(temporary); err != nil {
		return err
	}
	if err := build(temporary); err != nil {
		return err
	}
	return os.Rename(temporary, name)
}

// CreateScratch creates a temporary file in a folder and removes its name, so that a crash leaves nothing behind. Windows
// cannot remove an open file, so the caller removes it again after closing it.
func CreateScratch(folder, prefix string) (*os.File, error) {
	file, err := os.CreateTemp(folder, prefix)
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name())
	return file, nil
}

// removeLeftover removes a temporary file that an earlier process may have left.
func removeLeftover(name string) error {
	err := os.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
