package devca

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// Default validity of certificates.
const (
	DefaultCAValidity   = 10 * 365 * 24 * time.Hour
	DefaultNodeValidity = 365 * 24 * time.Hour
)

// clockSkew is the time by which the validity of a certificate starts before now,
// for peers with a late clock.
const clockSkew = 5 * time.Minute

// Options are the validity of a certificate. The zero value is valid.
type Options struct {
	// NotBefore is the start of the validity. The zero value means five minutes
	// before now, for peers with a late clock.
	NotBefore time.Time
	// Validity is the time from now until the certificate expires, or from
	// NotBefore if that is set. The zero value means DefaultCAValidity or
	// DefaultNodeValidity. A node's certificate expires no later than its
	// CA's.
	Validity time.Duration
}

func (o Options) period(validity time.Duration) (notBefore, notAfter time.Time) {
	validity = cmp.Or(o.Validity, validity)
	if o.NotBefore.IsZero() {
		now := time.Now()
		return now.Add(-clockSkew), now.Add(validity)
	}
	return o.NotBefore, o.NotBefore.Add(validity)
}

// Authority issues certificates for the nodes of one cluster.
type Authority struct {
	Cluster string
	Pair    Pair
}

// Pair is a certificate and its private key.
type Pair struct {
	// Name is the base name of the files that Write creates.
	Name        string
	Certificate *x509.Certificate
	Key         *ecdsa.PrivateKey
}

// New creates the CA of a cluster.
func New(cluster string, options Options) (*Authority, error) {
	if n := len(cluster); n < 1 || n > transport.MaxNameBytes {
		return nil, fmt.Errorf("cluster name has %d bytes: give 1 to %d", n, transport.MaxNameBytes)
	}
	notBefore, notAfter := options.period(DefaultCAValidity)
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "hearsay development CA " + identity.Label(cluster)},
		NotBefore:             notBefore,
		NotAfter:              notAfter,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		// The CA's own certificate contains the cluster, so that Read can
		// reject the CA of another cluster.
		DNSNames: []string{identity.ServerName(cluster)},
	}
	pair, err := sign("ca", template, nil)
	if err != nil {
		return nil, err
	}
	return &Authority{Cluster: cluster, Pair: pair}, nil
}

// Issue creates the certificate of a node.
func (a *Authority) Issue(nodeID string, options Options) (Pair, error) {
	if n := len(nodeID); n < 1 || n > transport.MaxNameBytes {
		return Pair{}, fmt.Errorf("node ID has %d bytes: give 1 to %d", n, transport.MaxNameBytes)
	}
	notBefore, notAfter := options.period(DefaultNodeValidity)
	if last := a.Pair.Certificate.NotAfter; notAfter.After(last) {
		notAfter = last
	}
	if !notAfter.After(notBefore) {
		return Pair{}, fmt.Errorf("certificate of %q would expire at %v, before it becomes valid", nodeID, notAfter)
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: FileName(nodeID)},
		NotBefore:             notBefore,
		NotAfter:              notAfter,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		// A node is both client and server.
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    []string{identity.ServerName(a.Cluster)},
		URIs:        []*url.URL{identity.URI(a.Cluster, nodeID)},
	}
	return sign(FileName(nodeID), template, &a.Pair)
}

// sign creates a key and a certificate for it. Without an issuer, the certificate
// is self-signed.
func sign(name string, template *x509.Certificate, issuer *Pair) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	// 127 random bits are positive and unique enough for RFC 5280.
	template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return Pair{}, err
	}
	parent, signer := template, key
	if issuer != nil {
		parent, signer = issuer.Certificate, issuer.Key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return Pair{}, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return Pair{}, err
	}
	return Pair{Name: name, Certificate: certificate, Key: key}, nil
}
