package udp

import (
	"cmp"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// formatOf returns the format of another node. keys may be nil for plaintext.
func formatOf(local transport.LocalNode, keys *Keyring) frame.Format {
	if keys == nil {
		return frame.NewPlain(local)
	}
	return Config{}.withDefaults().formatWithKeys(local, keys)
}

// singleSocket is the newSocket function of systems without batches.
func singleSocket(conn net.PacketConn, options socket.Options) (socket.Socket, error) {
	return socket.NewSingle(conn, options), nil
}

// suiteConfig returns the configuration of a node of the suite. keys may be nil for plaintext.
func suiteConfig(keys *Keyring, options transporttest.Options) Config {
	return Config{
		Listen: cmp.Or(options.Listen, loopback(options.IPv6)), Keys: keys, Insecure: keys == nil, Filter: options.Filter,
		// In plaintext the nodes of the suite are unknown to each other, and
		// send more than unknown sources may.
		UnknownSourceRate: bounds.MaxUDPUnknownSourceRate,
		// With the race detector, Send is not much faster than the writer. It must
		// still fill the queue.
		SendQueue: 64,
	}
}

// bothFormats returns the keys for each format of datagrams.
func bothFormats() map[string]*Keyring {
	return map[string]*Keyring{"plaintext": nil, "sealed": keyringOf(NewKey())}
}

// silentHost is the host of the silent addresses in memory.
var silentHost = netip.MustParseAddr("192.0.2.1")

// delay gives time to each datagram to silentHost, so that a sender always fills the queue.
func delay(_ int, to net.Addr) time.Duration {
	if to.(*net.UDPAddr).AddrPort().Addr() == silentHost {
		return 100 * time.Microsecond
	}
	return 0
}

func TestConformance(t *testing.T) {
	for name, keys := range bothFormats() {
		t.Run(name, func(t *testing.T) {
			network := new(memory)
			transporttest.Run(t, transporttest.Harness{
				Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
					config := suiteConfig(keys, options)
					config.Listen, config.Conn = netip.AddrPort{}, memnet.SlowConn{PacketConn: network.socketAt(t, config.Listen), Delay: delay}
					opened, err := config.Open(local)
					if err != nil {
						t.Fatalf("open: %v", err)
					}
					return opened
				},
				SilentAddress: func(testing.TB) netip.AddrPort { return netip.AddrPortFrom(silentHost, 1) },
				ClosedPort:    func(testing.TB) netip.AddrPort { return addressOf4 },
				Inject: func(t testing.TB, target transport.Transport, local transport.LocalNode, cause transport.DropCause) bool {
					return inject(t, network.socket(t), target, local, formatOf(local, keys), cause)
				},
				Synctest: true,
			})
		})
	}
}

// patient is a transport whose Close waits for the writer without the limit of closeTimeout.
type patient struct{ *Transport }

func (p patient) Close() error {
	p.queue.close()
	<-p.drained
	return p.Transport.Close()
}

// kernelHarness runs the conformance suite with one kind of the kernel's sockets. keys may be nil
// for plaintext.
func kernelHarness(newSocket newSocket, keys *Keyring) transporttest.Harness {
	return transporttest.Harness{
		Open: func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
			if options.IPv6 {
				needIPv6(t)
			}
			opened, err := suiteConfig(keys, options).withDefaults().open(local, newSocket)
			if err != nil {
				t.Fatalf("open: %v", err)
			}
			return patient{opened}
		},
		SilentAddress: func(t testing.TB) netip.AddrPort { return addressOf(listen(t)) },
		ClosedPort:    func(t testing.TB) netip.AddrPort { return closedPort(t, false) },
		Inject: func(t testing.TB, target transport.Transport, local transport.LocalNode, cause transport.DropCause) bool {
			return inject(t, listen(t), target, local, formatOf(local, keys), cause)
		},
		ZeroAlloc: true,
		Timeout:   testenv.Hung,
	}
}

// systemNotice returns the notice that the socket of this system gives for a closed port.
func systemNotice() transport.Notice {
	if runtime.GOOS == "linux" {
		return transport.NoticeUnreachable
	}
	return transport.NoticeNone
}

func TestConformanceOnKernelSockets(t *testing.T) {
	testenv.Long(t)
	for name, keys := range bothFormats() {
		t.Run("system socket, "+name, func(t *testing.T) {
			h := kernelHarness(socket.New, keys)
			h.ClosedPortNotice = systemNotice()
			transporttest.Run(t, h)
		})
		t.Run("single datagrams, "+name, func(t *testing.T) { transporttest.Run(t, kernelHarness(singleSocket, keys)) })
	}
}

// inject sends datagrams to target that it must drop for the given cause. It reports
// false if that cause is not possible. docs/internals/formats.md describes the bytes that it
// changes.
func inject(t testing.TB, sender net.PacketConn, target transport.Transport, local transport.LocalNode, format frame.Format, cause transport.DropCause) bool {
	envelope := transporttest.ProbeEnvelope("forger", 1).AppendTo(nil)
	truncated := envelope[:len(envelope)-1]
	seal := func(envelope []byte) []byte {
		return format.Finish(append(format.Begin(nil, local.WireMin), envelope...))
	}
	datagrams := [][]byte{seal(envelope)}
	switch cause {
	case transport.DropMalformed:
		datagrams[0] = seal(truncated)
	case transport.DropOversize:
		datagrams[0] = append(datagrams[0], make([]byte, DefaultReceiveMaxBytes)...)
	case transport.DropWrongCluster:
		datagrams[0][1] ^= 1
	case transport.DropVersion:
		datagrams[0][0] = datagrams[0][0]&0xf0 | local.WireMax + 1
	case transport.DropUnauthenticated:
		if _, isSealed := format.(*frame.Sealed); isSealed {
			datagrams[0][len(datagrams[0])-1] ^= 1
		} else {
			datagrams[0][0] |= 0x80
		}
	case transport.DropReplayed:
		if _, isSealed := format.(*frame.Sealed); !isSealed {
			return false
		}
		// The first copy is authentic but does not contain a valid envelope.
		datagrams[0] = seal(truncated)
		datagrams = append(datagrams, datagrams[0])
	default:
		return false
	}
	for _, datagram := range datagrams {
		if _, err := sender.WriteTo(datagram, net.UDPAddrFromAddrPort(target.Info().LocalAddr)); err != nil {
			t.Fatalf("inject: %v", err)
		}
	}
	return true
}

// onAllAddresses is a transport that is bound to ::, and reports a loopback address to the suite.
type onAllAddresses struct {
	transport.Transport
	loopback netip.Addr
}

func (o onAllAddresses) Info() transport.Info {
	described := o.Transport.Info()
	described.LocalAddr = netip.AddrPortFrom(o.loopback, described.LocalAddr.Port())
	return described
}

// The socket for both families behaves like a socket for one: its peers, filters, notices and
// limits see plain IPv4 addresses.
func TestConformanceOfSocketForBothFamilies(t *testing.T) {
	testenv.Long(t)
	needIPv6(t)
	h := kernelHarness(socket.New, nil)
	open := h.Open
	h.Open = func(t testing.TB, local transport.LocalNode, options transporttest.Options) transport.Transport {
		options.Listen = netip.AddrPortFrom(netip.IPv6Unspecified(), options.Listen.Port())
		return onAllAddresses{open(t, local, options), loopback(options.IPv6).Addr()}
	}
	h.ClosedPortNotice = systemNotice()
	transporttest.Run(t, h)
}

// keyringOf returns a keyring of valid keys.
func keyringOf(primary Key, others ...Key) *Keyring {
	keys, err := NewKeyring(primary, others...)
	if err != nil {
		panic(err)
	}
	return keys
}
