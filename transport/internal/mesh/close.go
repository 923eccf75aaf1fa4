package mesh

import (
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
func (m *Mesh) Close() error {
	m.mu.Lock()
	first := !m.isClosing.Swap(true)
	m.mu.Unlock()
	if !first {
		m.goroutines.Wait()
		return nil
	}
	m.inbox.Close()
	if store := m.config.Certificates; store != nil {
		store.Stop()
	}
	m.flush()

	m.mu.Lock()
	m.isClosed.Store(true)
	open := slices.Collect(maps.Keys(m.connections))
	m.dialQueue = nil
	for _, p := range m.peers {
		m.removePeer(p)
	}
	m.mu.Unlock()

	m.closeAll(open)
	err := m.network.Shutdown()
	m.goroutines.Wait()
	return err
}

// flush returns when the peers have read all accepted envelopes, when the envelopes
// are discarded, or after flushTimeout.
//
// A Conn accepts a datagram before it sends it, and may discard the unsent
// datagrams of a closed connection. Each recently used connection therefore carries a
// close request after the last datagram. The peer closes the connection when it has
// read everything before the request.
func (m *Mesh) flush() {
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
func (m *Mesh) sendCloseRequests(now time.Time) (pending bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	busy := make(map[*Connection]bool)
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
			if c.conn.SendCloseRequest() != nil {
				c.conn.Close(ReasonLeave)
			}
		})
	}
	return pending
}

// signalFlush wakes flush, if it is running, after a change.
func (m *Mesh) signalFlush() {
	if m.isClosing.Load() {
		select {
		case m.flushProgress <- struct{}{}:
		default:
		}
	}
}

// closeAll closes connections, several at the same time.
func (m *Mesh) closeAll(open []*Connection) {
	const workers = 8
	next := make(chan *Connection)
	var closing sync.WaitGroup
	for range min(workers, len(open)) {
		closing.Go(func() {
			for c := range next {
				c.conn.Close(ReasonLeave)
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
