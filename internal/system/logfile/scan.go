package logfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

var (
	// ErrOtherKind is ErrDamaged for a file that does not even begin as a log.
	ErrOtherKind = fmt.Errorf("%w, or is another kind of file: choose another name, or move the file away", ErrDamaged)
	errNewer     = errors.New("a newer version of hearsay has written the file")
	// errEnd: the log has no further complete frame.
	errEnd = errors.New("the log ends")
)

// damage is ErrDamaged with its place.
type damage struct {
	// offset is the beginning of the damaged frame, and intact the end of the last delta before it.
	offset, intact int64
	cause          error
}

func (d *damage) Error() string {
	return fmt.Sprintf("%v at offset %d (%v)", ErrDamaged, d.offset, d.cause)
}

func (d *damage) Unwrap() []error { return []error{ErrDamaged, d.cause} }

// scanner reads a log once, with the memory of one page.
type scanner struct {
	position
	in   *bufio.Reader
	size int64
	// frame is the offset of the present frame, and end the position behind the last complete delta.
	frame  int64
	end    position
	buffer []byte
	// last is where the last complete delta begins. It is zero until one has followed the header.
	last position
	// allowsHoles is true if the last delta may lack sectors (holes.go).
	allowsHoles bool
	// source has the whole log. It may be nil without allowsHoles.
	source io.ReaderAt
}

func newScanner(r io.ReaderAt, size int64, kind Kind) *scanner {
	return &scanner{in: bufio.NewReader(io.NewSectionReader(r, 0, size)), size: size, source: r, allowsHoles: kind != Quorum}
}

// scan gives the pages of a log of size bytes to read. It returns the position at which the log continues.
func scan(r io.ReaderAt, size int64, header Header, read Reader) (position, error) {
	s := newScanner(r, size, header.Kind)
	if err := s.readAll(header, read); err != nil {
		return position{}, err
	}
	return s.end, nil
}

// readAll reads from the start of the log, or of a delta, to the end.
func (s *scanner) readAll(header Header, read Reader) (err error) {
	if s.offset == 0 {
		err = s.readHeader(header)
	}
	for err == nil {
		err = s.readPage(read)
	}
	if err != errEnd {
		return err
	}
	return nil
}

func (s *scanner) readHeader(header Header) error {
	if err := s.readPreamble(string(header.Kind)); err != nil {
		return err
	}
	name, _, err := s.readFrame()
	if err != nil {
		return err
	}
	if string(name) != header.Cluster {
		return fmt.Errorf("%w, %.255q, and this node to %q: correct the name of the cluster, or choose another file",
			ErrOtherCluster, name, header.Cluster)
	}
	s.end = s.position
	return nil
}

func (s *scanner) readPreamble(magic string) error {
	got, err := s.take(int(min(s.size, int64(preambleBytes))))
	if err != nil {
		return err
	}
	if len(got) == preambleBytes {
		// The checksum also tells a damaged magic from a foreign file.
		s.cover([]byte(magic))
		isChecked, hasMagic := s.isChecked(got[len(magic):]), bytes.HasPrefix(got, []byte(magic))
		switch found := binary.LittleEndian.Uint32(got[len(magic):]); {
		case isChecked && hasMagic && found == version:
			return nil
		case isChecked && hasMagic && found > version:
			return fmt.Errorf("%w, in format %d, and this version reads format %d. The file stays as it is: "+
				"run the newer version, or choose another file", errNewer, found, version)
		case isChecked:
			return s.damaged(errors.New("the header is wrong"))
		case hasMagic:
			return s.tornOrDamaged(got, "the checksum of the header is wrong")
		}
	}
	written := bytes.TrimRight(got, "\x00")
	if n := min(len(written), len(magic)); string(written[:n]) != magic[:n] {
		return ErrOtherKind
	}
	if isZero, err := s.isRestZero(); err != nil {
		return err
	} else if !isZero {
		return ErrOtherKind
	}
	return errEnd
}

func (s *scanner) readPage(read Reader) error {
	page, isLast, err := s.readFrame()
	if err != nil {
		return err
	}
	if err := read(page, isLast); err != nil {
		return s.damaged(err)
	}
	if isLast {
		s.last = s.end
		s.end = s.position
	}
	return nil
}

func (s *scanner) readFrame() (page []byte, isLast bool, err error) {
	s.frame = s.offset
	head, err := s.take(headBytes)
	if err != nil {
		return nil, false, err
	}
	if !s.isChecked(head) {
		return nil, false, s.holeOrDamaged(head, "the checksum of a length is wrong")
	}
	length := binary.LittleEndian.Uint32(head)
	if length > maxPageBytes {
		return nil, false, s.damaged(fmt.Errorf("a page has %d bytes", length))
	}
	body, err := s.take(int(length) + tailBytes)
	if err != nil {
		return nil, false, err
	}
	page, sum, mark := body[:length:length], binary.LittleEndian.Uint32(body[length:]), body[len(body)-1:]
	s.cover(page)
	if s.cover(mark) != sum || mark[0] != markMore && mark[0] != markLast {
		const cause = "the checksum of a page is wrong"
		if s.mayBeInLastDelta(length, mark[0]) && !isOneBitOff(s.sum^sum, len(body)) {
			return nil, false, s.holeOrDamaged(body, cause)
		}
		return nil, false, s.tornOrDamaged(body, cause)
	}
	return page, mark[0] == markLast, nil
}

// take returns the next bytes, which are valid until the next call. It allocates only for bytes that exist.
func (s *scanner) take(n int) ([]byte, error) {
	if int64(n) > s.size-s.offset {
		return nil, errEnd
	}
	s.buffer, s.offset = slices.Grow(s.buffer[:0], n)[:n], s.offset+int64(n)
	_, err := io.ReadFull(s.in, s.buffer)
	return s.buffer, err
}

// isChecked reports whether a number is followed by the right checksum.
func (s *scanner) isChecked(b []byte) bool {
	return s.cover(b[:4]) == binary.LittleEndian.Uint32(b[4:])
}

// tornOrDamaged judges the last result of take, which is wrong. A power failure explains that if zeros begin in it,
// and reach to the end of the log.
func (s *scanner) tornOrDamaged(wrong []byte, cause string) error {
	if wrong[len(wrong)-1] == 0 {
		if isZero, err := s.isRestZero(); err != nil {
			return err
		} else if isZero {
			return errEnd
		}
	}
	return s.damaged(errors.New(cause))
}

func (s *scanner) isRestZero() (bool, error) {
	for s.offset < s.size {
		rest, err := s.take(int(min(s.size-s.offset, maxPageBytes)))
		if err != nil || bytes.Count(rest, []byte{0}) < len(rest) {
			return false, err
		}
	}
	return true, nil
}

func (s *scanner) damaged(cause error) error {
	return &damage{offset: s.frame, intact: s.end.offset, cause: cause}
}
