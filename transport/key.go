package transport

import "time"

// Key describes a key or certificate without its secret.
type Key struct {
	// Network is the network that uses the key, such as "udp".
	Network string `json:"network"`
	// NodeID is the owner of a certificate. It is empty for a key that all members
	// share, and for a CA.
	NodeID string `json:"node_id,omitempty"`
	// Fingerprint identifies the key: 8 hexadecimal digits of a hash.
	Fingerprint string `json:"fingerprint"`
	// Use is the purpose of the key.
	Use KeyUse `json:"use"`
	// ExpiresAt is when a certificate expires, or zero for a key that never does. For the node's
	// own certificate it is the earliest expiry in the chain.
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// Authority is the name of the CA that expires at ExpiresAt. It is empty if ExpiresAt refers
	// to the node's certificate itself.
	Authority string `json:"authority,omitempty"`
}

// KeyUse is the purpose of a Key.
type KeyUse string

const (
	// KeyEncrypts marks the key that encrypts sent datagrams. It also decrypts
	// received ones.
	KeyEncrypts KeyUse = "encrypts"
	// KeyDecrypts marks a key that only decrypts received datagrams.
	KeyDecrypts KeyUse = "decrypts"
	// KeyIdentifies marks the certificate of a node.
	KeyIdentifies KeyUse = "identifies"
	// KeyCertifies marks a certificate authority whose certificates the node accepts.
	KeyCertifies KeyUse = "certifies"
)
