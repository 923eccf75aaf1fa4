//go:build unix && (!linux || 386 || race || msan || asan)

package sockio

import "syscall"

// Only Linux keeps the numbers of its system calls stable, and package syscall lacks two of them for 386. The race detector
// and the sanitizers learn from that package which bytes a read has filled, and that it follows a write.

func (*Window) read(fd uintptr, p []byte) (int, error)  { return syscall.Read(int(fd), p) }
func (*Window) write(fd uintptr, p []byte) (int, error) { return syscall.Write(int(fd), p) }
