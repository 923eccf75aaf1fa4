package quic

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"slices"
	"time"
)

// closeUntrusted closes the connections to peers whose certificate comes from none
// of the given authorities.
func (m *mesh) closeUntrusted(authorities *x509.CertPool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	open := slices.Collect(maps.Keys(m.connections))
	m.spawn(func() {
		for _, c := range open {
			if isTrusted(c.conn.ConnectionState().TLS, authorities) {
				continue
			}
			m.mu.Lock()
			m.detach(c)
			m.mu.Unlock()
			c.close(codeExpired, "certificate no longer trusted")
		}
	})
}

// closeExpired closes the connections to peers whose certificate has expired. The timer of each
// connection usually does so at the right moment, but timers stand still while the host is
// suspended.
func (m *mesh) closeExpired(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.connections {
		if now.After(c.certificate.ExpiresAt) {
			m.spawn(func() { c.close(codeExpired, "certificate expired") })
		}
	}
}

// isTrusted reports whether the peer's certificate would still pass a handshake.
func isTrusted(state tls.ConnectionState, authorities *x509.CertPool) bool {
	intermediates := x509.NewCertPool()
	for _, certificate := range state.PeerCertificates[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: authorities, Intermediates: intermediates, CurrentTime: time.Now(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err == nil
}
