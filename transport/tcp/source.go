package tcp

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
)

// This file chooses the source address of a dial on a host with several addresses. The system may choose another one than the
// node advertises. A peer's filter may admit either, and a peer on another network may have no route to the advertised one.
// So dialSocket tries the advertised address first, and the system's choice too if that does not succeed at once.

// headStart is the time by which the attempt from the advertised address precedes the other. Both take the same round trip,
// so it need not cover that.
const headStart = 50 * time.Millisecond

// secondSource returns the advertised address if the host can dial a target from it, and would choose another one by itself.
// Otherwise it returns the zero value.
func (n *network) secondSource(target netip.AddrPort) netip.Addr {
	if n.local.Advertised == nil || n.config.Dial != nil {
		return netip.Addr{}
	}
	advertised := n.local.Advertised(NetworkName).Addr()
	if !bind.MayChooseSource(n.bound.Addr(), advertised, target.Addr()) {
		return netip.Addr{}
	}
	isSecond, _ := bind.IsSecondSource(advertised, target) // the dial meets the same error
	if !isSecond {
		return netip.Addr{}
	}
	return advertised
}

// usualSource returns the address at which the node listens, as filters expect, or the zero value for the system's choice.
// A node behind a sidecar listens on loopback, and cannot reach other hosts from there.
func (n *network) usualSource(target netip.AddrPort) netip.Addr {
	if ip := n.bound.Addr(); !ip.IsUnspecified() && ip.IsLoopback() == target.Addr().IsLoopback() {
		return ip
	}
	return netip.Addr{}
}

// connectFromEither makes a TCP connection from the second source or from the usual one. Only the usual one reports an
// error, because a firewall that rejects the other looks like a closed port.
func (n *network) connectFromEither(ctx context.Context, second netip.Addr, target netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fromSecond := make(chan net.Conn, 1)
	go func() {
		conn, err := n.connect(ctx, second, target)
		fromSecond <- conn
		if err == nil {
			cancel()
		}
	}()
	select {
	case conn := <-fromSecond:
		if conn != nil {
			return conn, nil
		}
		return n.connect(ctx, n.usualSource(target), target)
	case <-time.After(headStart):
	}
	usual, err := n.connect(ctx, n.usualSource(target), target)
	cancel()
	preferred := <-fromSecond
	if preferred == nil {
		return usual, err
	}
	if usual != nil {
		_ = usual.Close() // it was never used
	}
	return preferred, nil
}
