package main

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// memoryHost returns a host for a bubble. It has the network of the test, without Unix sockets, and
// receives no signals. Its nodes have the seeds of the test.
func memoryHost(t *testing.T) host {
	network := testnode.Network(t)
	listen := func(_ context.Context, _, address string) (net.Listener, error) {
		if strings.HasPrefix(address, ":") {
			address = "0.0.0.0" + address
		}
		at, err := netip.ParseAddrPort(address)
		if err != nil {
			return nil, err
		}
		listener, err := network.Listen(at)
		if err != nil {
			return nil, err
		}
		return listener, nil
	}
	shared := daemon.Host{
		Start: func(ctx context.Context, cfg gossip.Config) (*gossip.Node, error) {
			return startInMemory(ctx, t, cfg)
		},
		ListenLocal: func(ctx context.Context, address string) (net.Listener, error) {
			return listen(ctx, "tcp", strings.TrimPrefix(address, "tcp://"))
		},
		ListenPacket: func(_ context.Context, _, address string) (net.PacketConn, error) {
			return network.ListenPacket(netip.MustParseAddrPort(address))
		},
		ListenPublic: listen,
		Dial:         network.DialContext,
		MemoryLimit:  func() int64 { return 0 },
		CatchHangUps: func() (<-chan os.Signal, func()) { return nil, func() {} },
	}
	return host{Host: shared, stdin: strings.NewReader(""), canBind: netip.Addr.IsLoopback, catchInterrupts: context.WithCancel}
}

// startInMemory starts a node whose transport has a socket in the network of the test, at the
// address in Listen.
func startInMemory(ctx context.Context, t *testing.T, cfg gossip.Config) (*gossip.Node, error) {
	if len(cfg.AdditionalTransports) > 0 {
		return nil, errors.New("a node in memory has only one transport")
	}
	var socket net.PacketConn
	var listener net.Listener
	var err error
	switch c := cfg.Transport.(type) {
	case udp.Config:
		socket, err = testnode.Network(t).ListenPacket(c.Listen)
		c.Conn, c.Listen = socket, netip.AddrPort{}
		cfg.Transport = c
	case tcp.Config:
		listener, err = testnode.Network(t).Listen(c.Listen)
		c.Listener, c.Listen, c.Dial = listener, netip.AddrPort{}, testnode.Network(t).DialContext
		cfg.Transport = c
	case quic.Config:
		socket, err = testnode.Network(t).ListenPacket(c.Listen)
		c.Conn, c.Listen = socket, netip.AddrPort{}
		cfg.Transport = c
	}
	if err != nil {
		return nil, err
	}
	cfg.Seed = testnode.Seed(t)
	node, err := gossip.Start(ctx, cfg)
	if err != nil && socket != nil {
		_ = socket.Close()
	}
	if err != nil && listener != nil {
		_ = listener.Close()
	}
	return node, err
}

// inBubble runs a test in virtual time, on a host in memory.
func inBubble(t *testing.T, test func(*testing.T, host)) {
	t.Helper()
	testenv.Virtual(t, func(t *testing.T) { test(t, memoryHost(t)) })
}

// runInBubble is inBubble for a subtest.
func runInBubble(t *testing.T, name string, test func(*testing.T, host)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { inBubble(t, test) })
}
