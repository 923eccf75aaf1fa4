package main

import (
	"context"
	"io"
	"math"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// host is what the commands use of the machine: its network, and the input and the signals of
// the process.
type host struct {
	stdin io.Reader
	// start starts a node, which opens the sockets of its transports.
	start func(context.Context, hearsay.Config) (*hearsay.Node, error)
	// listenLocal listens for this host only, at an address in the form of -admin.
	listenLocal func(ctx context.Context, address string) (net.Listener, error)
	// listenForGroup is listenLocal for a socket that a group may use.
	listenForGroup func(ctx context.Context, address string, gid int) (net.Listener, error)
	// listenPacket opens a UDP socket that is not the node's.
	listenPacket func(ctx context.Context, network, address string) (net.PacketConn, error)
	// listenPublic listens for all hosts.
	listenPublic func(ctx context.Context, network, address string) (net.Listener, error)
	// dial connects to an admin API, or to the service of a health check.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
	// memoryLimit and setHeapLimit are those of an daemon.Host.
	memoryLimit  func() int64
	setHeapLimit func(int64) int64
	// canBind reports whether a node can listen on an IP address.
	canBind func(netip.Addr) bool
	// catchInterrupts returns a context that ends with an interrupt or SIGTERM. After release,
	// these signals end the process again.
	catchInterrupts func(context.Context) (interrupted context.Context, release context.CancelFunc)
	// catchHangUps returns a channel that receives SIGHUP until release. From then on, SIGPIPE has no effect.
	catchHangUps func() (hangUps <-chan os.Signal, release func())
}

// thisHost returns the host on which the process runs.
func thisHost() host {
	return host{
		stdin:          os.Stdin,
		start:          hearsay.Start,
		listenLocal:    admin.Listen,
		listenForGroup: admin.ListenForGroup,
		listenPacket:   new(net.ListenConfig).ListenPacket,
		listenPublic:   new(net.ListenConfig).Listen,
		dial:           new(net.Dialer).DialContext,
		setHeapLimit:   debug.SetMemoryLimit,
		memoryLimit: func() int64 {
			limit, _ := memlimit.FromCgroup() // 0 without a control group, or without a limit
			return int64(min(limit, math.MaxInt64))
		},
		canBind: func(ip netip.Addr) bool {
			socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
			if err == nil {
				_ = socket.Close()
			}
			return err == nil
		},
		catchInterrupts: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		},
		catchHangUps: func() (<-chan os.Signal, func()) {
			hangUps := make(chan os.Signal, 1)
			signal.Notify(hangUps, syscall.SIGHUP)
			// Without this, Go ends the process when the reader of its log has gone. Programs would inherit signal.Ignore.
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
			return hangUps, func() { signal.Stop(hangUps) }
		},
	}
}

// forAgent returns the part of the host that an agent uses.
func (h host) forAgent() daemon.Host {
	return daemon.Host{
		Start: h.start, Dial: h.dial, CatchHangUps: h.catchHangUps, MemoryLimit: h.memoryLimit, SetHeapLimit: h.setHeapLimit,
		ListenLocal: h.listenLocal, ListenForGroup: h.listenForGroup, ListenPacket: h.listenPacket, ListenPublic: h.listenPublic,
	}
}
