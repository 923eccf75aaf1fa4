package transport

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

const (
	// MaxNameBytes is the greatest length of a node ID and of a cluster name.
	MaxNameBytes = 64
	// wireVersionLimit is the greatest wire version that a datagram can carry:
	// its header has four bits for the version.
	wireVersionLimit uint8 = 15
)

// The range of wire versions that this build supports.
const (
	MinWireVersion = release.MinWireVersion
	MaxWireVersion = release.MaxWireVersion
)

// LocalNode describes the node that opens a transport.
type LocalNode struct {
	// NodeID is the node's own ID: 1 to 64 bytes. Required.
	NodeID string
	// Cluster is the name of the node's cluster: 1 to 64 bytes. The transport
	// drops and counts datagrams of other clusters before it decodes them.
	// Required.
	Cluster string
	// WireMin and WireMax are the lowest and the highest wire version that the
	// node supports: 1 to 15. The defaults are MinWireVersion and
	// MaxWireVersion.
	WireMin, WireMax uint8
	// Logger receives the transport's messages to operators. The default logs
	// nothing.
	Logger *slog.Logger
	// OnReady, if set, is called after each arrival that Poll can return, and
	// by Close. It may run on any goroutine and must return at once. The only
	// method of the transport that it may call is Ready.
	//
	// Implementations pass it on as InboxConfig.OnReady, and the Inbox calls
	// it. They must not call it while they hold a lock that Poll takes.
	OnReady func()
	// Advertised returns the address that the node publishes for a network, or the zero value if it has none.
	// It may run on any goroutine. A transport uses it as its source address, or to tell peers that cannot see it.
	// The default is the address at which the transport listens.
	Advertised func(network string) netip.AddrPort
	// FilePrefix begins the paths of files that the transport keeps across restarts. The transport
	// appends the name of its network and an extension. The default is to keep no files.
	FilePrefix string
}

// Validate returns all problems of l, joined, or nil. Each problem names its
// field. The defaults count for wire versions that are 0.
func (l LocalNode) Validate() error {
	filled := l.WithDefaults()
	var problems []error
	if n := len(l.NodeID); n < 1 || n > MaxNameBytes {
		problems = append(problems, setting.Errorf("{NodeID} has %d bytes: give 1 to %d", n, MaxNameBytes))
	}
	if n := len(l.Cluster); n < 1 || n > MaxNameBytes {
		problems = append(problems, setting.Errorf("{Cluster} has %d bytes: give 1 to %d", n, MaxNameBytes))
	}
	if filled.WireMax > wireVersionLimit {
		problems = append(problems, fmt.Errorf("WireMax = %d: give at most %d", filled.WireMax, wireVersionLimit))
	}
	if filled.WireMin > filled.WireMax {
		problems = append(problems, fmt.Errorf("WireMin = %d is above WireMax = %d", filled.WireMin, filled.WireMax))
	}
	return errors.Join(problems...)
}

// WithDefaults returns l with the wire versions of this build in place of 0.
func (l LocalNode) WithDefaults() LocalNode {
	l.WireMin = cmp.Or(l.WireMin, MinWireVersion)
	l.WireMax = cmp.Or(l.WireMax, MaxWireVersion)
	return l
}

// SupportsVersion reports whether version is from WireMin to WireMax. l must
// have its defaults.
func (l LocalNode) SupportsVersion(version uint8) bool {
	return l.WireMin <= version && version <= l.WireMax
}
