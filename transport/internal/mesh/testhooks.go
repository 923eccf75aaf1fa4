package mesh

import "time"

// The tests of the transports use the functions in this file, to see and to cause what no network shows in time.

// Census counts the parts of a Mesh.
type Census struct {
	// Peers is the number of addresses with state, and Outgoing that of the connections that this node dialled.
	Peers, Outgoing int
}

// Count returns the present Census.
func Count(m *Mesh) Census {
	m.mu.Lock()
	defer m.mu.Unlock()
	census := Census{Peers: len(m.peers)}
	for c := range m.connections {
		if c.isOutgoing {
			census.Outgoing++
		}
	}
	return census
}

// SetDialTime sets the measured duration of a dial, and a dial window of 1.
func SetDialTime(m *Mesh, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dialWindow.dialTime, m.dialWindow.size = took, 1
}

// SetFlushTimeout sets the longest time for which Close waits for peers.
func SetFlushTimeout(m *Mesh, limit time.Duration) { m.flushTimeout = limit }

// StopTimers stops the timers of all connections, as a suspension of the host does.
func StopTimers(m *Mesh) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		c.closeTimer.Stop()
	}
}

// ResetSilence makes all connections count as if their peers had just answered.
func ResetSilence(m *Mesh) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		c.silence = silence{}
	}
}

// SetQueueExpiry lets envelopes wait for a slow machine.
func SetQueueExpiry(m *Mesh, expiry time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.config.QueueExpiry = expiry
}
