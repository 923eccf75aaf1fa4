package mesh

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// A peer whose certificate has expired looks like one that has failed, and cannot start again. So the mesh remembers when the
// certificate of each peer's last handshake expires, for Info.ExpiredPeers.

// noteExpiry records the expiry of a peer's certificate. The caller must hold the lock.
func (m *Mesh) noteExpiry(id string, at time.Time) {
	_, isKnown := m.expiries[id]
	if !isKnown && len(m.expiries) >= m.config.MaxConnections {
		for other := range m.expiries { // any one makes room
			delete(m.expiries, other)
			break
		}
	}
	m.expiries[id] = at
}

// noteRefusedExpiry records the expiry of a certificate with which a dialled peer has answered. That tells a node which has
// started after the expiry. The caller must hold the lock.
func (m *Mesh) noteRefusedExpiry(refusal error) {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](refusal)
	if !ok || invalid.Reason != x509.Expired {
		return
	}
	id, err := identity.NodeID(invalid.Cert, m.local.Cluster)
	if err == nil {
		m.noteExpiry(id, invalid.Cert.NotAfter)
	}
}

// expiredPeers returns Info.ExpiredPeers. The caller must hold the lock.
func (m *Mesh) expiredPeers(now time.Time) (expired []transport.Key) {
	for id, at := range m.expiries {
		if now.After(at) && id != m.local.NodeID {
			expired = append(expired, transport.Key{Network: m.config.Network, NodeID: id, Use: transport.KeyIdentifies, ExpiresAt: at})
		}
	}
	slices.SortFunc(expired, func(a, b transport.Key) int { return strings.Compare(a.NodeID, b.NodeID) })
	return expired
}
