package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// startCertified starts a node with a data directory, and a certificate that is valid for some time.
func (w *ward) startCertified(i int, network, dir string, validity time.Duration, expect int) {
	id := fmt.Sprint("n", i)
	pair, err := w.ca.Issue(id, devca.Options{Validity: validity})
	w.must(err)
	w.must(pair.Write(dir, true))
	w.must(w.ca.Write(dir, true))
	cert, key, ca := pair.CertFile(dir), pair.KeyFile(dir), w.ca.Pair.CertFile(dir)
	var open transport.Opener
	if network == "quic" {
		open = quic.Config{Conn: w.socket(addressOf(i)), CertFile: cert, KeyFile: key, CAFile: ca}
	} else {
		listener, err := testnode.Network(w.T).Listen(addressOf(i))
		w.must(err)
		dial := testnode.Network(w.T).DialFrom(addressOf(i).Addr())
		open = tcp.Config{Listener: listener, Dial: dial, CertFile: cert, KeyFile: key, CAFile: ca}
	}
	node := w.start(i, open, func(c *gossip.Config) { c.DataDir = filepath.Join(dir, id) })
	_, err = quorum.Start(node, quorum.Config{Expect: expect})
	w.must(err)
}

func TestLostQuorumNamesExpiredCertificates(t *testing.T) {
	testenv.Slow(t)
	for _, network := range []string{"quic", "tcp"} {
		inWard(t, network, func(w *ward) {
			dir := w.TempDir()
			for i, validity := range []time.Duration{time.Hour, time.Minute, time.Minute} {
				w.startCertified(i+1, network, dir, validity, 3)
			}
			w.host.awaitQuorum(w.T, w.admins[1])
			wantCause := func() {
				w.Helper()
				_, doctor := w.doctor(1)
				_, _, status := w.host.invoke(w.T, "quorum", "status", "-admin", w.admins[1])
				for _, text := range []string{doctor, status, w.logs[1].String()} {
					requireAll(w.T, text, "the certificates of these members have expired: n2, n3")
					if strings.Contains(text, "quorum recover") {
						w.Errorf("the advice is to recover:\n%s", text)
					}
				}
			}
			w.pass(2 * time.Minute)
			wantCause()
			_ = w.nodes[1].Close()
			w.startCertified(1, network, dir, time.Hour, 3)
			w.pass(time.Minute)
			wantCause()

			for i := 2; i <= 3; i++ {
				_ = w.nodes[i].Close()
				w.startCertified(i, network, dir, time.Hour, 3)
			}
			w.pass(time.Minute)
			w.host.awaitQuorum(w.T, w.admins[1])
			_, _ = w.nodes[2].Close(), w.nodes[3].Close()
			w.pass(time.Minute)
			requireAll(w.T, w.host.mustRun(w.T, "status", "-admin", w.admins[1]), "hearsay quorum recover")
		})
	}
}
