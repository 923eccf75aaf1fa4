package logfile

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"slices"
)

// Kind says what the pages of a log mean. It is the magic at the start of the file. All have the same length.
type Kind string

// The kinds.
const (
	ClusterState Kind = "\x89hearsay kv\n"
	Quorum       Kind = "\x89hearsay qu\n"
	Store        Kind = "\x89hearsay st\n"
)

// Header identifies a log. One with another header does not open.
type Header struct {
	Kind    Kind
	Cluster string
	// Aside, unless empty, makes Open begin a new log. It adds this suffix to the name of the present file.
	Aside string
}

// A log is a preamble, a frame with the name of the cluster, and a frame for each page.
//
//	preamble  magic, version, checksum
//	frame     length, checksum, page, checksum, mark
//
// Numbers have four bytes, the lowest first. A checksum is the CRC-32C of all earlier bytes of the log that are no
// checksums. The second one of a frame also covers the mark behind it. So a frame is only valid at its own place.
// The length has its own checksum, because a damaged one that points beyond the end would look like a crash.
const (
	// All versions begin with this preamble.
	version       = 1
	preambleBytes = len(ClusterState) + 8

	headBytes    = 8
	tailBytes    = 5
	maxPageBytes = 256 << 10

	// The marks say whether the delta ends with this page. Each has several bits set, so that no flipped bit makes a
	// complete frame look as if zeros had taken the place of its end.
	markMore = '+'
	markLast = '.'
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// position is a place in a log, with the checksum up to there.
type position struct {
	offset int64
	sum    uint32
}

// cover adds bytes to the checksum, and returns it.
func (p *position) cover(b []byte) uint32 {
	p.sum = crc32.Update(p.sum, castagnoli, b)
	return p.sum
}

// encoder writes the parts of a log. After its first error it writes nothing.
type encoder struct {
	position
	out *bufio.Writer
	err error
}

// encode runs write with an encoder that continues at a position, and returns the position behind its output.
func encode(w io.Writer, from position, write func(*encoder)) (position, error) {
	e := &encoder{position: from, out: bufio.NewWriter(w)}
	write(e)
	if e.err != nil {
		return position{}, e.err
	}
	return e.position, e.out.Flush()
}

func (e *encoder) header(header Header) {
	e.putChecked(binary.LittleEndian.AppendUint32([]byte(header.Kind), version))
	e.delta(slices.Values([][]byte{[]byte(header.Cluster)}))
}

func (e *encoder) delta(pages iter.Seq[[]byte]) {
	isInFrame := false
	for page := range pages {
		if isInFrame {
			e.endFrame(markMore)
		}
		if len(page) > maxPageBytes {
			e.err = fmt.Errorf("a page has %d bytes, and the limit is %d", len(page), maxPageBytes)
		}
		e.putChecked(binary.LittleEndian.AppendUint32(nil, uint32(len(page))))
		e.cover(page)
		e.put(page)
		if e.err != nil {
			return
		}
		isInFrame = true
	}
	if isInFrame {
		e.endFrame(markLast)
	}
}

func (e *encoder) endFrame(mark byte) {
	e.put(append(binary.LittleEndian.AppendUint32(nil, e.cover([]byte{mark})), mark))
}

// putChecked writes bytes, and the checksum behind them.
func (e *encoder) putChecked(b []byte) { e.put(binary.LittleEndian.AppendUint32(b, e.cover(b))) }

func (e *encoder) put(b []byte) {
	if e.err == nil {
		_, e.err = e.out.Write(b)
		e.offset += int64(len(b))
	}
}
