package quic

import (
	"crypto/x509"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

func meshOf(t transport.Transport) *mesh.Mesh { return t.(*network).Mesh }

func Connections(t transport.Transport) int         { return meshOf(t).Connections() }
func OutgoingConnections(t transport.Transport) int { return mesh.Count(meshOf(t)).Outgoing }
func Peers(t transport.Transport) int               { return mesh.Count(meshOf(t)).Peers }

func SetDialTime(t transport.Transport, took time.Duration)     { mesh.SetDialTime(meshOf(t), took) }
func SetFlushTimeout(t transport.Transport, d time.Duration)    { mesh.SetFlushTimeout(meshOf(t), d) }
func StopTimers(t transport.Transport)                          { mesh.StopTimers(meshOf(t)) }
func ResetSilence(t transport.Transport)                        { mesh.ResetSilence(meshOf(t)) }
func CloseUntrusted(t transport.Transport, pool *x509.CertPool) { meshOf(t).CloseUntrusted(pool) }
func Reload(t transport.Transport)                              { t.(*network).certificates.Reload() }

// Crash closes a transport without informing its peers, as a crash of the process
// does.
func Crash(t transport.Transport) error {
	n := t.(*network)
	_ = n.socket.Close() // Close returns this error again
	_ = n.Close()
	return nil
}

// FreeStreamMemory returns the number of bytes that streams may still use.
func FreeStreamMemory(t transport.Transport) int64 { return t.(*network).budget.all.buffers.Free() }

// PendingHandshakes returns the number of incoming handshakes in progress.
func PendingHandshakes(t transport.Transport) int {
	n := t.(*network)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.incoming.Len()
}

// LimitHandshakes sets the number of incoming handshakes of unknown clients in progress. All clients must
// prove their addresses.
func LimitHandshakes(t transport.Transport, strangers int) {
	n := t.(*network)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.incoming = handshakes.NewTable(1e-6, strangers, time.Now())
}

// IdleTimeouts returns the idle timeouts of the next connections that a node dials and accepts.
func IdleTimeouts(t transport.Transport) (dialled, accepted time.Duration) {
	n := t.(*network)
	accepting, _ := n.listenerConfig().GetConfigForClient(nil) // never fails
	return n.connectionConfig().MaxIdleTimeout, accepting.MaxIdleTimeout
}
