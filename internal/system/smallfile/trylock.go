package smallfile

import "os"

// TryLock locks a file, which it creates, until release is called or the process ends. ok is false if it is locked
// already. If the system or the disk does not allow a lock, TryLock succeeds without one.
func TryLock(name string) (release func(), ok bool) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return func() {}, true
	}
	if lockExclusive(file) == errLocked {
		_ = file.Close()
		return nil, false
	}
	return func() { closeLocked(file) }, true
}
