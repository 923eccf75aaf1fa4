package devca

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// maxBytes is the largest size of the files of a CA.
const maxBytes = 64 << 10

// ErrExists means that Write would overwrite a file. No file was changed.
var ErrExists = errors.New("already exists")

// FileName converts a node ID to the name of the node's files, without extension. The
// result is one path element, is not hidden, and differs from the CA's name.
func FileName(nodeID string) string {
	name := url.PathEscape(nodeID)
	if strings.HasPrefix(name, ".") {
		name = "%2E" + name[1:]
	}
	if name == "ca" {
		name = "%63a"
	}
	return name
}

// CertFile returns the path of the certificate that Write creates in dir.
func (p Pair) CertFile(dir string) string { return filepath.Join(dir, p.Name+".pem") }

// KeyFile returns the path of the private key that Write creates in dir.
func (p Pair) KeyFile(dir string) string { return filepath.Join(dir, p.Name+".key") }

// CertPEM returns the certificate in PEM.
func (p Pair) CertPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate.Raw})
}

// KeyPEM returns the private key in PEM, as PKCS #8.
func (p Pair) KeyPEM() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(p.Key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// Write writes the CA's certificate and key to dir.
func (a *Authority) Write(dir string, overwrite bool) error { return a.Pair.Write(dir, overwrite) }

// Write writes the certificate and the key to dir. New files have mode 0600; existing
// ones keep their mode, and their owner if this user may set it. It creates
// a missing dir with mode 0700. If a file exists and overwrite is false, it returns
// ErrExists and changes nothing. It replaces each file atomically, the certificate
// last.
func (p Pair) Write(dir string, overwrite bool) error {
	key, err := p.KeyPEM()
	if err != nil {
		return err
	}
	if err := safefile.MakeFolder(dir, 0o700); err != nil {
		return err
	}
	if !overwrite {
		for _, file := range []string{p.KeyFile(dir), p.CertFile(dir)} {
			if _, err := os.Lstat(file); err == nil {
				return fmt.Errorf("%s: %w", file, ErrExists)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	if err := safefile.Replace(p.KeyFile(dir), key); err != nil {
		return err
	}
	return safefile.Replace(p.CertFile(dir), p.CertPEM())
}

// Read reads the CA of a cluster from dir.
func Read(cluster, dir string) (*Authority, error) {
	pair := Pair{Name: "ca"}
	certificate, err := smallfile.ReadText(pair.CertFile(dir), maxBytes)
	if err != nil {
		return nil, fmt.Errorf("CA in %s: %w", dir, err)
	}
	private, err := smallfile.ReadText(pair.KeyFile(dir), maxBytes)
	if err != nil {
		return nil, fmt.Errorf("CA in %s: %w", dir, err)
	}
	loaded, err := tls.X509KeyPair(certificate, private)
	if err != nil {
		return nil, fmt.Errorf("CA in %s: %w", dir, err)
	}
	pair.Certificate = loaded.Leaf
	key, isECDSA := loaded.PrivateKey.(*ecdsa.PrivateKey)
	switch {
	case !isECDSA:
		return nil, fmt.Errorf("%s is not an ECDSA key", pair.KeyFile(dir))
	case !pair.Certificate.IsCA:
		return nil, fmt.Errorf("%s is not a CA certificate", pair.CertFile(dir))
	case !slices.Contains(pair.Certificate.DNSNames, identity.ServerName(cluster)):
		return nil, fmt.Errorf("%s is for %q, not for cluster %q (%s)", pair.CertFile(dir),
			pair.Certificate.DNSNames, cluster, identity.ServerName(cluster))
	}
	pair.Key = key
	return &Authority{Cluster: cluster, Pair: pair}, nil
}
