package program

import (
	"os"

	"golang.org/x/sys/unix"
)

// createInput returns an empty file without a name. It is in memory, so it needs no directory that the agent may write.
func createInput() (*os.File, error) {
	fd, err := unix.MemfdCreate("input", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "input"), nil
}
