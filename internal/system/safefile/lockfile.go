package safefile

import (
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

const (
	// An exclusive lock lasts only while a process writes the owner. Another one tries claimAttempts times.
	claimAttempts = 50
	claimPause    = 10 * time.Millisecond
	maxOwnerBytes = 4 << 10
)

// Claim marks a lock file as used by an owner, until release is called or the process ends. Several processes of one owner
// can do so at once. If another owner has the claim, rival is its name.
//
// A claim only reveals a mistake. If the system or the disk does not allow one, Claim does nothing.
func Claim(name, owner string) (release func(), rival string) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, privateMode)
	if err != nil {
		return func() {}, ""
	}
	release = func() { _ = closeLocked(file) }
	for range claimAttempts {
		if err = share(file, owner); err != ErrInUse {
			break
		}
		time.Sleep(claimPause)
	}
	if err != nil {
		release()
		return func() {}, ""
	}
	return release, otherOwner(name, owner)
}

// Rival returns the rival that Claim would find. It changes no file.
func Rival(name, owner string) string {
	rival := otherOwner(name, owner)
	if rival == "" {
		return ""
	}
	file, err := smallfile.Open(name)
	if err != nil {
		return ""
	}
	defer closeLocked(file)
	if lockExclusive(file) != ErrInUse {
		return ""
	}
	return rival
}

// share takes a shared lock. The first process to do so writes its owner.
func share(file *os.File, owner string) error {
	if lockExclusive(file) == nil {
		if err := file.Truncate(0); err != nil {
			return err
		}
		_, _ = file.WriteAt([]byte(owner), 0) // on a full disk, the file names nobody
	}
	return lockShared(file)
}

// otherOwner returns the owner that a lock file names, or "" if that is the given one.
func otherOwner(name, owner string) string {
	content, err := smallfile.Read(name, maxOwnerBytes)
	if err != nil || string(content) == owner {
		return ""
	}
	return string(content)
}

// TryLock locks a file, which it creates, until release is called or the process ends. ok is false if it is locked
// already. If the system or the disk does not allow a lock, TryLock succeeds without one.
func TryLock(name string) (release func(), ok bool) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, privateMode)
	if err != nil {
		return func() {}, true
	}
	if lockExclusive(file) == ErrInUse {
		_ = file.Close()
		return nil, false
	}
	return func() { _ = closeLocked(file) }, true
}
