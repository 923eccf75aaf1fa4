package backupfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
)

// maxLineBytes allows for the schemas in a header.
const maxLineBytes = 64 << 20

// The errors for a backup that is not whole.
var (
	ErrTruncated = errors.New("the backup is truncated: use another copy, or take it again")
	ErrDamaged   = errors.New("the backup is damaged, or was edited: use another copy, or take it again")
)

// Is reports whether a file begins as a backup does. It consumes nothing.
func Is(file *bufio.Reader) bool {
	start, _ := file.Peek(2*len(headerStart) + 2) // enough in UTF-16; the file may be shorter
	text, _ := io.ReadAll(textfile.NewReader(bytes.NewReader(start)))
	return bytes.HasPrefix(text, []byte(headerStart))
}

// Reader reads one backup: first its records, and then its cluster state.
type Reader struct {
	Header
	lines *bufio.Scanner
	// number is that of the last line, and sum the checksum so far.
	number int
	sum    uint32
	part   part
	// rest has what State has yet to return of its last line.
	rest []byte
}

// part is where a Reader is.
type part int

const (
	inRecords part = iota
	inState
	atEnd
)

// Open reads the header.
func Open(file io.Reader) (*Reader, error) {
	r := &Reader{lines: bufio.NewScanner(textfile.NewReader(file))}
	r.lines.Buffer(nil, maxLineBytes)
	line, err := r.nextLine()
	if err != nil && err != io.EOF {
		return nil, err
	}
	var h headerLine
	switch err := json.Unmarshal(line, &h); {
	case !bytes.HasPrefix(line, []byte(headerStart)):
		return nil, errors.New("this is not a backup: if the file is compressed, unpack it first")
	case h.Version > version:
		return nil, fmt.Errorf("the backup has the format %d, which this version cannot read: run the version that has written it", h.Version)
	case err != nil || h.Version != version:
		return nil, r.damage()
	}
	r.Header = h.Header
	return r, nil
}

// nextLine returns a line that is valid until the next call, or io.EOF at the intact end of the backup.
func (r *Reader) nextLine() ([]byte, error) {
	if r.part == atEnd {
		return nil, io.EOF
	}
	if !r.lines.Scan() {
		return nil, r.scanError(ErrTruncated)
	}
	r.number++
	line := r.lines.Bytes()
	var failure failureLine
	if bytes.HasPrefix(line, []byte(failureStart)) && json.Unmarshal(line, &failure) == nil {
		return nil, fmt.Errorf("the backup has failed: %s", failure.Cause)
	}
	if !bytes.HasPrefix(line, []byte(trailerStart)) {
		r.sum = crc32.Update(r.sum, castagnoli, line)
		return line, nil
	}
	if string(line) != fmt.Sprintf("%s%d}", trailerStart, r.sum) {
		return nil, r.damage()
	}
	for r.lines.Scan() {
		if len(bytes.TrimSpace(r.lines.Bytes())) > 0 {
			return nil, errors.New("more follows the last line of the backup: give one backup at a time")
		}
	}
	r.part = atEnd
	return nil, r.scanError(io.EOF)
}

// scanError returns why the scanner has stopped. atEnd is the result for the end of the file.
func (r *Reader) scanError(atEnd error) error {
	switch err := r.lines.Err(); {
	case err == nil:
		return atEnd
	case errors.Is(err, bufio.ErrTooLong):
		return ErrDamaged
	default:
		return err
	}
}

// damage returns the error for a wrong line, which may simply be the last that a truncation has left.
func (r *Reader) damage() error {
	if !bytes.HasSuffix(r.lines.Bytes(), []byte("}")) && !r.lines.Scan() {
		return r.scanError(ErrTruncated)
	}
	return ErrDamaged
}

// Next returns the next record, or io.EOF after the last. Only the end of the backup proves that the records are intact.
func (r *Reader) Next() (Record, error) {
	if r.part != inRecords {
		return Record{}, io.EOF
	}
	text, err := r.nextLine()
	if err != nil {
		return Record{}, err
	}
	if string(text) == stateLine {
		r.part = inState
		return Record{}, io.EOF
	}
	var line recordLine
	if json.Unmarshal(text, &line) != nil || line.Key == nil && line.BinaryKey == nil || r.find(line.Map) < 0 {
		return Record{}, r.damage()
	}
	record := Record{Map: line.Map, Key: line.BinaryKey, Message: line.Encoded, Amends: line.Amends, IsRemoved: line.Removed}
	if line.Key != nil {
		record.Key = []byte(*line.Key)
	}
	if !line.Expires.IsZero() {
		record.Expires = uint64(max(line.Expires.UnixMicro(), 1))
	}
	return record, nil
}

func (h *Header) find(name string) int {
	return slices.IndexFunc(h.Maps, func(m Map) bool { return m.Name == name })
}

// MapFor returns the map that is to be imported into the one with a name: that of the same name, or else the only one.
func (h *Header) MapFor(name string) (Map, error) {
	if i := h.find(name); i >= 0 || len(h.Maps) == 1 {
		return h.Maps[max(i, 0)], nil
	}
	var names []string
	for _, m := range h.Maps {
		names = append(names, m.Name)
	}
	return Map{}, fmt.Errorf("the backup has no map %.200q, but only %.200q: import it into a map of one of these names", name, names)
}

// State returns the cluster state. It skips the remaining records, and fails before its end unless the backup is intact.
func (r *Reader) State() io.Reader { return stateReader{r} }

type stateReader struct{ *Reader }

// Read implements io.Reader.
func (r stateReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		line, err := r.nextLine()
		switch {
		case err != nil:
			return 0, err
		case r.part == inState:
			r.rest = append(bytes.Clone(line), '\n')
		case string(line) == stateLine:
			r.part = inState
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Each passes on the remaining records, and then checks the rest of the backup.
func (r *Reader) Each(use func(Record) error) error {
	for {
		record, err := r.Next()
		if err == io.EOF {
			_, err = io.Copy(io.Discard, r.State())
			return err
		} else if err != nil {
			return err
		}
		if err := use(record); err != nil {
			return err
		}
	}
}
