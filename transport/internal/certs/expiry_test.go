package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

const day = 24 * time.Hour

// certify returns a certificate that may outlast its issuer, as those of openssl do. Without an issuer, it
// signs itself. key is nil for a new one.
func certify(t *testing.T, name string, days time.Duration, issuer *devca.Pair, key *ecdsa.PrivateKey) devca.Pair {
	if key == nil {
		key, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now(), NotAfter: time.Now().Add(days * day), IsCA: name != "a", BasicConstraintsValid: true,
		DNSNames: []string{identity.ServerName("prod")}, URIs: []*url.URL{identity.URI("prod", name)},
	}
	if issuer == nil {
		issuer = &devca.Pair{Certificate: template, Key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Certificate, &key.PublicKey, issuer.Key)
	certificate, errParse := x509.ParseCertificate(der)
	if err := errors.Join(err, errParse); err != nil {
		t.Fatal(err)
	}
	return devca.Pair{Name: name, Certificate: certificate, Key: key}
}

func TestEarliestEndOfChainIsWatched(t *testing.T) {
	for name, test := range map[string]struct {
		// The days for which each certificate is valid. CAFile also has a renewal of the root, and an unused authority.
		root, renewed, middle, own time.Duration
		// end is the day on which the node becomes unable to start, and quiet the last one without a warning.
		quiet, end      time.Duration
		authority, file string
	}{
		"root":                 {100, 1, 300, 365, 89, 100, "root", "ca.pem"},
		"intermediate":         {300, 1, 100, 365, 89, 100, "middle", "a.pem"},
		"own":                  {300, 1, 300, 100, 89, 100, "", "a.pem"},
		"own, with the root":   {100, 1, 300, 100, 89, 100, "root", "ca.pem"},
		"renewed root":         {10, 100, 300, 365, 89, 100, "root", "ca.pem"},
		"root of many decades": {9000, 1, 9999, 9999, 8909, 9000, "root", "ca.pem"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			testenv.Virtual(t, func(t *testing.T) {
				root := certify(t, "root", test.root, nil, nil)
				middle := certify(t, "middle", test.middle, &root, nil)
				own := certify(t, "a", test.own, &middle, nil)
				trusted := bytes.Join([][]byte{certify(t, "unused", 1, nil, nil).CertPEM(), root.CertPEM(), root.CertPEM(), certify(t, "root", test.renewed, nil, root.Key).CertPEM()}, nil)
				if err := errors.Join(own.Write(".", true), os.WriteFile("a.pem", append(own.CertPEM(), middle.CertPEM()...), 0o600), os.WriteFile("ca.pem", trusted, 0o600)); err != nil {
					t.Fatal(err)
				}
				var log bytes.Buffer
				config, end := Config{CertFile: "a.pem", KeyFile: "a.key", CAFile: "ca.pem"}, time.Now().Add(test.end*day)
				local := transport.LocalNode{NodeID: "a", Cluster: "prod", Logger: slog.New(slog.NewTextHandler(&log, nil))}.WithDefaults()
				store, err := Open(config, local, local.Logger)
				if err != nil {
					t.Fatal(err)
				}
				if loaded := store.current.Load(); !loaded.own.ExpiresAt.Equal(end) || loaded.own.Authority != test.authority || len(loaded.trusted) != 3 {
					t.Errorf("%+v, want the end %v of %q; authorities %+v", loaded.own, end, test.authority, loaded.trusted)
				}
				after := func(wait time.Duration, want string) {
					t.Helper()
					time.Sleep(wait)
					log.Reset()
					store.reload(time.Now())
					store.reload(time.Now())
					problems := store.Problems()
					if n := min(len(want), 1); len(problems) != n || strings.Count(log.String(), "\n") != n {
						t.Fatalf("want %q once: %v, %s", want, problems, &log)
					}
					for _, p := range problems {
						for _, text := range []string{p.Text + p.Remedy, log.String()} {
							if !strings.Contains(text, want) || !strings.Contains(text, test.authority) || !strings.Contains(text, test.file) {
								t.Errorf("%s lacks %q, %q or %q", text, want, test.authority, test.file)
							}
						}
					}
				}
				after(test.quiet*day, "")
				after(2*day, "expires")
				if log.Reset(); config.CheckFiles(local) != nil || !strings.Contains(log.String(), "expires soon") {
					t.Errorf("the check logs %q", &log)
				}
				after(time.Until(end)+time.Second, "has expired")
				want := test.file + ": certificate expired on"
				if test.authority != "" {
					want = test.file + `: certificate authority "` + test.authority + `" expired on`
				}
				if err := config.CheckFiles(local); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("a start fails with %v, want %q", err, want)
				}
			})
		})
	}
}

func TestRemedyOfFailedReloadKeepsNewFiles(t *testing.T) {
	_, err := readPEM("KeyFile", t.TempDir())
	if p := reloadProblem(err); !strings.Contains(p.Text, "KeyFile") || !strings.HasSuffix(err.Error(), ": "+p.Remedy) {
		t.Errorf("%+v for %v", p, err)
	}
}
