package tcp

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// frameKind is the first byte of a frame. Frames of unknown kinds are skipped.
type frameKind uint8

const (
	frameHello        frameKind = 1
	frameEnvelope     frameKind = 2 // the receiver sends some frame within receiptDelay
	frameAnswer       frameKind = 3 // an envelope without that duty
	frameReceipt      frameKind = 4
	frameEndMarker    frameKind = 5
	frameCloseRequest frameKind = 6
	framePing         frameKind = 7 // asks for a receipt
)

const (
	// headerBytes is the size of the kind, and of the length in three bytes.
	headerBytes = 4
	// smallFrameBytes is the largest payload that needs no memory besides the reader's own.
	smallFrameBytes = 1280
	// A peer must send firstPartBytes of a payload before the rest gets memory.
	firstPartBytes = 16 << 10
)

var (
	errFrameTooLarge = errors.New("a frame exceeds the limit")
	errFrameSkipped  = errors.New("no memory for a frame")
)

func appendHeader(dst []byte, kind frameKind, length int) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(kind)<<24|uint32(length))
}

// frameReader splits a stream into frames. Call header and payload in turn.
type frameReader struct{ source *bufio.Reader }

func newFrameReader(source io.Reader) frameReader {
	return frameReader{bufio.NewReaderSize(source, smallFrameBytes)}
}

// take returns the next bytes, at most smallFrameBytes. They are valid until the next read.
func (r frameReader) take(length int) ([]byte, error) {
	data, err := r.source.Peek(length)
	if err == nil {
		_, err = r.source.Discard(length)
	}
	return data, err
}

func (r frameReader) header(limit int) (kind frameKind, length int, err error) {
	header, err := r.take(headerBytes)
	if err != nil {
		return 0, 0, err
	}
	length = int(binary.BigEndian.Uint32(header) & (1<<24 - 1))
	if length > limit {
		return 0, 0, fmt.Errorf("%w: %d of %d bytes", errFrameTooLarge, length, limit)
	}
	return frameKind(header[0]), length, nil
}

// payload returns bytes that are valid until the next read, and until the release of the buffer. After errFrameSkipped,
// the next header follows.
func (r frameReader) payload(length int, buffer *mesh.Buffer) (data []byte, err error) {
	if length <= smallFrameBytes {
		return r.take(length)
	}
	for size := min(length, firstPartBytes); len(data) < length; size = length {
		have := len(data)
		data = buffer.Grow(data, size)
		if data == nil {
			_, err := r.source.Discard(length - have)
			return nil, cmp.Or(err, errFrameSkipped)
		}
		data = data[:size]
		if _, err := io.ReadFull(r.source, data[have:]); err != nil {
			return nil, err
		}
	}
	return data, nil
}
