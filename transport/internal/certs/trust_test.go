package certs

import (
	"errors"
	"os"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

func TestOwnCertificateAsAuthority(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.Virtual(t, func(t *testing.T) {
		root := certify(t, "root", 9, nil, nil)
		issued, peer, selfSigned := certify(t, "a", 9, &root, nil), certify(t, "a", 9, &root, nil), certify(t, "a", 9, nil, nil)
		for name, test := range map[string]struct {
			trusted   []devca.Pair // the node's own first
			isMistake bool
		}{
			"alone":       {[]devca.Pair{issued}, true},
			"twice":       {[]devca.Pair{issued, issued}, true},
			"with its CA": {[]devca.Pair{issued, root}, false},
			"pinned":      {[]devca.Pair{issued, peer}, false},
			"self-signed": {[]devca.Pair{selfSigned}, false},
		} {
			var trusted []byte
			for _, pair := range test.trusted {
				trusted = append(trusted, pair.CertPEM()...)
			}
			if err := errors.Join(test.trusted[0].Write(".", true), os.WriteFile("ca.pem", trusted, 0o600)); err != nil {
				t.Fatal(err)
			}
			for _, network := range []string{"tcp", "quic"} {
				config := Config{Network: network, CertFile: "a.pem", KeyFile: "a.key", CAFile: "ca.pem"}
				local := transport.LocalNode{NodeID: "a", Cluster: "prod"}.WithDefaults()
				_, errOpen := Open(config, local, local.Logger)
				var want error
				if test.isMistake {
					want = errTrustsNoPeer
				}
				if err := config.CheckFiles(local); !errors.Is(err, want) || !errors.Is(errOpen, want) {
					t.Errorf("%s, %s: got %v and %v, want %v", name, network, errOpen, err, want)
				}
			}
		}
	})
}
