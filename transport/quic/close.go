package quic

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// maxFlushTimeout bounds the time for which Close waits for peers. QueueExpiry
// applies if it is shorter.
const maxFlushTimeout = time.Second

// Close implements transport.Transport. It first sends the envelopes that Send
// accepted, because the last messages of a leaving node are among them. Then it
// closes every connection: closing the socket alone would leave the peers waiting
// for their idle timeout.
func (m *mesh) Close() error {
	m.mu.Lock()
	first := !m.isClosing.Swap(true)
	m.mu.Unlock()
	if !first {
		m.goroutines.Wait()
		return nil
	}
	m.inbox.Close()
	m.credentials.stop()
	m.flush()

	m.mu.Lock()
	m.isClosed.Store(true)
	open := slices.Collect(maps.Keys(m.connections))
	m.dialQueue = nil
	m.callDrainer.stop()
	for _, p := range m.peers {
		m.removePeer(p)
	}
	m.mu.Unlock()

	m.closeAll(open)
	err := errors.Join(m.listener.Close(), m.quicTransport.Close(), m.socket.Close())
	m.goroutines.Wait()
	m.mismatches.Close()
	return err
}

// flush returns when the peers have read all accepted envelopes, when the envelopes
// are discarded, or after flushTimeout.
//
// quic-go accepts a datagram before it sends it, and silently discards the unsent
// datagrams of a closed connection. Each recently used connection therefore carries a
// close request after the last datagram. The peer closes the connection when it has
// read everything before the request.
func (m *mesh) flush() {
	timeout := time.NewTimer(m.flushTimeout)
	defer timeout.Stop()
	for m.sendCloseRequests(time.Now()) {
		select {
		case <-m.flushProgress:
		case <-timeout.C:
			return
		}
	}
}

// sendCloseRequests sends a close request over every connection that has nothing
// else to send. It reports whether flush must keep waiting.
func (m *mesh) sendCloseRequests(now time.Time) (pending bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	busy := make(map[*connection]bool)
	for _, p := range m.peers {
		if p.queue.len() > 0 || p.isDraining {
			busy[p.connection()] = true
			pending = true
		}
	}
	// Older datagrams have arrived, or are lost.
	recently := now.Add(-m.config.QueueExpiry).UnixNano()
	for c := range m.connections {
		if c.hasSentCloseRequest || c.isStreaming {
			pending = true
			continue
		}
		if busy[c] || c.lastUsedAt.Load() < recently {
			continue
		}
		c.hasSentCloseRequest, pending = true, true
		m.spawn(func() {
			if c.sendStream(closeRequest, m.config.StreamTimeout) != nil {
				c.close(codeLeave, "leaving")
			}
		})
	}
	return pending
}

// signalFlush wakes flush, if it is running, after a change.
func (m *mesh) signalFlush() {
	if m.isClosing.Load() {
		select {
		case m.flushProgress <- struct{}{}:
		default:
		}
	}
}

// closeRequest is the content of a stream that asks the peer to close the
// connection after it has read everything. No encoded envelope has this content.
var closeRequest = []byte{0}

// handleCloseRequest records that the peer has nothing more to send.
func (m *mesh) handleCloseRequest(c *connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.hasReceivedCloseRequest = true
}

// finishStream records that a stream of c was read. It closes c if the peer has
// requested that and no other stream is being read.
func (m *mesh) finishStream(c *connection) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c.streamCount--
	if c.hasReceivedCloseRequest && c.streamCount == 0 {
		m.spawn(func() { c.close(codeLeave, "goodbye") })
	}
}

// closeAll closes connections, several at the same time.
func (m *mesh) closeAll(open []*connection) {
	const workers = 8
	next := make(chan *connection)
	var closing sync.WaitGroup
	for range min(workers, len(open)) {
		closing.Go(func() {
			for c := range next {
				c.close(codeLeave, "leaving")
			}
		})
	}
	for _, c := range open {
		next <- c
	}
	close(next)
	closing.Wait()
	for _, c := range open {
		m.mu.Lock()
		m.detach(c)
		m.mu.Unlock()
	}
}
