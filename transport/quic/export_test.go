package quic

import (
	"crypto/x509"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Connections returns the number of connections.
func Connections(t transport.Transport) int {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.connections)
}

// OutgoingConnections returns the number of connections that this node dialled.
func OutgoingConnections(t transport.Transport) (count int) {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		if c.isOutgoing {
			count++
		}
	}
	return count
}

// Peers returns the number of target addresses with state.
func Peers(t transport.Transport) int {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.peers)
}

// Crash closes a transport without informing its peers, as a crash of the process
// does.
func Crash(t transport.Transport) error {
	m := t.(*mesh)
	_ = m.socket.Close() // Close returns this error again
	_ = m.Close()
	return nil
}

// CloseUntrusted applies new authorities, as a reload of CAFile does.
func CloseUntrusted(t transport.Transport, authorities *x509.CertPool) {
	t.(*mesh).closeUntrusted(authorities)
}

// FreeStreamMemory returns the number of bytes that streams may still use.
func FreeStreamMemory(t transport.Transport) int64 { return t.(*mesh).streamMemory.free.Load() }

// SetDialTime sets the measured duration of a dial, and a dial window of 1.
func SetDialTime(t transport.Transport, took time.Duration) {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dialWindow.dialTime, m.dialWindow.size = took, 1
}

// PendingHandshakes returns the number of incoming handshakes in progress.
func PendingHandshakes(t transport.Transport) int {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.incoming.unproven + m.incoming.strangers.count + m.incoming.members.count
}

// LimitHandshakes sets the number of incoming handshakes of unknown clients in progress. All clients must
// prove their addresses.
func LimitHandshakes(t transport.Transport, strangers int) {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.incoming.strangers.limit, m.incoming.perSecond = strangers, 1e-6
}

// Reload checks the certificate files now.
func Reload(t transport.Transport) {
	s := t.(*mesh).credentials
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reload(time.Now())
}

// SetFlushTimeout sets the longest time for which Close waits for peers.
func SetFlushTimeout(t transport.Transport, limit time.Duration) { t.(*mesh).flushTimeout = limit }

// StopTimers stops the timers of all connections, as a suspension of the host does.
func StopTimers(t transport.Transport) {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		c.closeTimer.Stop()
	}
}

// ResetSilence makes all connections count as if their peers had just answered.
func ResetSilence(t transport.Transport) {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		c.silence = silence{}
	}
}

// HasIdleDrainer reports whether a goroutine waits for envelopes of calls.
func HasIdleDrainer(t transport.Transport) bool {
	m := t.(*mesh)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.callDrainer.next != nil && !m.callDrainer.isBusy
}
