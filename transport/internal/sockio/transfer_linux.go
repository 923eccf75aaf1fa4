//go:build !386 && !race && !msan && !asan

package sockio

import (
	"syscall"
	"unsafe"
)

func (w *Window) read(fd uintptr, p []byte) (int, error) {
	return w.transfer(syscall.SYS_RECVFROM, fd, p)
}

func (w *Window) write(fd uintptr, p []byte) (int, error) {
	return w.transfer(syscall.SYS_SENDTO, fd, p)
}

// transfer does not rely on the mode of the socket, which its user can change with File.Fd. A raw call that blocks
// would stop the whole process at the next garbage collection.
func (w *Window) transfer(number, fd uintptr, p []byte) (int, error) {
	count, errno := w.Syscall6(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), syscall.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(count), nil
}
