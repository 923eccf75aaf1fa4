//go:build unix && (!linux || race || msan || asan)

package sockio

import "syscall"

// Only Linux keeps the numbers of its system calls stable. The race detector and the sanitizers learn from package syscall
// which bytes a read has filled, and that it follows a write.

func (*Window) read(fd uintptr, p []byte) (int, error)  { return syscall.Read(int(fd), p) }
func (*Window) write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
