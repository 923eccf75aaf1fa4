package main

import (
	"context"
	"io"
	"math"
	"net"
	"net/netip"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// host is what the commands use of the machine: its network, and the input and the signals of
// the process.
type host struct {
	// Host is the part that an agent uses too.
	daemon.Host
	stdin io.Reader
	// canBind reports whether a node can listen on an IP address.
	canBind func(netip.Addr) bool
	// catchInterrupts returns a context that ends with an interrupt or SIGTERM. After release,
	// these signals end the process again.
	catchInterrupts func(context.Context) (interrupted context.Context, release context.CancelFunc)
}

func thisHost() host {
	shared := daemon.ThisHost()
	shared.SetHeapLimit = debug.SetMemoryLimit
	shared.MemoryLimit = cgroupMemoryLimit
	shared.CatchHangUps = daemon.CatchHangUps
	return host{
		Host:  shared,
		stdin: os.Stdin,
		canBind: func(ip netip.Addr) bool {
			socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
			if err == nil {
				_ = socket.Close()
			}
			return err == nil
		},
		catchInterrupts: daemon.CatchInterrupts,
	}
}

// cgroupMemoryLimit returns 0 without a control group, or without a limit.
func cgroupMemoryLimit() int64 {
	limit, _ := memlimit.FromCgroup()
	return int64(min(limit, math.MaxInt64))
}
