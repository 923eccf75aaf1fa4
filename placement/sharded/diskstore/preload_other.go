//go:build !linux

package diskstore

import (
	"io"
	"os"
)

// preloadRange reads a part of a file, so that the system caches it.
func preloadRange(file *os.File, offset, bytes int64) {
	_, _ = io.Copy(io.Discard, io.NewSectionReader(file, offset, bytes))
}
