package certs

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

// crlLab has the files of a node that trusts two roots with the same name.
type crlLab struct {
	*testing.T
	root, twin, own devca.Pair
}

func inCRLLab(t *testing.T, test func(crlLab)) {
	t.Chdir(t.TempDir())
	testenv.Virtual(t, func(t *testing.T) {
		l := crlLab{T: t, root: certify(t, "root", 9, nil, nil), twin: certify(t, "root", 9, nil, nil)}
		l.own = l.issue("a", l.root)
		l.must(l.own.Write(".", true))
		l.write("ca.pem", l.root.CertPEM(), l.twin.CertPEM())
		test(l)
	})
}

func (l crlLab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l crlLab) issue(name string, issuer devca.Pair) devca.Pair {
	return certify(l.T, name, 9, &issuer, nil)
}

func (l crlLab) write(name string, parts ...[]byte) {
	l.must(safefile.Replace(name, slices.Concat(parts...)))
}

// list returns a list in DER that is valid for a day.
func (l crlLab) list(issuer devca.Pair, number int64, revoked ...devca.Pair) []byte {
	template := &x509.RevocationList{Number: big.NewInt(number), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(day)}
	for _, pair := range revoked {
		entry := x509.RevocationListEntry{SerialNumber: pair.Certificate.SerialNumber, RevocationTime: time.Now()}
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, entry)
	}
	signer := *issuer.Certificate
	signer.KeyUsage = x509.KeyUsageCRLSign
	der, err := x509.CreateRevocationList(rand.Reader, template, &signer, issuer.Key)
	l.must(err)
	return der
}

func (l crlLab) open(filePrefix string) (*Store, error) {
	config := Config{Network: "quic", CertFile: "a.pem", KeyFile: "a.key", CAFile: "ca.pem", CRLFile: "ca.crl"}
	return Open(config, transport.LocalNode{NodeID: "a", Cluster: "prod", FilePrefix: filePrefix}.WithDefaults(), slog.New(slog.DiscardHandler))
}

func (l crlLab) start() *Store {
	l.Helper()
	store, err := l.open("state.")
	l.must(err)
	store.onReload = func(*x509.CertPool) {}
	return store
}

func (l crlLab) wantRevoked(store *Store, want bool, pairs ...devca.Pair) {
	l.Helper()
	var chain []*x509.Certificate
	for _, pair := range pairs {
		chain = append(chain, pair.Certificate)
	}
	err := store.CheckRevoked([][]*x509.Certificate{chain})
	if errors.Is(err, ErrRevoked) != want {
		l.Errorf("%s: %v; want revoked: %v", pairs[0].Name, err, want)
	}
}

func (l crlLab) wantProblem(store *Store, want string) {
	l.Helper()
	var text string
	for _, p := range store.Problems() {
		text += p.Text
	}
	if !strings.Contains(text, want) || want == "" && text != "" {
		l.Errorf("problems %q, want %q", text, want)
	}
}

func TestNoFaultOfTheListAdmitsARevokedHost(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		bad := l.issue("bad", l.root)
		good, other := l.list(l.root, 2, bad), l.list(l.twin, 7)
		flipped := slices.Clone(good)
		flipped[len(flipped)-1] ^= 1
		for _, fault := range []struct {
			content     []byte
			problem     string
			seemsIntact bool
		}{
			{nil, "ca.crl", false},
			{[]byte{}, "no complete", false},
			{l.root.CertPEM(), "no complete", false},
			{good[:50], "no complete", false},
			{slices.Concat(other, good[:50]), "damaged", false},
			{slices.Concat(crl.PEM(other), crl.PEM(good)[:90]), "damaged", false},
			{slices.Concat(other, flipped), "not signed", false},
			{l.list(certify(l.T, "stranger", 9, nil, nil), 9, l.own), "not signed", false},
			{slices.Concat(other, l.list(l.root, 1)), "older", true},
			{slices.Concat(other, l.list(l.root, 2)), "older", true},
			{other, "lacks the list", true},
		} {
			l.write("ca.crl", crl.PEM(good), crl.PEM(other))
			running := l.start()
			l.wantProblem(running, "")
			l.write("ca.crl", fault.content)
			if fault.content == nil {
				l.must(os.Remove("ca.crl"))
			}
			running.Reload()
			for _, store := range []*Store{running, l.start()} {
				l.wantProblem(store, fault.problem)
				l.wantRevoked(store, true, bad, l.root)
				l.wantRevoked(store, false, l.own, l.root)
			}
			_, err := l.open("")
			if (err == nil) != fault.seemsIntact {
				l.Errorf("%s: a start without a copy: %v", fault.problem, err)
			}
		}
	})
}

func TestExpiredListStaysInForceUntilItIsReplaced(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		bad := l.issue("bad", l.root)
		l.write("ca.crl", l.list(l.root, 1, bad))
		time.Sleep(2 * day)
		store := l.start()
		l.wantProblem(store, "has expired")
		l.wantRevoked(store, true, bad, l.root)
		l.wantRevoked(store, false, l.own, l.root)

		l.write("ca.crl", l.list(l.root, 2))
		store.Reload()
		l.wantProblem(store, "")
		l.wantRevoked(store, false, bad, l.root)

		l.write("a.key", nil) // which must not hold the list back
		l.write("ca.crl", l.list(l.root, 3, l.own))
		store.Reload()
		l.wantProblem(store, "members refuse it")
	})
}

func TestListsApplyAlongTheChain(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		lost, middle := l.issue("lost", l.root), l.issue("middle", l.root)
		below, bad, good := l.issue("below", lost), l.issue("bad", middle), l.issue("good", middle)
		// A serial number means nothing in the list of another CA.
		l.write("ca.crl", l.list(l.root, 1, lost, good, l.root), l.list(middle, 1, bad), l.list(l.twin, 1, l.own))
		store := l.start()
		l.wantRevoked(store, true, below, lost, l.root)
		l.wantRevoked(store, true, bad, middle, l.root)
		l.wantRevoked(store, false, good, middle, l.root)
		l.wantRevoked(store, false, l.own, l.root)
		l.wantProblem(store, `list of "middle"`)

		l.write("ca.pem", l.root.CertPEM(), l.twin.CertPEM(), middle.CertPEM(), lost.CertPEM())
		store.Reload()
		l.wantProblem(store, "")
		l.wantRevoked(store, true, below, lost)
	})
}

func TestRemoveFromCRLRevokesNothingAndEndsOnlyASuspension(t *testing.T) {
	const compromised, hold, remove = 1, 6, 8
	inCRLLab(t, func(l crlLab) {
		host := l.issue("host", l.root)
		list := func(issuer devca.Pair, number int64, reason int, extensions ...pkix.Extension) []byte {
			signer := *issuer.Certificate
			signer.KeyUsage = x509.KeyUsageCRLSign
			der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
				Number: big.NewInt(number), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(day), ExtraExtensions: extensions,
				RevokedCertificateEntries: []x509.RevocationListEntry{
					{SerialNumber: host.Certificate.SerialNumber, RevocationTime: time.Now(), ReasonCode: reason},
				},
			}, &signer, issuer.Key)
			l.must(err)
			return der
		}
		delta := pkix.Extension{Id: []int{2, 5, 29, 27}, Critical: true, Value: []byte{2, 1, 1}}
		for _, test := range []struct {
			lists     [][]byte
			isRevoked bool
		}{
			{[][]byte{list(l.root, 1, remove)}, false},
			{[][]byte{list(l.root, 1, hold)}, true},
			{[][]byte{list(l.root, 1, hold), list(l.root, 2, remove, delta)}, false},
			{[][]byte{list(l.root, 3, hold), list(l.root, 2, remove, delta)}, true},
			{[][]byte{list(l.root, 1, hold), list(l.twin, 2, remove, delta)}, true},
			{[][]byte{list(l.root, 1, compromised), list(l.root, 2, remove, delta)}, true},
		} {
			l.write("ca.crl", test.lists...)
			store, err := l.open("")
			l.must(err)
			l.wantRevoked(store, test.isRevoked, host, l.root)
			if summary := store.Revocations(); strings.HasPrefix(summary, "[1 ") != test.isRevoked {
				l.Errorf("the summary is %s; want revoked: %v", summary, test.isRevoked)
			}
		}
	})
}

func TestListWithAnUnsupportedAlgorithmIsNotCalledDamaged(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		const withSHA256, withSHA224 = "\x2a\x86\x48\xce\x3d\x04\x03\x02", "\x2a\x86\x48\xce\x3d\x04\x03\x01" // ECDSA
		l.write("ca.crl", []byte(strings.ReplaceAll(string(l.list(l.root, 1)), withSHA256, withSHA224)))
		_, err := l.open("")
		if err == nil || !strings.Contains(err.Error(), "algorithm is not supported") || !strings.Contains(err.Error(), "-md sha256") {
			l.Errorf("the error is %v", err)
		}
	})
}

func TestFailedCopyOfTheListIsRepeated(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		l.write("ca.crl", l.list(l.root, 1))
		l.must(os.Mkdir("state.quic.crl", 0o700))
		store := l.start()
		l.wantProblem(store, "cannot save")
		l.must(os.Remove("state.quic.crl"))
		store.Reload()
		l.wantProblem(store, "")
		l.must(os.Remove("ca.crl"))
		l.start()
	})
}

func TestSavedListOutlastsASwitchOfTheTransport(t *testing.T) {
	inCRLLab(t, func(l crlLab) {
		bad := l.issue("bad", l.root)
		l.write("state.tcp.crl", crl.PEM(l.list(l.root, 2, bad)))
		l.write("ca.crl", l.list(l.root, 1))
		store := l.start()
		l.wantProblem(store, "older")
		l.wantRevoked(store, true, bad, l.root)
	})
}
