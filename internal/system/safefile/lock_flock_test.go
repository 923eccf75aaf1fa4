//go:build unix && !aix && (!solaris || illumos)

package safefile

import (
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// lockDirectly tries to lock a file with the system call that other releases and programs rely on. The lock lasts until the test ends.
func lockDirectly(t *testing.T, name string) error {
	t.Helper()
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
}

func requireLocked(t *testing.T, name string) {
	t.Helper()
	if err := lockDirectly(t, name); err != syscall.EWOULDBLOCK {
		t.Fatalf("a second lock gives %v", err)
	}
}

func TestFlockIsRespected(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a")
	must(t, lockDirectly(t, name))
	if _, err := OpenLocked(name); err != ErrInUse {
		t.Errorf("OpenLocked: %v", err)
	}
	if err := LockAndSetAside(name, ".old"); err != ErrInUse {
		t.Errorf("LockAndSetAside: %v", err)
	}
	if _, ok := TryLock(name); ok {
		t.Error("TryLock succeeds")
	}
}

func TestFileStaysLockedWhenReplacedOrRestored(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "a")
	f, err := OpenLocked(name)
	must(t, err)
	requireLocked(t, name)
	must(t, f.Replace(func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	}))
	requireLocked(t, name)
	must(t, os.Remove(name))
	must(t, f.Sync())
	requireLocked(t, name)
	requireFiles(t, folder, map[string]string{"a": "new"})
	must(t, f.Close())
	must(t, lockDirectly(t, name))
}

func TestTryLockLastsUntilItsRelease(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a")
	release, _ := TryLock(name)
	requireLocked(t, name)
	release()
	must(t, lockDirectly(t, name))
}

func TestClaimNamesOnlyARunningRival(t *testing.T) {
	name := filepath.Join(t.TempDir(), "a")
	releaseFirst, _ := Claim(name, "first")
	requireLocked(t, name)
	for owner, want := range map[string]string{"first": "", "second": "first"} {
		release, rival := Claim(name, owner)
		release()
		if predicted := Rival(name, owner); rival != want || predicted != want {
			t.Errorf("%s: Claim finds %q and Rival %q, want %q", owner, rival, predicted, want)
		}
	}
	releaseFirst()
	if rival := Rival(name, "second"); rival != "" {
		t.Errorf("after its release, the rival is still %q", rival)
	}
}
