package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// diskVariable has the directory on which a process with its own mount namespace puts its disk.
const diskVariable = "TEST_SMALL_DISK"

// OnSmallDisk runs a test in another process, with a file system of some bytes that only it sees.
func OnSmallDisk(t *testing.T, bytes int, test func(disk string)) {
	if disk := os.Getenv(diskVariable); disk != "" {
		if err := syscall.Mount("none", disk, "tmpfs", 0, fmt.Sprint("size=", bytes)); err != nil {
			t.Fatal(err)
		}
		test(disk)
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=2m")
	child.Env = append(os.Environ(), diskVariable+"="+t.TempDir())
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if output, err := child.CombinedOutput(); errors.Is(err, os.ErrPermission) {
		Unavailable(t, "a mount namespace needs root: %v", err)
	} else if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}
