package mesh

import (
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// ReloadFiles checks the certificate files now, and closes the connections that they no longer permit.
func (m *Mesh) ReloadFiles() {
	if store := m.config.Certificates; store != nil {
		store.Reload()
	}
}

// handleReload handles new certificate files. That peers have refused the previous certificate says nothing about the new one.
func (m *Mesh) handleReload(authorities *x509.CertPool) {
	m.network.WithdrawProblem(certs.RevokedByPeer)
	m.CloseUntrusted(authorities)
}

// CloseUntrusted closes the connections to peers whose certificate comes from none
// of the given authorities.
func (m *Mesh) CloseUntrusted(authorities *x509.CertPool) {
	m.dismissIf(func(c *Connection) bool { return !certs.IsTrusted(c.chain, authorities) })
}

// closeRevoked closes the connections to peers whose certificate is revoked.
func (m *Mesh) closeRevoked() { m.dismissIf(m.isRevoked) }

func (m *Mesh) isRevoked(c *Connection) bool {
	store := m.config.Certificates
	return store != nil && store.CheckRevoked(c.verified) != nil
}

// dismissIf examines the open connections in the background, because signatures take time.
func (m *Mesh) dismissIf(isUnwanted func(*Connection) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	open := slices.Collect(maps.Keys(m.connections))
	m.spawn(func() {
		for _, c := range open {
			if isUnwanted(c) {
				m.dismiss(c)
			}
		}
	})
}

// dismiss closes a connection whose peer is no longer trusted.
func (m *Mesh) dismiss(c *Connection) {
	m.mu.Lock()
	m.detach(c)
	m.mu.Unlock()
	c.conn.Close(ReasonExpired)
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
