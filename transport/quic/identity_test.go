package quic_test

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestEnvelopesWithForgedSenderAreDropped(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		forged := a.envelope(1)
		forged.Sender = wire.Key("c")
		a.send(b.addr(), "b", forged)
		large := a.sized(2, 8000)
		large.Sender = wire.Key("c")
		a.send(b.addr(), "b", large)
		waitForStats(t, b, "two unauthenticated drops", func(s transport.Stats) bool {
			return s.Dropped[transport.DropUnauthenticated] == 2
		})
		a.send(b.addr(), "b", a.envelope(3))
		if r := b.nextEnvelope(); r.envelope.Sequence != 3 {
			t.Fatalf("received sequence %d, want 3 and no forged envelope", r.envelope.Sequence)
		}
	})
}

func TestInfoListsCertificatesOfConnectedNodes(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		want := make([]transport.Key, 2)
		for i, id := range []string{"a", "b"} {
			certificate := l.issued[id].Certificate
			want[i] = transport.Key{
				Network: "quic", NodeID: id, Fingerprint: fmt.Sprintf("%x", sha256.Sum256(certificate.Raw))[:8],
				Use: transport.KeyIdentifies, ExpiresAt: certificate.NotAfter,
			}
		}
		root := l.ca.Pair.Certificate
		want = append(want, transport.Key{
			Network: "quic", Fingerprint: fmt.Sprintf("%x", sha256.Sum256(root.Raw))[:8],
			Use: transport.KeyCertifies, ExpiresAt: root.NotAfter, Authority: root.Subject.CommonName,
		})
		if got, want := a.Info().Keys, []transport.Key{want[0], want[2]}; !slices.Equal(got, want) {
			t.Errorf("without a connection: %+v, want %+v", got, want)
		}
		exchange(t, a, b, 1)
		if got := a.Info().Keys; !slices.Equal(got, want) {
			t.Errorf("with a connection: %+v, want %+v", got, want)
		}
	})
}

func TestEnvelopeForAnotherNodeIsNotSent(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		check := func() {
			t.Helper()
			if r := a.nextNotice(); r.Notice != transport.NoticeWrongIdentity || r.Identity != "b" || r.Source != b.addr() {
				t.Fatalf("notice %v: %q at %v", r.Notice, r.Identity, r.Source)
			}
		}
		a.send(b.addr(), "c", a.envelope(1))
		check()
		// The dial to "c" has created a connection to b, which now serves envelopes for
		// b. A new dial for "c" must wait for the back-off.
		exchange(t, a, b, 2)
		err := a.Send(transport.Outbound{Target: b.addr(), ExpectedID: "c", Envelope: a.envelope(3)})
		if !errors.Is(err, transport.ErrBackoff) {
			t.Errorf("immediate retry: %v, want ErrBackoff", err)
		}
		a.send(b.addr(), "", a.envelope(4))
		if r := b.nextEnvelope(); r.envelope.Sequence != 4 {
			t.Fatalf("received sequence %d, want 4 and no envelope for another node", r.envelope.Sequence)
		}
		if stats := a.Info().Stats; stats.Dropped[transport.DropSend] != 1 {
			t.Errorf("%d envelopes dropped, want 1", stats.Dropped[transport.DropSend])
		}
	})
}

func TestNewNodeAtOldAddressIsReachable(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		at := b.addr()
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		c := l.open("c", func(config *quic.Config) { config.Listen = at })
		exchange(t, a, c, 2)
		a.send(at, "b", a.envelope(3))
		if r := a.nextNotice(); r.Notice != transport.NoticeWrongIdentity || r.Identity != "c" {
			t.Fatalf("notice %v: %q, want wrong identity c", r.Notice, r.Identity)
		}
	})
}

func TestHandshakeNeedsTrustOnBothSides(t *testing.T) {
	for _, name := range []string{"unknown authority", "authority trusted on one side only"} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				// The authority of a is unknown to b.
				own, config := l.config("b"), newAuthority(t, "prod").config("a")
				if name != "unknown authority" {
					concatenate(t, config.CAFile, config.CAFile, own.CAFile)
				}
				b := l.openWith(own, transport.LocalNode{NodeID: "b", Cluster: "prod"})
				a := l.openWith(config, transport.LocalNode{NodeID: "a", Cluster: "prod"})
				a.send(b.addr(), "", a.envelope(1))
				if r := a.nextNotice(); r.Notice != transport.NoticeRefused || r.Source != b.addr() {
					t.Fatalf("notice %v, want refused", r.Notice)
				}
				err := a.Send(transport.Outbound{Target: b.addr(), Envelope: a.envelope(2)})
				if !errors.Is(err, transport.ErrBackoff) {
					t.Errorf("immediate retry: %v, want ErrBackoff", err)
				}
				b.send(a.addr(), "", b.envelope(3))
				if r := b.nextNotice(); r.Notice != transport.NoticeRefused {
					t.Fatalf("notice %v on the other side, want refused", r.Notice)
				}
				if got := b.Info().Stats; got.Received != 0 {
					t.Errorf("%d envelopes received from an untrusted node", got.Received)
				}
			})
		})
	}
}

func TestNodeOfAnotherClusterIsRefused(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		b := l.open("b", nil)
		a := l.with(l.forCluster("staging")).open("a", nil)
		a.send(b.addr(), "", a.envelope(1))
		if r := a.nextNotice(); r.Notice != transport.NoticeRefused {
			t.Fatalf("notice %v, want refused", r.Notice)
		}
		waitForStats(t, b, "a drop for another cluster", func(s transport.Stats) bool {
			return s.Dropped[transport.DropWrongCluster] >= 1 && s.Dropped[transport.DropUnauthenticated] == 0
		})
	})
}

func TestWireVersionsAreNegotiated(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		open := func(id string, low, high uint8) *node {
			return l.openWith(l.config(id), transport.LocalNode{NodeID: id, Cluster: "prod", WireMin: low, WireMax: high})
		}
		old, both, late := open("old", 1, 1), open("both", 1, 2), open("late", 2, 3)
		for _, test := range []struct {
			from, to *node
			version  uint8
		}{{old, both, 1}, {both, old, 1}, {both, late, 2}, {late, both, 2}} {
			test.from.send(test.to.addr(), "", test.from.envelope(1))
			if r := test.to.nextEnvelope(); r.Version != test.version {
				t.Errorf("%s to %s with version %d, want %d", test.from.id, test.to.id, r.Version, test.version)
			}
		}
		old.send(late.addr(), "", old.envelope(2))
		if r := old.nextNotice(); r.Notice != transport.NoticeRefused {
			t.Errorf("no common version: notice %v, want refused", r.Notice)
		}
		waitForStats(t, late, "a drop for the wire version", func(s transport.Stats) bool {
			return s.Dropped[transport.DropVersion] >= 1 && s.Dropped[transport.DropUnauthenticated] == 0
		})
		err := old.Send(transport.Outbound{Target: both.addr(), Version: 2, Envelope: old.envelope(3)})
		if !errors.Is(err, transport.ErrVersion) {
			t.Errorf("a version outside the node's range: %v, want ErrVersion", err)
		}
	})
}

func TestConnectionClosesWhenCertificateExpires(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		config := l.config("a")
		l.issue("a", devca.Options{Validity: 2 * time.Second})
		a := l.openWith(config, transport.LocalNode{NodeID: "a", Cluster: "prod"})
		b := l.open("b", nil)
		exchange(t, a, b, 1)
		waitForConnections(t, b, 0)
		a.Forget(b.addr())
		a.send(b.addr(), "", a.envelope(2))
		if r := a.nextNotice(); r.Notice != transport.NoticeRefused {
			t.Errorf("notice %v, want refused", r.Notice)
		}
	})
}

func TestExpiryIsNoticedAfterSuspension(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		config := l.config("a")
		l.issue("a", devca.Options{Validity: 2 * time.Second})
		a := l.openWith(config, transport.LocalNode{NodeID: "a", Cluster: "prod"})
		b := l.open("b", func(c *quic.Config) { c.ReloadInterval = time.Second })
		exchange(t, a, b, 1)
		quic.StopTimers(b.Transport)
		waitForConnections(t, b, 0)
	})
}

func TestConnectionClosesWhenAuthorityIsRemoved(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		pool := x509.NewCertPool()
		pool.AddCert(l.ca.Pair.Certificate)
		quic.CloseUntrusted(b.Transport, pool)
		exchange(t, a, b, 2)
		if got := quic.Connections(b.Transport); got != 1 {
			t.Fatalf("%d connections, want 1 that is still trusted", got)
		}
		quic.CloseUntrusted(b.Transport, x509.NewCertPool())
		waitForConnections(t, b, 0)
		waitForConnections(t, a, 0)
	})
}

func TestChangedCertificateFilesAreUsed(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		reloading := func(c *quic.Config) { c.ReloadInterval = time.Second }
		a, b := l.open("a", reloading), l.open("b", reloading)
		exchange(t, a, b, 1)

		// The new authority is first trusted in addition to the old one.
		next := newAuthority(t, "prod")
		file := filepath.Join(l.dir, "ca.pem")
		concatenate(t, file, file, filepath.Join(next.dir, "ca.pem"))
		c := l.openWith(withCA(next.config("c"), file), transport.LocalNode{NodeID: "c", Cluster: "prod"})
		sendUntilReceived(t, c, b)
	})
}

// The test replaces the authority twice, in the steps that the package
// documentation lists. No handshake may fail meanwhile.
func TestAuthorityCanBeReplacedWithoutFailedHandshakes(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		ids := []string{"a", "b", "c", "d"}
		var nodes []*node
		for _, id := range ids {
			nodes = append(nodes, l.open(id, nil))
		}
		// step changes the files of one node after the other. After each change, every
		// node must reach two others.
		step := func(change func(n *node)) {
			t.Helper()
			for _, n := range nodes {
				change(n)
				quic.Reload(n.Transport)
				for i, from := range nodes {
					sendUntilReceived(t, from, nodes[(i+1)%len(nodes)])
					sendUntilReceived(t, from, nodes[(i+2)%len(nodes)])
				}
			}
		}
		step(func(*node) {})
		file, old := filepath.Join(l.dir, "ca.pem"), l.authority
		for range 2 {
			next := newAuthority(t, "prod")
			both, alone := filepath.Join(next.dir, "both.pem"), filepath.Join(next.dir, "ca.pem")
			concatenate(t, both, filepath.Join(old.dir, "ca.pem"), alone)
			step(func(*node) { concatenate(t, file, both) })
			step(func(n *node) {
				pair, err := next.ca.Issue(n.id, devca.Options{})
				if err := errors.Join(err, pair.Write(l.dir, true)); err != nil {
					t.Fatal(err)
				}
			})
			before := handshakes(nodes)
			step(func(*node) { concatenate(t, file, alone) })
			if handshakes(nodes) == before {
				t.Error("no connection was replaced when the old authority was removed")
			}
			old = next
		}
		for _, n := range nodes {
			if stats := n.Info().Stats; stats.Dropped[transport.DropUnauthenticated] != 0 {
				t.Errorf("%s refused a handshake: %+v", n.id, stats)
			}
			for _, r := range n.drain() {
				if r.Notice == transport.NoticeRefused || r.Notice == transport.NoticeWrongIdentity {
					t.Errorf("%s received a notice about %v: %v", n.id, r.Source, r.Notice)
				}
			}
		}
	})
}

func handshakes(nodes []*node) (sum uint64) {
	for _, n := range nodes {
		sum += n.Info().Stats.Handshakes
	}
	return sum
}

// sendUntilReceived sends from a to b until b receives an envelope.
func sendUntilReceived(t *testing.T, a, b *node) {
	t.Helper()
	reach(t, a, b, b.addr())
}

// reach sends envelopes from a to b at an address until b receives one. Notices stay in the backlog
// of b.
func reach(t *testing.T, a, b *node, at netip.AddrPort) {
	t.Helper()
	isFromA := func(r received) bool { return r.envelope != nil && r.Identity == a.id }
	b.poll()
	b.backlog = slices.DeleteFunc(b.backlog, isFromA)
	var looks uint32
	testenv.Eventually(t, "an envelope of "+a.id+" at "+b.id, func() bool {
		b.poll()
		if slices.ContainsFunc(b.backlog, isFromA) {
			b.backlog = slices.DeleteFunc(b.backlog, isFromA)
			return true
		}
		if looks++; looks%20 == 1 {
			err := a.Send(transport.Outbound{Target: at, ExpectedID: b.id, Envelope: a.envelope(1000 + looks)})
			if err != nil && !errors.Is(err, transport.ErrBackoff) && !errors.Is(err, transport.ErrQueueFull) {
				t.Fatal(err)
			}
		}
		return false
	})
}

func withCA(c quic.Config, file string) quic.Config {
	c.CAFile = file
	return c
}

func concatenate(t *testing.T, to string, from ...string) {
	t.Helper()
	var all []byte
	for _, file := range from {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, content...)
	}
	if err := os.WriteFile(to, all, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestNodeAndClusterNamesMayContainAnyCharacter(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		for _, cluster := range []string{"Prod EU/1", strings.Repeat("x", 64), "größe"} {
			named := l.with(newAuthority(t, cluster))
			a, b := named.open("a/.. ?#%", nil), named.open("größe\x00", nil)
			exchange(t, a, b, 1)
			exchange(t, b, a, 2)
		}
	})
}
