package diskstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// preloadRange asks the system to cache a part of a file. A plain read would cache it in large folios, and each later write of
// one page would mark its whole folio as dirty.
func preloadRange(file *os.File, offset, bytes int64) {
	_ = unix.Fadvise(int(file.Fd()), offset, bytes, unix.FADV_WILLNEED)
}
