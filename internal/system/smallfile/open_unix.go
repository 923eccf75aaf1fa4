//go:build unix && !darwin

package smallfile

import (
	"os"
	"syscall"
)

// Open opens a file for reading. Without O_NONBLOCK, it would wait for a program that writes to a
// pipe. Reads still wait for such a program.
func Open(name string) (*os.File, error) { return os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) }
