package tcp

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

const (
	// stallTimeout ends a socket whose peer takes no byte, or sends no further byte of a frame.
	stallTimeout = 15 * time.Second
	// deadlineSlack is by how much a write may time out early, which spares most writes the change of a timer.
	deadlineSlack = 100 * time.Millisecond
	// batchBytes is the most that one system call writes. TLS alone would make one for each record.
	batchBytes = 128 << 10
	// readAheadBytes is the same for reading a bulk socket.
	readAheadBytes = 64 << 10
	// openingBytes tell a protocol from others.
	openingBytes = 16
)

var (
	errIdle       = errors.New("nothing has arrived for too long")
	errNotReading = errors.New("the peer does not read")
)

// rawConn is a TCP connection below TLS. Progress is watched here, because a timeout would break TLS, and one record can take
// seconds on a slow link.
type rawConn struct {
	net.Conn
	// heard counts the reads.
	heard atomic.Uint64

	// Only the reading goroutine uses the following fields.
	source io.Reader
	// opening has the first bytes from the peer.
	opening []byte
	// patience is the longest wait for a byte, or 0 during the handshake. deadline is the one that is set.
	patience time.Duration
	deadline time.Time
	// onRead, if set, is called when bytes have arrived.
	onRead func()

	// writing has a value during a write. TLS also writes while it reads.
	writing chan struct{}
	// batch collects writes between hold and flush.
	batch *[]byte
	// mustNotWait lets the batch grow instead of being written.
	mustNotWait bool
	// tryWrite writes what the kernel takes at once, and returns its length. It is nil if the socket cannot do that.
	tryWrite func([]byte) int
	// writeDeadline is the one that is set.
	writeDeadline time.Time
}

// Read implements io.Reader.
func (c *rawConn) Read(p []byte) (int, error) {
	count, err := c.readPatiently(p)
	if count > 0 {
		c.heard.Add(1)
		c.opening = append(c.opening, p[:min(count, openingBytes-len(c.opening))]...)
		if c.onRead != nil {
			c.onRead()
		}
	}
	return count, err
}

// readPatiently leaves an earlier deadline alone until it expires, which spares most reads the change of a timer.
func (c *rawConn) readPatiently(p []byte) (int, error) {
	if c.patience == 0 {
		return c.source.Read(p)
	}
	for due := time.Now().Add(c.patience); ; c.deadline = (time.Time{}) {
		if c.deadline.IsZero() || due.Before(c.deadline) {
			c.deadline = due
			_ = c.SetReadDeadline(due) // if it fails, so does the read
		}
		if count, err := c.source.Read(p); count > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return count, err
		}
		if c.deadline.Equal(due) {
			return 0, errIdle
		}
	}
}

// hold collects the next writes until flush. They have about size bytes.
func (c *rawConn) hold(size int) {
	c.writing <- struct{}{}
	c.batch = mesh.NewPayload(min(size+size/8, batchBytes))
	<-c.writing
}

func (c *rawConn) flush() error {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	err := c.writeBatch()
	mesh.FreePayload(c.batch)
	c.batch = nil
	return err
}

// Write implements io.Writer.
func (c *rawConn) Write(p []byte) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	if c.mustNotWait {
		*c.batch = append(*c.batch, p...)
		return len(p), nil
	}
	if c.batch != nil && len(*c.batch)+len(p) > cap(*c.batch) {
		if err := c.writeBatch(); err != nil {
			return 0, err
		}
	}
	if c.batch == nil || len(p) > cap(*c.batch) {
		return c.writePatiently(p)
	}
	*c.batch = append(*c.batch, p...)
	return len(p), nil
}

func (c *rawConn) writeBatch() error {
	_, err := c.writePatiently(*c.batch)
	*c.batch = (*c.batch)[:0]
	return err
}

func (c *rawConn) writePatiently(p []byte) (written int, _ error) {
	if c.tryWrite != nil && len(p) <= recordBytes+recordOverhead { // unlike Write, it lets Go's monitor thread sleep (package sockio)
		written = c.tryWrite(p)
	}
	for written < len(p) {
		if time.Until(c.writeDeadline) < stallTimeout-deadlineSlack {
			c.writeDeadline = time.Now().Add(stallTimeout)
			_ = c.SetWriteDeadline(c.writeDeadline) // if it fails, so does the write
		}
		count, err := c.Conn.Write(p[written:])
		written += count
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		} else if count == 0 {
			return written, errNotReading
		}
	}
	return written, nil
}
