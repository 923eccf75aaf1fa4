package quic

import (
	"crypto"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// CertificateError reports a problem with one of the files of a Config.
//
//	type CertificateError struct {
//		Field, File string // the name of the Config field, and its value
//		Err         error  // the cause, such as fs.ErrNotExist
//		Advice      string // the remedy
//	}
//
//	func (e *CertificateError) Error() string // the field, the file, the cause and the advice
//	func (e *CertificateError) Unwrap() error // the cause
type CertificateError = certs.CertificateError

// CheckFiles returns the error that Open would return for the certificates and the key of a node, and
// logs its warnings if the node has a logger. hearsay.Config.CheckFiles calls it.
func (c Config) CheckFiles(node transport.LocalNode) error {
	return setting.OfTransport(NetworkName, c.certificates().CheckFiles(node))
}

func (c Config) certificates() certs.Config {
	return certs.Config{Network: NetworkName, CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: c.CAFile, CRLFile: c.CRLFile, ReloadInterval: c.ReloadInterval, PostQuantum: c.PostQuantum}
}

// deriveResetKey derives the key for stateless resets, with which a restarted node
// rejects packets of its former connections. The key must survive a restart:
// otherwise the peers would use those connections until the idle timeout. It is
// derived from the private key and the node ID, because several nodes may share a
// private key.
func deriveResetKey(privateKey crypto.PrivateKey, nodeID string) (key [32]byte, err error) {
	private, err := x509.MarshalPKCS8PrivateKey(privateKey)
	if err != nil {
		return key, err
	}
	derived, err := hkdf.Key(sha256.New, private, nil, "hearsay quic stateless reset v1 "+nodeID, len(key))
	copy(key[:], derived)
	return key, err
}
