package tcp

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/handshakes"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func TestBothSidesNameAMismatch(t *testing.T) {
	for name, test := range map[string]struct {
		isInsecure        bool
		change            func(*setup)
		dialler, acceptor string
	}{
		"plaintext to TLS":   {false, insecure, speaksTLS, speaksPlaintext},
		"TLS to plaintext":   {true, func(s *setup) { s.Insecure = false }, speaksPlaintext, speaksTLS},
		"cluster":            {false, func(s *setup) { s.Cluster = "other" }, certs.OtherCluster, certs.OtherCluster},
		"cluster, plaintext": {true, func(s *setup) { s.Cluster = "other" }, certs.OtherCluster, certs.OtherCluster},
		"version":            {false, func(s *setup) { s.WireMin, s.WireMax = 9, 9 }, certs.RefusedByPeer, certs.RefusedPeer},
		"version, plaintext": {true, func(s *setup) { s.WireMin, s.WireMax = 9, 9 }, certs.RefusedPeer, certs.RefusedPeer},
		"authority":          {false, func(s *setup) { s.ca = newAuthority(t) }, certs.RefusedPeer, certs.RefusedByPeer},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				l.isInsecure = test.isInsecure
				a, b := l.open("a", test.change), l.open("b")
				a.expectRefusal(a.probe(b, 1), test.dialler)
				b.expectProblem(test.acceptor)
				b.expect()
			})
		})
	}
}

func (n *node) expectRefusal(out transport.Outbound, problem string) {
	n.lab.Helper()
	n.send(out)
	if got := n.collect(moment).notices; !slices.Equal(got, []transport.Notice{transport.NoticeRefused}) {
		n.lab.Errorf("the notices are %v", got)
	}
	n.expectProblem(problem)
}

func TestStrangerThatTrustsTheClusterIsRefused(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		other := newAuthority(t)
		a, stranger := l.open("a"), l.open("b", func(s *setup) { s.ca = other })
		l.check(os.WriteFile(stranger.config.CAFile, append(other.Pair.CertPEM(), l.ca.Pair.CertPEM()...), 0o600))
		stranger.certificates.Reload()
		stranger.expectRefusal(stranger.probe(a, 1), certs.RefusedByPeer)
		a.expectProblem(certs.RefusedPeer)
		a.expectConnections(0, 0)
	})
}

func TestOtherProtocolsAreNamed(t *testing.T) {
	for name, isInsecure := range map[string]bool{"TLS": false, "plaintext": true} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				l.isInsecure = isInsecure
				for opening, want := range map[string]string{
					"GET / HTTP/1.1\r\nHost: a\r\n\r\n":      speaksHTTP,
					"PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\n":   speaksProxy,
					"\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c": speaksProxy,
					"SSH-2.0-OpenSSH_9.2\r\n":                speaksOther,
				} {
					n := l.open("n")
					client := l.connect(n.address)
					io.WriteString(client, opening)
					if n.expectProblem(want); want == speaksHTTP {
						response, err := http.ReadResponse(bufio.NewReader(client), nil)
						l.check(err)
						if body, err := io.ReadAll(response.Body); err != nil || !strings.HasSuffix(string(body), "not HTTP\n") {
							t.Errorf("an HTTP client reads %q, %v", body, err)
						}
					}
				}
				if n := l.open("n"); !isInsecure {
					tls.Client(l.connect(n.address), &tls.Config{ServerName: "web", NextProtos: []string{"h2"}}).Handshake()
					n.expectProblem(speaksHTTP)
				}
				web, n := l.listen(netip.AddrPort{}), l.open("n")
				go http.Serve(web, nil)
				n.expectRefusal(transport.Outbound{Target: addrPort(web.Addr()), Envelope: transporttest.ProbeEnvelope("n", 1)}, speaksHTTP)
			})
		})
	}
}

// All come from one host, as behind a proxy.
func TestIdleSocketsAndHealthChecksKeepNoMemberOut(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		b, front := l.openBehindProxy("b")
		front.perKiB.Store(int64(10 * time.Millisecond))
		var idle []net.Conn
		flood := func() {
			for range 2 * handshakes.StrangerPlaces {
				l.connect(b.bound).Close()
				idle = append(idle, l.connect(b.bound))
			}
			synctest.Wait()
		}
		flood()
		a.send(a.probe(b, 1))
		time.Sleep(8 * time.Millisecond) // in the middle of its handshake
		flood()
		b.mu.Lock()
		if got := b.incoming.Len(); got > handshakes.StrangerPlaces {
			t.Errorf("%d handshakes are in progress", got)
		}
		b.mu.Unlock()
		b.expect(1)
		began := time.Now()
		for _, conn := range idle {
			io.ReadAll(conn)
		}
		if problems := b.Info().Problems; time.Since(began) > mesh.DefaultDialTimeout || len(problems) > 0 {
			t.Errorf("idle sockets have lasted for %v, and caused %v", time.Since(began), problems)
		}
	})
}

func TestHandshakesOfAStrangerHaveARate(t *testing.T) {
	testenv.Slow(t)
	inMemory(t, func(t *testing.T, l *lab) {
		a, stranger := l.open("a"), l.open("b", func(s *setup) { s.ca = newAuthority(t) })
		answered := 0
		for range 300 {
			if _, err := stranger.Dial(t.Context(), a.address); stranger.Classify(err) == mesh.FailureRefused {
				answered++
			}
		}
		if limited := a.Info().Stats.Dropped[transport.DropRateLimited]; answered != 250 || limited != 50 {
			t.Errorf("%d handshakes were answered, and %d limited", answered, limited)
		}
	})
}

// exhausted is a listener of a process that may lack file descriptors.
type exhausted struct {
	net.Listener
	isExhausted *atomic.Bool
}

func (e exhausted) Accept() (net.Conn, error) {
	if e.isExhausted.Load() {
		return nil, os.NewSyscallError("accept", errNoFiles)
	}
	return e.Listener.Accept()
}

func TestNodeOutlastsALackOfFileDescriptors(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		var isExhausted atomic.Bool
		isExhausted.Store(true)
		b := l.open("b")
		a := l.open("a", func(s *setup) {
			s.Listener = exhausted{l.listen(netip.AddrPort{}), &isExhausted}
			s.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if isExhausted.Load() {
					return nil, os.NewSyscallError("socket", errNoFiles)
				}
				return l.memnet.DialContext(ctx, network, address)
			}
		})
		for range 30 { // neither a back-off nor another notice may blame the peer
			a.send(a.probe(b, 2))
			if got := a.collect(2 * time.Second).notices; !slices.Equal(got, []transport.Notice{transport.NoticeExpired}) {
				t.Fatalf("the notices are %v", got)
			}
		}
		a.expectProblem(noFiles)
		isExhausted.Store(false)
		time.Sleep(acceptPause)
		a.reach(b)
		l.open("c").reach(a)
	})
}

func TestLostListenerEndsTheTransport(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a")
		a.listener.Close()
		<-a.Ready()
		if _, err := a.Poll(nil); !errors.Is(err, transport.ErrClosed) || !strings.Contains(err.Error(), "accept") {
			t.Errorf("Poll returns %v", err)
		}
	})
}

func TestOpenNamesCauseAndRemedy(t *testing.T) {
	testenv.Kernel(t)
	taken, free := (&lab{TB: t}).listen(netip.AddrPort{}), netip.AddrPortFrom(loopback, 0)
	for want, config := range map[string]Config{
		"Listen is missing":                 {Insecure: true},
		"both set":                          {Listen: free, Listener: taken, Insecure: true},
		"Listen = " + taken.Addr().String(): {Listen: addrPort(taken.Addr()), Insecure: true},
		"CertFile is missing":               {Listen: free},
		"give an existing file":             {Listen: free, CertFile: "no.pem", KeyFile: "no.key", CAFile: "no.pem"},
		"Insecure turns TLS off":            {Listen: free, Insecure: true, CAFile: "ca.pem"},
		"MaxConnections = 1: give 2":        {Listen: free, Insecure: true, MaxConnections: 1},
		"IdleTimeout = -1s: give 1s":        {Listen: free, Insecure: true, IdleTimeout: -time.Second},
	} {
		if _, err := config.Open(transporttest.LocalNode("a")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Open returns %v, want %q", err, want)
		}
	}
}
