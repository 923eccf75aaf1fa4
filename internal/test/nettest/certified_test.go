package nettest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// quicCluster is a cluster over QUIC with its certificate authority. Each node is behind a
// middlebox.
type quicCluster struct {
	t     *lab
	dir   string
	ca    *devca.Authority
	nodes []*testNode
	// configure changes the configuration of each node. It may be nil.
	configure func(*quic.Config)
}

func newQUICCluster(t *lab, count int, configure func(*quic.Config)) *quicCluster {
	t.Helper()
	s := &quicCluster{t: t, dir: t.TempDir(), ca: newAuthority(t, clusterName), configure: configure}
	s.trust(s.ca)
	for _, id := range []string{"n1", "n2", "n3", "n4"}[:count] {
		s.nodes = append(s.nodes, startNode(t, id, s.config(id), newMiddlebox(t), s.nodes...))
	}
	nodesAgree(t, s.nodes...)
	return s
}

func newAuthority(t *lab, cluster string) *devca.Authority {
	t.Helper()
	ca, err := devca.New(cluster, devca.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func issue(t *lab, ca *devca.Authority, id string, options devca.Options) devca.Pair {
	t.Helper()
	pair, err := ca.Issue(id, options)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// trust makes all nodes accept only the certificates of these authorities.
func (s *quicCluster) trust(authorities ...*devca.Authority) {
	s.t.Helper()
	var all []byte
	for _, ca := range authorities {
		all = append(all, ca.Pair.CertPEM()...)
	}
	next := filepath.Join(s.dir, "trusted.new")
	if err := os.WriteFile(next, all, 0o600); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Rename(next, s.caFile()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *quicCluster) caFile() string { return filepath.Join(s.dir, "trusted.pem") }

// config writes a certificate for a node and returns the configuration of its transport.
func (s *quicCluster) config(id string) quic.Config {
	s.t.Helper()
	pair := issue(s.t, s.ca, id, devca.Options{})
	if err := pair.Write(s.dir, true); err != nil {
		s.t.Fatal(err)
	}
	config := quic.Config{
		Conn: listen(s.t), CertFile: pair.CertFile(s.dir), KeyFile: pair.KeyFile(s.dir), CAFile: s.caFile(),
		ReloadInterval: time.Second,
	}
	if s.configure != nil {
		s.configure(&config)
	}
	return config
}

// tlsConfig returns the TLS configuration of an attacker with the given certificates.
func (s *quicCluster) tlsConfig(pairs ...devca.Pair) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(s.ca.Pair.Certificate)
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: roots, ServerName: identity.ServerName(clusterName), NextProtos: []string{"hearsay/1"},
		Certificates: []tls.Certificate{},
	}
	for _, pair := range pairs {
		config.Certificates = append(config.Certificates, tls.Certificate{
			Certificate: [][]byte{pair.Certificate.Raw}, PrivateKey: pair.Key,
		})
	}
	return config
}

// quicClient opens connections from one socket. It does not follow the protocol of the
// transport.
type quicClient struct {
	t         *lab
	transport *quicgo.Transport
}

func newQUICClient(t *lab) *quicClient {
	t.Helper()
	d := &quicClient{t, &quicgo.Transport{Conn: listen(t)}}
	t.Cleanup(func() { _ = d.transport.Close() })
	return d
}

// dial opens a connection. It returns an error if the node refuses it.
func (d *quicClient) dial(to netip.AddrPort, config *tls.Config) (*quicgo.Conn, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), timeout)
	defer cancel()
	return d.transport.Dial(ctx, net.UDPAddrFromAddrPort(to), config,
		&quicgo.Config{EnableDatagrams: true, MaxIdleTimeout: time.Minute, HandshakeIdleTimeout: 20 * time.Second})
}
