package mesh

import (
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// CloseUntrusted closes the connections to peers whose certificate comes from none
// of the given authorities.
func (m *Mesh) CloseUntrusted(authorities *x509.CertPool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	open := slices.Collect(maps.Keys(m.connections))
	m.spawn(func() {
		for _, c := range open {
			if certs.IsTrusted(c.chain, authorities) {
				continue
			}
			m.mu.Lock()
			m.detach(c)
			m.mu.Unlock()
			c.conn.Close(ReasonExpired)
		}
	})
}

// closeExpired closes the connections to peers whose certificate has expired. The timer of each
// connection usually does so at the right moment, but timers stand still while the host is
// suspended.
func (m *Mesh) closeExpired(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		if now.After(c.certificate.ExpiresAt) {
			m.spawn(func() { c.conn.Close(ReasonExpired) })
		}
	}
}
