package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Owner has the IDs of the user and the group of a file. Both are -1 on a system without them.
type Owner struct{ User, Group int }

// Replace writes a file in place of an old one. A reader, and the next start after a
// crash or a power failure, finds the complete old or the complete new file. After an error, the
// old one remains.
//
// The file keeps its mode, and its owner as far as the system allows this user to set it.
// A new file has mode 0600.
func Replace(name string, content []byte) error {
	folder := filepath.Dir(name)
	temporary, err := os.CreateTemp(folder, "."+filepath.Base(name)+".*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = temporary.Write(content)
	Inherit(temporary, name)
	// Without Sync, a power failure can leave an empty file under the new name.
	if err = errors.Join(err, temporary.Sync(), temporary.Close()); err == nil {
		err = os.Rename(temporary.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary.Name()))
	}
	_ = SyncFolder(folder) // an error would claim that the old file remains, but the new one is in place
	return nil
}

// Inherit gives a file the owner and the mode of the one that it will replace. Only root may give a file
// away, and some file systems have no modes, so a failure does not prevent the replacement.
func Inherit(file *os.File, name string) {
	old, err := os.Stat(name)
	if err != nil || !old.Mode().IsRegular() {
		return
	}
	owner, mode := OwnerOf(old), old.Mode().Perm()
	if file.Chown(-1, owner.Group) != nil {
		mode &^= 0o070 // these rights were meant for another group
	}
	_ = file.Chmod(mode) // while the file still belongs to this user
	_ = file.Chown(owner.User, -1)
}

// newSuffix marks the temporary files of ReplaceAll and CreateWith.
const newSuffix = ".new"

// Replacement is a file for ReplaceAll to write.
type Replacement struct {
	Name    string
	Content []byte
}

// ReplaceAll writes all new files before it renames the first, so a full disk leaves all old files as they were. It is meant
// for output that can be generated again: it does not sync, and each file gets the given mode, less the umask.
func ReplaceAll(files []Replacement, mode fs.FileMode) error {
	for i, file := range files {
		if err := os.WriteFile(file.Name+newSuffix, file.Content, mode); err != nil {
			removeTemporaries(files[:i+1])
			return err
		}
	}
	for i, file := range files {
		if err := os.Rename(file.Name+newSuffix, file.Name); err != nil {
			removeTemporaries(files[i:])
			return err
		}
	}
	return nil
}

func removeTemporaries(files []Replacement) {
	for _, file := range files {
		_ = os.Remove(file.Name + newSuffix)
	}
}

// SetAside adds a suffix to the name of a file, and a number if that name is in use, so that no content is lost.
func SetAside(path, suffix string) (name string, err error) {
	name = path + suffix
	for i := 2; ; i++ {
		if _, err := os.Lstat(name); err != nil {
			return name, os.Rename(path, name)
		}
		name = fmt.Sprintf("%s%s-%d", path, suffix, i)
	}
}
