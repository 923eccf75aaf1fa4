package quic_test

import (
	"errors"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/wire"
)

var (
	loopback  = netip.MustParseAddr("127.0.0.1")
	loopback6 = netip.MustParseAddr("::1")
)

// authority issues certificates for one test.
type authority struct {
	tb  testing.TB
	dir string
	ca  *devca.Authority

	issued map[string]devca.Pair
}

func newAuthority(tb testing.TB, cluster string) *authority {
	tb.Helper()
	ca, err := devca.New(cluster, devca.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	a := &authority{tb: tb, dir: tb.TempDir(), ca: ca}
	if err := ca.Write(a.dir, false); err != nil {
		tb.Fatal(err)
	}
	return a
}

// forCluster returns an authority for another cluster with the same key.
func (a *authority) forCluster(cluster string) *authority {
	a.tb.Helper()
	other := &authority{tb: a.tb, dir: a.tb.TempDir(), ca: &devca.Authority{Cluster: cluster, Pair: a.ca.Pair}}
	if err := other.ca.Write(other.dir, false); err != nil {
		a.tb.Fatal(err)
	}
	return other
}

// issue writes the certificate of a node.
func (a *authority) issue(id string, options devca.Options) devca.Pair {
	a.tb.Helper()
	pair, err := a.ca.Issue(id, options)
	if err == nil {
		err = pair.Write(a.dir, true)
	}
	if err != nil {
		a.tb.Fatal(err)
	}
	if a.issued == nil {
		a.issued = make(map[string]devca.Pair)
	}
	a.issued[id] = pair
	return pair
}

// config returns the configuration of a node. It reuses an existing certificate.
func (a *authority) config(id string) quic.Config {
	pair, issued := a.issued[id]
	if !issued {
		pair = a.issue(id, devca.Options{})
	}
	return quic.Config{
		Listen:   netip.AddrPortFrom(loopback, 0),
		CertFile: pair.CertFile(a.dir),
		KeyFile:  pair.KeyFile(a.dir),
		CAFile:   filepath.Join(a.dir, "ca.pem"),
	}
}

// node is an open transport with helpers for tests.
type node struct {
	transport.Transport
	tb testing.TB
	id string
	// isPatient is set if a stall of the machine must not replace a connection.
	isPatient bool

	batch   [64]transport.Inbound
	backlog []received
}

// received is an Inbound that stays valid after the next Poll.
type received struct {
	transport.Inbound
	envelope *hearsayv1.Envelope
}

// Send implements transport.Transport.
func (n *node) Send(out transport.Outbound) error {
	if n.isPatient {
		quic.ResetSilence(n.Transport)
	}
	return n.Transport.Send(out)
}

func (n *node) addr() netip.AddrPort { return n.Info().LocalAddr }

// envelope returns an envelope of n with the given sequence number.
func (n *node) envelope(sequence uint32) *hearsayv1.Envelope {
	return &hearsayv1.Envelope{Sender: wire.Key(n.id), Generation: 1, Sequence: sequence, Digest: 1}
}

// sized returns an envelope of the protocol with a payload of size bytes.
func (n *node) sized(sequence uint32, size int) *hearsayv1.Envelope {
	e := n.envelope(sequence)
	e.Checkup = make([]byte, size)
	return e
}

// call returns an envelope of a call with a payload of size bytes.
func (n *node) call(sequence uint32, size int) *hearsayv1.Envelope {
	e := n.envelope(sequence)
	e.App = []hearsayv1.AppMessage{{Channel: 1, Payload: make([]byte, size)}}
	return e
}

// send sends an envelope, which must be accepted.
func (n *node) send(to netip.AddrPort, expect string, e *hearsayv1.Envelope) {
	n.tb.Helper()
	if err := n.Send(transport.Outbound{Target: to, ExpectedID: expect, Envelope: e, Class: traffic.ClassOf(e)}); err != nil {
		n.tb.Fatalf("%s: %v", n.id, err)
	}
}

// poll adds all that has arrived to the backlog.
func (n *node) poll() {
	n.tb.Helper()
	for count := len(n.batch); count == len(n.batch); {
		var err error
		if count, err = n.Poll(n.batch[:]); err != nil {
			n.tb.Fatalf("%s: %v", n.id, err)
		}
		for _, in := range n.batch[:count] {
			r := received{Inbound: in}
			if in.Envelope != nil {
				r.envelope = in.Envelope.Clone()
			}
			n.backlog = append(n.backlog, r)
		}
	}
}

// drain returns all that has arrived, without waiting.
func (n *node) drain() (all []received) {
	n.tb.Helper()
	n.poll()
	all, n.backlog = n.backlog, nil
	return all
}

// next returns the next Inbound of n.
func (n *node) next() received {
	n.tb.Helper()
	for n.poll(); len(n.backlog) == 0; n.poll() {
		testenv.Receive(n.tb, "an arrival at "+n.id, n.Ready())
	}
	r := n.backlog[0]
	n.backlog = n.backlog[1:]
	return r
}

// nextEnvelope returns the next envelope and skips notices.
func (n *node) nextEnvelope() received {
	n.tb.Helper()
	for {
		r := n.next()
		if r.Notice == transport.NoticeNone {
			return r
		}
		n.tb.Logf("%s skips the notice %v about %v", n.id, r.Notice, r.Source)
	}
}

// nextNotice returns the next notice and skips envelopes.
func (n *node) nextNotice() received {
	n.tb.Helper()
	for {
		if r := n.next(); r.Notice != transport.NoticeNone {
			return r
		}
	}
}

// dropCount returns how many packets or envelopes n dropped for a cause.
func (n *node) dropCount(cause transport.DropCause) uint64 { return n.Info().Stats.Dropped[cause] }

// exchange sends an envelope from a to b, which must receive it.
func exchange(tb testing.TB, a, b *node, sequence uint32) {
	tb.Helper()
	a.send(b.addr(), b.id, a.envelope(sequence))
	r := b.nextEnvelope()
	if r.envelope.Sequence != sequence || r.Identity != a.id || r.Source != a.addr() {
		tb.Fatalf("%s received sequence %d of %q at %v, want %d of %q at %v", b.id,
			r.envelope.Sequence, r.Identity, r.Source, sequence, a.id, a.addr())
	}
}

func TestOneConnectionServesBothDirections(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		// The answer uses the existing connection.
		b.send(a.addr(), "", b.envelope(2))
		r := a.nextEnvelope()
		if r.Identity != "b" || r.Source != b.addr() || r.Network != quic.NetworkName || r.Version != transport.MaxWireVersion {
			t.Fatalf("received %+v", r.Inbound)
		}
		for _, n := range []*node{a, b} {
			if got := quic.Connections(n.Transport); got != 1 {
				t.Errorf("%s has %d connections, want 1", n.id, got)
			}
		}
	})
}

func TestSocketReachesItsAddressFamilies(t *testing.T) {
	testenv.Kernel(t)
	needIPv6(t)
	l := onKernel(t)
	open := func(id string, listen netip.Addr) *node {
		return l.open(id, func(c *quic.Config) { c.Listen = netip.AddrPortFrom(listen, 0) })
	}
	a, b := open("a", loopback6), open("b", loopback6)
	exchange(t, a, b, 1)

	both, v4 := open("both", netip.IPv6Unspecified()), open("v4", loopback)
	port := both.addr().Port()
	v4.send(netip.AddrPortFrom(loopback, port), "both", v4.envelope(2))
	if r := both.nextEnvelope(); r.Source != v4.addr() {
		t.Errorf("source %v, want %v without mapping", r.Source, v4.addr())
	}
	both.send(a.addr(), "a", both.envelope(3))
	if r := a.nextEnvelope(); r.Source != netip.AddrPortFrom(loopback6, port) {
		t.Errorf("source %v, want %v", r.Source, netip.AddrPortFrom(loopback6, port))
	}
	err := v4.Send(transport.Outbound{Target: a.addr(), Envelope: v4.envelope(4)})
	if !errors.Is(err, transport.ErrInvalidTarget) {
		t.Errorf("an IPv4 socket to an IPv6 address: %v, want ErrInvalidTarget", err)
	}
	err = a.Send(transport.Outbound{Target: v4.addr(), Envelope: a.envelope(5)})
	if !errors.Is(err, transport.ErrInvalidTarget) {
		t.Errorf("an IPv6 socket to an IPv4 address: %v, want ErrInvalidTarget", err)
	}
}

func TestEnvelopesOfAllSizesArrive(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		budget, largest := a.Info().DatagramBudget, a.Info().MaxEnvelopeBytes
		overhead := a.sized(1, largest/2).Size() - largest/2
		for i, size := range []int{budget - overhead - 8, budget + 1, 64 << 10, largest - overhead - 8} {
			e := a.sized(uint32(i+1), size)
			a.send(b.addr(), "b", e)
			if r := b.nextEnvelope(); !r.envelope.Equal(e) {
				t.Fatalf("envelope of %d bytes arrived changed", e.Size())
			}
		}
		err := a.Send(transport.Outbound{Target: b.addr(), Envelope: a.sized(9, largest)})
		if !errors.Is(err, transport.ErrTooLarge) {
			t.Errorf("too large: %v, want ErrTooLarge", err)
		}
		if stats := b.Info().Stats; stats.Received != 4 || stats.ReceivedBytes != a.Info().Stats.SentBytes {
			t.Errorf("stats %+v do not match the sender's %+v", stats, a.Info().Stats)
		}
	})
}

func TestNodeCanSendToItself(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a", nil)
		for i := range uint32(3) {
			a.send(a.addr(), "a", a.envelope(i+1))
			if r := a.nextEnvelope(); r.envelope.Sequence != i+1 || r.Identity != "a" {
				t.Fatalf("received %+v", r.Inbound)
			}
		}
	})
}

func TestSilentTargetDoesNotDelayOthers(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", func(c *quic.Config) {
			c.QueueEnvelopes, c.MaxDialsInFlight = 4, 1
			c.DialTimeout, c.QueueExpiry = 500*time.Millisecond, 200*time.Millisecond
		}), l.open("b", nil)
		exchange(t, b, a, 1)
		silent := l.silentAddress()
		for i := range 4 {
			a.send(silent, "", a.envelope(uint32(i)))
		}
		if err := a.Send(transport.Outbound{Target: silent, Envelope: a.envelope(5)}); !errors.Is(err, transport.ErrQueueFull) {
			t.Fatalf("fifth envelope: %v, want ErrQueueFull", err)
		}
		start := time.Now()
		exchange(t, a, b, 2) // uses the existing connection while the only dial is in flight
		if took := time.Since(start); took >= 200*time.Millisecond {
			t.Errorf("the envelope to b took %v", took)
		}
		if r := a.nextNotice(); r.Notice != transport.NoticeExpired || r.Source != silent {
			t.Fatalf("notice %v about %v, want expired about %v", r.Notice, r.Source, silent)
		}
		if got := a.dropCount(transport.DropSend); got != 4 {
			t.Errorf("%d envelopes dropped, want 4", got)
		}
	})
}

func TestSendRefusesEnvelopesThatWaitTooLongForDial(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", func(c *quic.Config) { c.QueueExpiry = 4 * time.Second }), l.open("b", nil)
		exchange(t, a, b, 1)
		quic.SetDialTime(a.Transport, 2*time.Second)

		dialled, late := l.silentAddress(), l.silentAddress()
		a.send(dialled, "", a.envelope(2))
		peers := quic.Peers(a.Transport)
		if err := a.Send(transport.Outbound{Target: late, Envelope: a.envelope(3)}); !errors.Is(err, transport.ErrQueueFull) {
			t.Errorf("waiting for a dial of two seconds: %v, want ErrQueueFull", err)
		}
		if got := quic.Peers(a.Transport); got != peers {
			t.Errorf("%d peers, want %d without the refused target", got, peers)
		}
		a.send(dialled, "", a.envelope(4)) // its dial is in flight
		exchange(t, a, b, 5)

		quic.SetDialTime(a.Transport, 100*time.Millisecond)
		a.send(late, "", a.envelope(6))
	})
}

// Two unanswered dials fill the initial dial window for a second.
func TestSilentTargetsDoNotBlockDialWindow(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", func(c *quic.Config) { c.DialTimeout, c.QueueExpiry = 30*time.Second, 2*time.Second }), l.open("b", nil)
		for i := range uint32(2) {
			a.send(l.silentAddress(), "", a.envelope(i))
		}
		exchange(t, a, b, 9)
	})
}

func TestFailedDialStartsBackoff(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a := l.open("a", func(c *quic.Config) {
			c.DialTimeout, c.QueueExpiry = 100*time.Millisecond, 10*time.Second
			c.BackoffMin, c.BackoffMax = time.Minute, time.Minute
		})
		silent := l.silentAddress()
		a.send(silent, "", a.envelope(1))
		if r := a.nextNotice(); r.Notice != transport.NoticeExpired {
			t.Fatalf("notice %v, want expired", r.Notice)
		}
		err := a.Send(transport.Outbound{Target: silent, Envelope: a.envelope(2)})
		if !errors.Is(err, transport.ErrBackoff) {
			t.Fatalf("after a failed dial: %v, want ErrBackoff", err)
		}
		a.Forget(silent)
		a.send(silent, "", a.envelope(3))
	})
}

func TestForgetClosesConnectionAndEndsBackoff(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		a.Forget(b.addr())
		if got := quic.Connections(a.Transport); got != 0 {
			t.Errorf("%d connections after Forget, want 0", got)
		}
		exchange(t, a, b, 2)
		a.Forget(netip.AddrPort{}) // has no effect
	})
}

func TestMethodsAfterCloseReturnErrClosed(t *testing.T) {
	inMemory(t, func(t *testing.T, l *lab) {
		a, b := l.open("a", nil), l.open("b", nil)
		exchange(t, a, b, 1)
		start := time.Now()
		for range 2 {
			if err := a.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took >= quic.DefaultQueueExpiry {
			t.Errorf("Close took %v", took)
		}
		for name, err := range map[string]error{
			"Send":    a.Send(transport.Outbound{Target: b.addr(), Envelope: a.envelope(1)}),
			"no Send": a.Send(transport.Outbound{Envelope: a.envelope(1)}),
		} {
			if !errors.Is(err, transport.ErrClosed) {
				t.Errorf("%s after Close: %v, want ErrClosed", name, err)
			}
		}
		if _, err := a.Poll(nil); !errors.Is(err, transport.ErrClosed) {
			t.Errorf("Poll after Close: %v, want ErrClosed", err)
		}
		a.Forget(b.addr())
		if a.Info().LocalAddr != a.addr() || !a.addr().IsValid() {
			t.Errorf("Info after Close: %+v", a.Info())
		}
	})
}
