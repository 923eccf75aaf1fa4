//go:build !unix || darwin

package smallfile

import "os"

// Open opens a file for reading. On macOS, Go cannot wait for the data of a pipe that was opened
// with O_NONBLOCK.
func Open(name string) (*os.File, error) { return os.Open(name) }
