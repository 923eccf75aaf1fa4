package quic

import (
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/smallfile"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// CertificateError reports a problem with one of the files of a Config.
type CertificateError struct {
	// Field is the name of the Config field, and File its value.
	Field, File string
	// Err is the cause, such as fs.ErrNotExist.
	Err error
	// Advice describes the remedy.
	Advice string
}

// Error returns the field, the file, the cause and the advice.
func (e *CertificateError) Error() string {
	return fmt.Sprintf("%s %s: %v: %s", e.Field, e.File, e.Err, e.Advice)
}

// Unwrap returns the cause.
func (e *CertificateError) Unwrap() error { return e.Err }

// credentials are the verified contents of the three files of a Config.
type credentials struct {
	certificate tls.Certificate
	authorities *x509.CertPool
	// fingerprints identify the authorities.
	fingerprints []string
}

// loadCredentials reads and verifies the files. It rejects every certificate that a
// peer would reject, so that the operator sees the reason.
func loadCredentials(c Config, cluster, nodeID string, now time.Time) (*credentials, error) {
	certPEM, err := readPEM("CertFile", c.CertFile)
	if err != nil {
		return nil, err
	}
	keyPEM, err := readPEM("KeyFile", c.KeyFile)
	if err != nil {
		return nil, err
	}
	caPEM, err := readPEM("CAFile", c.CAFile)
	if err != nil {
		return nil, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(caPEM) {
		return nil, &CertificateError{"CAFile", c.CAFile, errors.New("contains no certificate"),
			"give the PEM certificate of the authority that issued the nodes' certificates"}
	}
	leaf, err := parseLeaf(c.CertFile, certPEM)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, &CertificateError{"KeyFile", c.KeyFile, err, "give the private key of the certificate in CertFile " + c.CertFile}
	}
	pair.Leaf = leaf
	if err := checkLeaf(c, pair, authorities, cluster, nodeID, now); err != nil {
		return nil, err
	}
	loaded := &credentials{certificate: pair, authorities: authorities}
	for block, rest := pem.Decode(caPEM); block != nil; block, rest = pem.Decode(rest) {
		if authority, err := x509.ParseCertificate(block.Bytes); err == nil {
			loaded.fingerprints = append(loaded.fingerprints, describe(authority, "").Fingerprint)
		}
	}
	return loaded, nil
}

// CheckFiles returns the error that Open would return for the certificates and the key of a node.
// hearsay.Config.CheckFiles calls it.
func (c Config) CheckFiles(node transport.LocalNode) error {
	_, err := loadCredentials(c, node.Cluster, node.NodeID, time.Now())
	return err
}

// maxPEMBytes is the largest size of a file. The certificates of all authorities that Linux
// distributions trust are a quarter of it.
const maxPEMBytes = 1 << 20

func readPEM(field, file string) ([]byte, error) {
	content, err := smallfile.ReadText(file, maxPEMBytes)
	if err != nil {
		cause, advice := err, "give a file with certificates or keys in PEM"
		switch {
		case errors.Is(err, os.ErrNotExist):
			advice = `give an existing file; "hearsay cert" creates files for development`
		case errors.Is(err, os.ErrPermission):
			advice = "make it readable for the node's user"
		}
		if path, ok := errors.AsType[*os.PathError](err); ok {
			cause = path.Err // without the file name, which CertificateError contains
		}
		return nil, &CertificateError{field, file, cause, advice}
	}
	return content, nil
}

// describe describes the certificate of a node. The fingerprint begins like the one
// that openssl prints for SHA-256.
func describe(certificate *x509.Certificate, nodeID string) transport.Key {
	sum := sha256.Sum256(certificate.Raw)
	return transport.Key{
		Network: Network, NodeID: nodeID, Fingerprint: hex.EncodeToString(sum[:4]),
		Use: transport.KeyIdentifies, ExpiresAt: certificate.NotAfter,
	}
}

// parseLeaf returns the first certificate of a PEM file.
func parseLeaf(file string, content []byte) (*x509.Certificate, error) {
	const advice = "give the node's certificate in PEM, beginning with -----BEGIN CERTIFICATE-----"
	for {
		var block *pem.Block
		block, content = pem.Decode(content)
		if block == nil {
			return nil, &CertificateError{"CertFile", file, errors.New("contains no certificate"), advice}
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, &CertificateError{"CertFile", file, err, advice}
		}
		return leaf, nil
	}
}

// checkLeaf verifies the node's own certificate in the same way as a peer does.
func checkLeaf(c Config, pair tls.Certificate, authorities *x509.CertPool, cluster, nodeID string, now time.Time) error {
	refuse := func(err error, advice string) error {
		return &CertificateError{"CertFile", c.CertFile, err, advice}
	}
	issue := fmt.Sprintf("issue a certificate for node %q of cluster %q, with the URI %v, the DNS name %s, and key usage for client and server",
		nodeID, cluster, identity.URI(cluster, nodeID), identity.ServerName(cluster))
	leaf := pair.Leaf
	named, err := identity.NodeID(leaf, cluster)
	switch {
	case err != nil:
		return refuse(err, issue)
	case named != nodeID:
		return refuse(fmt.Errorf("certificate is for node %q", named), issue)
	case now.Before(leaf.NotBefore):
		return refuse(fmt.Errorf("certificate is not valid before %v", leaf.NotBefore), "wait, or correct this host's clock")
	case now.After(leaf.NotAfter):
		return refuse(fmt.Errorf("certificate expired on %v", leaf.NotAfter), issue)
	}
	intermediates := x509.NewCertPool()
	for _, der := range pair.Certificate[1:] {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			return refuse(err, "give the node's certificate first, then the intermediate certificates, in PEM")
		}
		intermediates.AddCert(parsed)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := leaf.Verify(x509.VerifyOptions{
			DNSName: identity.ServerName(cluster), Roots: authorities, Intermediates: intermediates,
			CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			return refuse(err, "add the certificate of the authority that issued it to CAFile")
		}
		if err != nil {
			return refuse(err, issue)
		}
	}
	return nil
}

// resetKey derives the key for stateless resets, with which a restarted node
// rejects packets of its former connections. The key must survive a restart:
// otherwise the peers would use those connections until the idle timeout. It is
// derived from the private key and the node ID, because several nodes may share a
// private key.
func (c *credentials) resetKey(nodeID string) (key [32]byte, err error) {
	private, err := x509.MarshalPKCS8PrivateKey(c.certificate.PrivateKey)
	if err != nil {
		return key, err
	}
	derived, err := hkdf.Key(sha256.New, private, nil, "hearsay quic stateless reset v1 "+nodeID, len(key))
	copy(key[:], derived)
	return key, err
}
