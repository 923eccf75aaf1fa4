package logfile

import (
	"bufio"
	"errors"
	"io"
	"math"
)

var errCutShort = errors.New("it ends in the middle of a write")

// ReadCopy gives the pages of a log of any cluster to read. Unlike Open, it counts an incomplete last delta as damage,
// because the copy may have been cut short.
func ReadCopy(r io.Reader, kind Kind, read Reader) error {
	s := &scanner{in: bufio.NewReader(r), size: math.MaxInt64}
	err := s.readPreamble(string(kind))
	if err == nil {
		err = s.readPage(func([]byte, bool) error { return nil }) // the name of the cluster
	}
	for err == nil {
		if _, err = s.in.Peek(1); err == io.EOF && s.position == s.end {
			return nil
		} else if err == nil {
			err = s.readPage(read)
		}
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return s.damaged(errCutShort)
	}
	return err
}
