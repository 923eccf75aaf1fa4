package tcp

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"path/filepath"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// revoke writes a list with the certificates of some nodes.
func (l *lab) revoke(file string, nodes ...*node) {
	list := &x509.RevocationList{Number: big.NewInt(int64(len(nodes))), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, n := range nodes {
		serial := n.certificates.Client().Certificates[0].Leaf.SerialNumber
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: serial, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, l.ca.Pair.Certificate, l.ca.Pair.Key)
	l.check(err)
	l.check(safefile.Replace(file, der))
}

func TestRevocationDuringAHandshakeCounts(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		file := filepath.Join(t.TempDir(), "ca.crl")
		l.revoke(file)
		a, b := l.open("a", func(s *setup) { s.CRLFile = file }), l.open("b")
		resuming := b.certificates.Client()
		resuming.SessionTicketsDisabled = false
		resuming.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		b.socketTo(a.address).end(errGoodbye)

		slow := tls.Client(l.connect(a.address), resuming)
		l.check(slow.Handshake())
		if slow.ConnectionState().DidResume {
			t.Error("a session was resumed")
		}
		a.expectConnections(0, 1)
		l.revoke(file, b)
		a.certificates.Reload()
		_, err := slow.Write(b.newHello(0, 1).appendTo(nil))
		l.check(err)
		a.expectConnections(0, 2)

		b.expectRefusal(b.probe(a, 1), certs.RevokedByPeer)
		a.expectRefusal(a.probe(b, 1), certs.RevokedPeer)
	})
}
