package smallfile

import (
	"errors"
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
	// The new name is on the disk when the folder is. Some systems cannot do this, and the file is
	// complete in any case.
	if opened, err := os.Open(folder); err == nil {
		_ = opened.Sync()
		_ = opened.Close()
	}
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
