//go:build !race && !msan && !asan

package sockio

import (
	"syscall"
	"unsafe"
)

func (w *Window) read(fd uintptr, p []byte) (int, error) { return w.transfer(syscall.SYS_READ, fd, p) }

func (w *Window) write(fd uintptr, p []byte) (int, error) {
	return w.transfer(syscall.SYS_WRITE, fd, p)
}

func (w *Window) transfer(number, fd uintptr, p []byte) (int, error) {
	count, errno := w.Syscall6(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(count), nil
}
