package udp

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

func TestDualStackSocketUsesBothFamilies(t *testing.T) {
	testenv.Kernel(t)
	needIPv6(t)
	dual, err := Config{Listen: netip.MustParseAddrPort("[::]:0"), Insecure: true}.Open(transporttest.LocalNode("dual"))
	if err != nil {
		t.Fatal(err)
	}
	defer dual.Close()
	for _, v6 := range []bool{false, true} {
		addr := loopback(v6).Addr()
		peer := openLoopback(t, "a", func(c *Config) { c.Listen = loopback(v6) })
		target := netip.AddrPortFrom(addr, dual.Info().LocalAddr.Port())
		if err := peer.Send(probe(target, 1)); err != nil {
			t.Fatalf("send to %v: %v", target, err)
		}
		got := await(t, dual)
		if got.Source != peer.Info().LocalAddr {
			t.Errorf("source %v, want %v", got.Source, peer.Info().LocalAddr)
		}
		if err := dual.Send(probe(got.Source, 2)); err != nil {
			t.Fatalf("answer to %v: %v", got.Source, err)
		}
		if got := await(t, peer); got.Source != target {
			t.Errorf("source of the answer %v, want %v", got.Source, target)
		}
	}
}

func TestTargetOfAnotherFamilyIsInvalid(t *testing.T) {
	testenv.Kernel(t)
	needIPv6(t)
	tests := []struct{ listen, target string }{
		{"127.0.0.1:0", "[2001:db8::1]:1"},
		{"0.0.0.0:0", "[2001:db8::1]:1"},
		{"[::1]:0", "192.0.2.1:1"},
	}
	for _, test := range tests {
		for name, newSocket := range map[string]newSocket{"system": socket.New, "single": singleSocket} {
			opened, err := Config{Listen: netip.MustParseAddrPort(test.listen), Insecure: true}.withDefaults().open(transporttest.LocalNode("a"), newSocket)
			if err != nil {
				t.Fatal(err)
			}
			if err := opened.Send(probe(netip.MustParseAddrPort(test.target), 1)); !errors.Is(err, transport.ErrInvalidTarget) {
				t.Errorf("%s socket on %s, target %s: %v, want ErrInvalidTarget", name, test.listen, test.target, err)
			}
			opened.Close()
		}
	}
}

func TestTruncatedDatagramsAreOversized(t *testing.T) {
	testenv.Kernel(t)
	local := transporttest.LocalNode("a")
	format := frame.NewPlain(local)
	for name, newSocket := range map[string]newSocket{"system": socket.New, "single": singleSocket} {
		node := kernelHarness(newSocket, nil).Open(t, local, transporttest.Options{})
		defer node.Close()
		sender := listen(t)
		for _, size := range []int{DefaultReceiveMaxBytes, DefaultReceiveMaxBytes + 1, DefaultReceiveMaxBytes + 500, 60_000} {
			datagram := transporttest.EnvelopeOfSize("b", size).AppendTo(format.Begin(nil, 1))
			if got := len(datagram) - format.Overhead(); got != size {
				t.Fatalf("an envelope of %d bytes, want %d", got, size)
			}
			if _, err := sender.WriteToUDPAddrPort(datagram, node.Info().LocalAddr); err != nil {
				t.Fatal(err)
			}
		}
		// When this one has arrived, the others have arrived, too.
		last := transporttest.ProbeEnvelope("b", 5).AppendTo(format.Begin(nil, 1))
		if _, err := sender.WriteToUDPAddrPort(last, node.Info().LocalAddr); err != nil {
			t.Fatal(err)
		}
		if got := await(t, node); got.Envelope.Size() != DefaultReceiveMaxBytes {
			t.Errorf("%s: first envelope has %d bytes, want %d", name, got.Envelope.Size(), DefaultReceiveMaxBytes)
		}
		if got := await(t, node); got.Envelope.Sequence != 5 {
			t.Errorf("%s: envelope %d received, want 5", name, got.Envelope.Sequence)
		}
		if got := node.Info().Stats.Dropped[transport.DropOversize]; got != 3 {
			t.Errorf("%s: %d oversized datagrams counted, want 3", name, got)
		}
	}
}

func TestCloseSendsQueue(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		const count = 100
		node, peer := network.open(t, "a", nil), network.open(t, "b", nil)
		sendMany(t, node, peer.Info().LocalAddr, count)
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		awaitMany(t, peer, count)
	})
}

func TestNodeReceivesItsOwnDatagram(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		node := network.open(t, "a", nil)
		if err := node.Send(probe(node.Info().LocalAddr, 3)); err != nil {
			t.Fatal(err)
		}
		if got := await(t, node); got.Envelope.Sequence != 3 || got.Source != node.Info().LocalAddr {
			t.Errorf("received %+v", got)
		}
	})
}

// scriptedSocket returns prepared errors.
type scriptedSocket struct {
	mu         sync.Mutex
	writeErrs  []error // of the next writes; further writes succeed
	readErrs   []error // of the next reads; further reads wait
	icmpErrors int     // number of calls of ReadICMP that return a new error
	icmpTotal  uint64
	written    int
	closed     chan struct{}
}

func (s *scriptedSocket) Read(func([]socket.Received)) error {
	s.mu.Lock()
	var err error
	if len(s.readErrs) > 0 {
		err, s.readErrs = s.readErrs[0], s.readErrs[1:]
	}
	s.mu.Unlock()
	if err != nil {
		return err
	}
	<-s.closed
	return net.ErrClosed
}

func (s *scriptedSocket) Write(batch []*socket.Datagram) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range batch {
		if len(s.writeErrs) > 0 {
			err := s.writeErrs[0]
			s.writeErrs = s.writeErrs[1:]
			if err != nil {
				return i, err
			}
		}
		s.written++
	}
	return len(batch), nil
}

func (s *scriptedSocket) TryWrite(*socket.Datagram) bool { return false }

func (s *scriptedSocket) ReadICMP(unreachable func(netip.AddrPort)) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.icmpErrors > 0 {
		s.icmpErrors--
		s.icmpTotal++
		unreachable(addressOf4)
	}
	return s.icmpTotal
}

func (s *scriptedSocket) CanReach(netip.Addr) bool { return true }

func openScripted(t *testing.T, script *scriptedSocket) *Transport {
	t.Helper()
	return openWithSocket(t, script, script)
}

// openWithSocket opens a transport with a socket that contains script, in a synctest bubble.
func openWithSocket(t *testing.T, script *scriptedSocket, s socket.Socket) *Transport {
	t.Helper()
	script.closed = make(chan struct{})
	config := Config{Conn: new(memory).socket(t), Insecure: true}.withDefaults()
	node, err := config.open(transporttest.LocalNode("a"), func(net.PacketConn, socket.Options) (socket.Socket, error) { return s, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		select {
		case <-script.closed:
		default:
			close(script.closed)
		}
		node.Close()
	})
	return node
}

func TestFailedWriteDropsDatagramUnlessICMPIsCause(t *testing.T) {
	const count = 10
	tests := []struct {
		name       string
		writeErrs  []error
		icmpErrors int
		written    int
		notices    uint64
	}{
		{"no errors", nil, 0, count, 0},
		{"local errors drop one datagram each", []error{nil, syscall.ENOBUFS, nil, syscall.EPERM}, 0, count - 2, 0},
		{"ICMP errors drop nothing", []error{syscall.ECONNREFUSED, nil, syscall.ECONNREFUSED}, 2, count, 2},
		{"retries are limited", repeat(syscall.ECONNREFUSED, maxRetries+1), maxRetries + 5, count - 1, maxRetries + 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				script := &scriptedSocket{writeErrs: test.writeErrs, icmpErrors: test.icmpErrors}
				node := openScripted(t, script)
				sendMany(t, node, addressOf4, count)
				close(script.closed)
				if err := node.Close(); err != nil {
					t.Fatal(err)
				}
				if script.written != test.written {
					t.Errorf("%d of %d written, want %d", script.written, count, test.written)
				}
				stats := node.Info().Stats
				if got := stats.Dropped[transport.DropSend]; got != uint64(count-test.written) {
					t.Errorf("%d counted as DropSend, want %d", got, count-test.written)
				}
				if stats.Notices != test.notices {
					t.Errorf("%d notices, want %d", stats.Notices, test.notices)
				}
			})
		})
	}
}

func TestOneWarningForDatagramsTooLargeForPath(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var log bytes.Buffer
		script := &scriptedSocket{writeErrs: repeat(syscall.EMSGSIZE, 3)}
		if runtime.GOOS == "windows" {
			script.writeErrs = repeat(syscall.Errno(10040), 3)
		}
		node := openScripted(t, script)
		node.mismatches = mismatch.NewLog(slog.New(slog.NewTextHandler(&log, nil)))
		sendMany(t, node, addressOf4, 5)
		close(script.closed)
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "lower udp.max_datagram_bytes"); got != 1 {
			t.Errorf("%d warnings for 3 datagrams, want 1: %s", got, log.String())
		}
		if got := node.Info().Stats.Dropped[transport.DropSend]; got != 3 {
			t.Errorf("%d counted as DropSend, want 3", got)
		}
	})
}

func repeat(err error, times int) []error {
	errs := make([]error, times)
	for i := range errs {
		errs[i] = err
	}
	return errs
}

func TestReaderContinuesAfterErrors(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		script := &scriptedSocket{readErrs: repeat(syscall.ENOMEM, freeFailures+3), icmpErrors: 1}
		node := openScripted(t, script)
		if got := await(t, node); got.Notice != transport.NoticeUnreachable || got.Source != addressOf4 {
			t.Errorf("received %+v, want the notice", got)
		}
		time.Sleep(maxPause)
		script.mu.Lock()
		if left := len(script.readErrs); left > 0 {
			t.Errorf("the reader has stopped %d errors before the last", left)
		}
		script.mu.Unlock()
		close(script.closed)
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// Every read fails, so the reader pauses for ever longer times.
func TestCloseEndsPauseOfReader(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		script := &scriptedSocket{readErrs: repeat(syscall.ENOMEM, 1000)}
		node := openScripted(t, script)
		time.Sleep(10 * maxPause)
		began := time.Now()
		close(script.closed)
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("Close has waited %v for the reader", took)
		}
	})
}
