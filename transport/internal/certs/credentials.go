package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// Config has the fields of a transport's configuration that concern certificates.
type Config struct {
	// Network is the name of the transport.
	Network                   string
	CertFile, KeyFile, CAFile string
	CRLFile                   string
	ReloadInterval            time.Duration
	PostQuantum               bool
}

// Validate returns a problem for each missing file name.
func (c Config) Validate() []error {
	var problems []error
	for _, file := range []struct{ field, name string }{{"CertFile", c.CertFile}, {"KeyFile", c.KeyFile}, {"CAFile", c.CAFile}} {
		if file.name == "" {
			problems = append(problems, setting.Errorf("{"+file.field+`} is missing: give a PEM file; "hearsay cert" creates files for development`))
		}
	}
	return problems
}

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
	// issuers are the certificates of CAFile and CertFile, and chains has the node's verified chain.
	issuers []*x509.Certificate
	chains  [][]*x509.Certificate
	// own describes the certificate, and trusted the authorities, that of the certificate first.
	own     transport.Key
	trusted []transport.Key
	// expiries are the ends in the chain of the certificate, the earliest first.
	expiries []expiry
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
	roots := parseAuthorities(caPEM)
	if len(roots) == 0 {
		return nil, &CertificateError{"CAFile", c.CAFile, errors.New("contains no certificate"), adviceAuthority}
	}
	leaf, err := parseLeaf(c.CertFile, certPEM)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, &CertificateError{"KeyFile", c.KeyFile, err, "give the private key of the certificate in " + c.CertFile}
	}
	pair.Leaf = leaf
	chain, err := checkLeaf(c, pair, roots, cluster, nodeID, now)
	if err != nil {
		return nil, err
	}
	loaded := &credentials{certificate: pair, authorities: poolOf(roots), own: Describe(c.Network, leaf, nodeID), expiries: expiriesOf(chain, c)}
	loaded.issuers = slices.Concat(roots, parseAuthorities(certPEM))
	loaded.chains = [][]*x509.Certificate{chain}
	if isMistakenForAuthority(leaf, roots) {
		return nil, &CertificateError{"CAFile", c.CAFile, errTrustsNoPeer, adviceAuthority}
	}
	loaded.own.ExpiresAt, loaded.own.Authority = loaded.expiries[0].at, loaded.expiries[0].authority
	for _, root := range slices.Concat(chain[len(chain)-1:], roots) {
		key := Describe(c.Network, root, "")
		key.Use, key.Authority = transport.KeyCertifies, nameOf(root)
		if !slices.Contains(loaded.trusted, key) {
			loaded.trusted = append(loaded.trusted, key)
		}
	}
	return loaded, nil
}

// parseAuthorities returns the certificates that x509.CertPool.AppendCertsFromPEM would take from a file.
func parseAuthorities(content []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if authority, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" && len(block.Headers) == 0 {
			all = append(all, authority)
		}
	}
	return all
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// CheckFiles returns the error that Open would return for the certificates and the key of a node, and
// logs its warnings if the node has a logger.
func (c Config) CheckFiles(node transport.LocalNode) error {
	now := time.Now()
	loaded, err := loadCredentials(c, node.Cluster, node.NodeID, now)
	if err == nil && c.CRLFile != "" {
		err = c.checkCRLFile(node, loaded, now)
	}
	if err != nil || node.Logger == nil {
		return err
	}
	if file, err := os.Stat(c.KeyFile); err == nil {
		secretfile.WarnIfOpen(node.Logger, c.KeyFile, file.Mode())
	}
	for _, e := range loaded.expiries {
		e.warn(node.Logger, now)
	}
	return nil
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
			advice = secretfile.AccessRemedy(file)
		}
		if path, ok := errors.AsType[*os.PathError](err); ok {
			cause = path.Err // without the file name, which CertificateError contains
		}
		return nil, &CertificateError{field, file, cause, advice}
	}
	return content, nil
}

// Describe describes the certificate of a node. The fingerprint begins like the one
// that openssl prints for SHA-256.
func Describe(network string, certificate *x509.Certificate, nodeID string) transport.Key {
	sum := sha256.Sum256(certificate.Raw)
	return transport.Key{
		Network: network, NodeID: nodeID, Fingerprint: hex.EncodeToString(sum[:4]),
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

// checkLeaf verifies the node's own certificate in the same way as a peer does, and returns its chain.
func checkLeaf(c Config, pair tls.Certificate, roots []*x509.Certificate, cluster, nodeID string, now time.Time) ([]*x509.Certificate, error) {
	refuse := func(err error, advice string) ([]*x509.Certificate, error) {
		return nil, &CertificateError{"CertFile", c.CertFile, err, advice}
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
		return refuse(fmt.Errorf("certificate is not valid before %v", leaf.NotBefore), adviceWait)
	}
	var intermediates []*x509.Certificate
	for _, der := range pair.Certificate[1:] {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			return refuse(err, "give the node's certificate first, then the intermediate certificates, in PEM")
		}
		intermediates = append(intermediates, parsed)
	}
	var chains [][]*x509.Certificate
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err == nil {
			chains, err = leaf.Verify(x509.VerifyOptions{
				DNSName: identity.ServerName(cluster), Roots: poolOf(roots), Intermediates: poolOf(intermediates),
				CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
			})
		}
	}
	if err == nil {
		return longestChain(chains), nil
	}
	if authority := invalidIssuer(leaf, slices.Concat(roots, intermediates), now); authority != nil {
		return nil, authorityError(c, authority, slices.Contains(roots, authority), now)
	}
	if now.After(leaf.NotAfter) {
		return refuse(fmt.Errorf("certificate expired on %v", leaf.NotAfter), issue+"; "+adviceRenew(cluster, nodeID))
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		return refuse(err, "add the certificate of the CA that issued it to "+c.CAFile)
	}
	return refuse(err, issue)
}

// adviceRenew is the remedy for an expired certificate from hearsay's own CA.
func adviceRenew(cluster, nodeID string) string {
	return fmt.Sprintf("with hearsay's own CA, run in the directory of ca.key: hearsay cert node -cluster %s -id %s -force; "+
		"then give the node both new files", notation.ShellWord(cluster), notation.ShellWord(nodeID))
}

// adviceWait is the remedy for a certificate that is not valid yet.
const adviceWait = "wait, or correct this host's clock"

// authorityError returns the error for an authority that is not valid at a time.
func authorityError(c Config, authority *x509.Certificate, isRoot bool, now time.Time) error {
	e := &CertificateError{"CertFile", c.CertFile, fmt.Errorf("certificate authority %q expired on %v", nameOf(authority), authority.NotAfter), replaceAuthority}
	if isRoot {
		e.Field, e.File = "CAFile", c.CAFile
	}
	if now.Before(authority.NotBefore) {
		e.Err, e.Advice = fmt.Errorf("certificate authority %q is not valid before %v", nameOf(authority), authority.NotBefore), adviceWait
	}
	return e
}
