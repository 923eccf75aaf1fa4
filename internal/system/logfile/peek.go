package logfile

import (
	"bytes"
	"io"
	"os"
)

// FirstDelta returns the joined pages of the first delta of a log, or nil if it cannot read them. It neither locks, creates
// nor changes the file. simulated is nil on a real host.
func FirstDelta(name string, header Header, simulated *Disk) []byte {
	if simulated != nil {
		m := simulated.Files[name]
		if m == nil {
			return nil
		}
		return firstDelta(bytes.NewReader(m.Bytes), int64(len(m.Bytes)), header)
	}
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	return firstDelta(f, info.Size(), header)
}

func firstDelta(r io.ReaderAt, size int64, header Header) (delta []byte) {
	var pages []byte
	_, _ = scan(r, size, header, func(page []byte, isLast bool) error { // Open reports what is wrong
		pages = append(pages, page...)
		if !isLast {
			return nil
		}
		delta = pages
		return errEnd
	})
	return delta
}
