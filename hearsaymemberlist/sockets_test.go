package hearsaymemberlist

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"testing"
	"time"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// boundTransport is an open transport and its port.
type boundTransport struct {
	memberlist.Transport
	port int
}

// openBoth opens the default transport of the bridge and that of the original.
func openBoth(t *testing.T, conf memberlist.Config) (ours, theirs boundTransport) {
	t.Helper()
	conf.LogOutput = io.Discard
	s, err := openSockets(&conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Shutdown() })
	var n *memberlist.NetTransport
	testenv.Eventually(t, "a port that is free for TCP and UDP", func() bool {
		n, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{conf.BindAddr}, Logger: loggerOf(&conf), MetricLabels: conf.MetricLabels,
		})
		return err == nil
	})
	t.Cleanup(func() { n.Shutdown() })
	return boundTransport{s, conf.BindPort}, boundTransport{n, n.GetAutoBindPort()}
}

func (b boundTransport) address() string { return fmt.Sprint("127.0.0.1:", b.port) }

// pass sends packets, and returns the first that arrives.
func (b boundTransport) pass(t *testing.T, to boundTransport, packets ...[]byte) *memberlist.Packet {
	t.Helper()
	for _, packet := range packets {
		if _, err := b.WriteTo(packet, to.address()); err != nil {
			t.Fatal(err)
		}
	}
	select {
	case packet := <-to.PacketCh():
		return packet
	case <-testenv.Context(t).Done():
		t.Fatal("no packet has arrived")
		return nil
	}
}

func TestSocketsAdvertiseWhatTheOriginalDoes(t *testing.T) {
	testenv.Kernel(t)
	for _, bind := range []string{"127.0.0.1", "0.0.0.0", "::", "", "localhost"} {
		ours, theirs := openBoth(t, memberlist.Config{BindAddr: bind})
		for _, advertised := range []string{"", "192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1", "0.0.0.0", "localhost", "192.0.2.1:80"} {
			describe := func(b boundTransport) string {
				ip, port, err := b.FinalAdvertiseAddr(advertised, 7)
				return fmt.Sprintf("IP %v, bound port %v, given port %v, error %v", []byte(ip), port == b.port, port == 7, err != nil)
			}
			if got, want := describe(ours), describe(theirs); got != want {
				t.Errorf("BindAddr %q and AdvertiseAddr %q give %s, want %s", bind, advertised, got, want)
			}
		}
	}
}

func TestSocketsGiveEachPacketABufferOfItsSize(t *testing.T) {
	testenv.Kernel(t)
	ours, theirs := openBoth(t, memberlist.Config{BindAddr: "127.0.0.1"})
	sent := [][]byte{bytes.Repeat([]byte("a"), 100), bytes.Repeat([]byte("b"), 9000)}
	received := []*memberlist.Packet{theirs.pass(t, ours, nil, sent[0]), theirs.pass(t, ours, sent[1])}
	for i, got := range received {
		if !bytes.Equal(got.Buf, sent[i]) || cap(got.Buf) > 2*len(sent[i]) {
			t.Errorf("packet %d begins with %.8q, and has %d bytes in a buffer of %d", i, got.Buf, len(got.Buf), cap(got.Buf))
		}
		if got.From.String() != theirs.address() || got.Timestamp.IsZero() {
			t.Errorf("packet %d is from %v at %v", i, got.From, got.Timestamp)
		}
	}
}

func TestSocketsCountReceivedBytesLikeTheOriginal(t *testing.T) {
	testenv.Kernel(t)
	sink := armon.NewInmemSink(forever, forever)
	if _, err := armon.NewGlobal(&armon.Config{FilterDefault: true}, sink); err != nil {
		t.Fatal(err)
	}
	defer armon.Shutdown()
	ours, theirs := openBoth(t, memberlist.Config{BindAddr: "127.0.0.1", MetricLabels: []armon.Label{{Name: "pool", Value: "east"}}})
	ours.pass(t, theirs, make([]byte, 100))
	theirs.pass(t, ours, make([]byte, 11))
	if got := sink.Data()[0].Counters["memberlist.udp.received;pool=east"].AggregateSample; got == nil || got.Sum != 111 {
		t.Errorf("both have counted %v, want 111", got)
	}
}

func TestReceivedBytesReachTheMetricsOfLaterVersions(t *testing.T) {
	sink := hashicorp.NewInmemSink(forever, forever)
	if _, err := hashicorp.NewGlobal(&hashicorp.Config{FilterDefault: true}, sink); err != nil {
		t.Fatal(err)
	}
	defer hashicorp.Shutdown()
	receivedBytesCounter([]hashicorp.Label{{Name: "pool", Value: "east"}})(11)
	if got := sink.Data()[0].Counters["memberlist.udp.received;pool=east"].AggregateSample; got == nil || got.Sum != 11 {
		t.Errorf("got %v, want 11", got)
	}
}

func TestSocketsKeepNoTCPPortIfTheUDPPortIsInUse(t *testing.T) {
	testenv.Kernel(t)
	first, _ := openBoth(t, memberlist.Config{BindAddr: "127.0.0.1"})
	first.Transport.(*sockets).tcp.Close()
	second := &sockets{bindAddr: "127.0.0.1"}
	testenv.Eventually(t, "the error of UDP", func() bool {
		failed, ok := errors.AsType[*net.OpError](second.bind(first.port))
		return ok && failed.Net == "udp"
	})
	if err := second.tcp.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the TCP port was still open: %v", err)
	}
}

func TestSocketsPauseAfterErrorsAndGoOn(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		logged := 0
		s := &sockets{log: log.New(lineWriter(func(string) { logged++ }), "", 0)}
		s.open, s.close = context.WithCancel(t.Context())
		var pauses []int64
		last := time.Now()
		s.repeat(func() error {
			pauses, last = append(pauses, time.Since(last).Milliseconds()), time.Now()
			switch len(pauses) {
			case 11:
				return nil
			case 13:
				s.close()
			}
			return errors.New("too many open files")
		})
		if want := []int64{0, 5, 10, 20, 40, 80, 160, 320, 640, 1000, 1000, 0, 5}; !slices.Equal(pauses, want) || logged != 11 {
			t.Errorf("got %d lines and the pauses %v, want 11 and %v", logged, pauses, want)
		}
	})
}
