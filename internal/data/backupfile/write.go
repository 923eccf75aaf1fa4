package backupfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"time"
	"unicode/utf8"
)

const (
	version = 1
	// The first and the last line begin with these texts.
	headerStart  = `{"format":"hearsay-backup",`
	trailerStart = `{"crc32c":`
	failureStart = `{"failure":`
	stateLine    = `{"state":"follows"}`
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header says what a backup has.
type Header struct {
	// ID tells backups apart.
	ID string `json:"id"`
	// Time is when the backup began.
	Time     time.Time `json:"time"`
	Maps     []Map     `json:"maps"`
	HasState bool      `json:"has_state"`
	// Omits says, for people, what a backup leaves out.
	Omits string `json:"omits,omitempty"`
}

// Map describes the values of a map.
type Map struct {
	Name string `json:"map"`
	// Type is the full name of their message, and Schema an encoded FileDescriptorSet, which is empty for a well-known type.
	Type   string `json:"type"`
	Schema []byte `json:"schema,omitempty"`
}

type headerLine struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Header
}

// Record is the state of a key.
type Record struct {
	// Map is the name of its map.
	Map          string
	Key, Message []byte
	// Expires is in microseconds since 1970, or 0 for never.
	Expires uint64
	// Amends is true if an earlier record of the key, which has a value, no longer counts.
	Amends bool
	// IsRemoved is true if the key does not exist.
	IsRemoved bool
}

type recordLine struct {
	Map       string    `json:"map"`
	Key       *string   `json:"key,omitempty"`
	BinaryKey []byte    `json:"key_base64,omitempty"`
	Encoded   []byte    `json:"encoded,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`
	Amends    bool      `json:"amends,omitempty"`
	Removed   bool      `json:"removed,omitempty"`
}

// Writer writes one backup. After an error, all its methods fail.
type Writer struct {
	out *bufio.Writer
	// lines is out, with the checksum.
	lines checksummer
}

// checksummer sums up what it writes, except line ends.
type checksummer struct {
	w   io.Writer
	sum uint32
}

// Write implements io.Writer.
func (c *checksummer) Write(text []byte) (int, error) {
	for part := range bytes.SplitSeq(text, []byte("\n")) {
		c.sum = crc32.Update(c.sum, castagnoli, part)
	}
	return c.w.Write(text)
}

// Begin writes the header.
func Begin(w io.Writer, h Header) (*Writer, error) {
	out := bufio.NewWriterSize(w, 64<<10)
	file := &Writer{out: out, lines: checksummer{w: out}}
	if err := file.writeLine(headerLine{"hearsay-backup", version, h}); err != nil {
		return nil, err
	}
	return file, out.Flush()
}

func (w *Writer) writeLine(line any) error { return json.NewEncoder(&w.lines).Encode(line) }

// Add writes a record.
func (w *Writer) Add(r Record) error {
	line := recordLine{Map: r.Map, BinaryKey: r.Key, Encoded: r.Message, Amends: r.Amends, Removed: r.IsRemoved}
	if utf8.Valid(r.Key) {
		line.Key, line.BinaryKey = new(string(r.Key)), nil
	}
	if r.Expires != 0 {
		line.Expires = time.UnixMicro(int64(r.Expires)).UTC()
	}
	return w.writeLine(line)
}

// End writes the cluster state, unless that function is nil, and the last line. A reader refuses a backup without it.
func (w *Writer) End(writeState func(io.Writer) error) error {
	if writeState != nil {
		fmt.Fprintln(&w.lines, stateLine) // out keeps its first error
		if err := writeState(&w.lines); err != nil {
			return err
		}
	}
	fmt.Fprintf(w.out, "%s%d}\n", trailerStart, w.lines.sum)
	return w.out.Flush()
}

type failureLine struct {
	Cause string `json:"failure"`
}

// Fail ends a backup that cannot be completed, with the cause for its readers.
func (w *Writer) Fail(cause error) {
	_ = w.writeLine(failureLine{cause.Error()}) // the cause may be that nothing can be written
	_ = w.out.Flush()
}
