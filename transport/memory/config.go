package memory

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Defaults and bounds of NetworkConfig.
const (
	// DefaultDatagramBudget is the default of NetworkConfig.DatagramBudget. A
	// datagram of this size passes all usual paths.
	DefaultDatagramBudget = 1160
	// minDatagramBudget is the smallest NetworkConfig.DatagramBudget.
	minDatagramBudget = 64
	// DefaultMaxEnvelopeBytes is the default of NetworkConfig.MaxEnvelopeBytes.
	// It exceeds a datagram, like the limit of transports with streams.
	DefaultMaxEnvelopeBytes = 64 << 10
	// DefaultQueueEnvelopes is the default of NetworkConfig.QueueEnvelopes.
	DefaultQueueEnvelopes = 4096
)

// NetworkConfig is the configuration of a Network. The zero value describes a
// perfect network: every envelope arrives at the next Advance, in the order of
// sending.
type NetworkConfig struct {
	// Name is the name of the network in endpoints: 1 to 64 bytes. The default
	// is "memory". Nodes on several networks need different names for them.
	Name string
	// Seed determines all random numbers. Each transport has its own stream, so
	// the envelopes of one node do not change the fate of another node's
	// envelopes.
	Seed uint64
	// Link is the link between any two nodes, unless SetLink sets another one.
	Link Link
	// DatagramBudget is the Info.DatagramBudget of all nodes, in bytes: 64 to
	// MaxEnvelopeBytes. The default is 1,160.
	DatagramBudget int
	// MaxEnvelopeBytes is the Info.MaxEnvelopeBytes of all nodes:
	// DatagramBudget to 16 MiB. The default is 64 KiB or DatagramBudget,
	// whichever is greater.
	MaxEnvelopeBytes int
	// QueueEnvelopes is the number of envelopes that one node may have in
	// flight: 1 to 1<<20. Beyond it Send returns ErrQueueFull. The default is
	// 4,096.
	QueueEnvelopes int
	// ReportUnreachable makes an address without a node answer with
	// NoticeUnreachable, like a host that runs without the process. The notice
	// travels over the link in the reverse direction. By default such an
	// address is silent, like a host that is down.
	ReportUnreachable bool
	// VerifyIdentities makes the transports verify node IDs, as QUIC does. It
	// sets Inbound.Identity. If a node other than Outbound.ExpectedID is at the
	// target, the sender receives NoticeWrongIdentity.
	VerifyIdentities bool
}

// Validate returns all problems of c, joined, or nil. Each problem names its
// field.
func (c NetworkConfig) Validate() error {
	filled := c.withDefaults()
	var problems []error
	if err := c.Link.Validate(); err != nil {
		problems = append(problems, fmt.Errorf("Link: %w", err))
	}
	if len(c.Name) > transport.MaxNameBytes {
		problems = append(problems, fmt.Errorf("Name has %d bytes: give 1 to %d", len(c.Name), transport.MaxNameBytes))
	}
	if filled.DatagramBudget < minDatagramBudget || filled.DatagramBudget > filled.MaxEnvelopeBytes {
		problems = append(problems, setting.Errorf("{DatagramBudget} = %d: give %d to {MaxEnvelopeBytes} (%d)",
			c.DatagramBudget, minDatagramBudget, filled.MaxEnvelopeBytes))
	}
	if filled.MaxEnvelopeBytes > bounds.MaxMemoryEnvelopeBytes {
		problems = append(problems, setting.Errorf("{MaxEnvelopeBytes} = %d: give at most %d", c.MaxEnvelopeBytes, bounds.MaxMemoryEnvelopeBytes))
	}
	if filled.QueueEnvelopes < 1 || filled.QueueEnvelopes > bounds.MaxMemoryQueueEnvelopes {
		problems = append(problems, setting.Errorf("{QueueEnvelopes} = %d: give 1 to %d", c.QueueEnvelopes, bounds.MaxMemoryQueueEnvelopes))
	}
	return errors.Join(problems...)
}

func (c NetworkConfig) withDefaults() NetworkConfig {
	c.Name = cmp.Or(c.Name, NetworkName)
	c.DatagramBudget = cmp.Or(c.DatagramBudget, DefaultDatagramBudget)
	c.MaxEnvelopeBytes = cmp.Or(c.MaxEnvelopeBytes, max(DefaultMaxEnvelopeBytes, c.DatagramBudget))
	c.QueueEnvelopes = cmp.Or(c.QueueEnvelopes, DefaultQueueEnvelopes)
	return c
}

// Config is the configuration of one node's transport. It implements
// transport.Opener.
type Config struct {
	// Network is the network that the node joins. Required.
	Network *Network
	// Address is the address of the node. The default is the next free address
	// of 10.0.0.0/8, counted up from 10.0.0.1, with the port DefaultPort.
	Address netip.AddrPort
	// Filter permits or excludes peers by address. The default permits all.
	Filter transport.Filter
	// InboxSlots is the number of envelopes and notices that the node's inbox
	// holds: 1 to 1<<20. The default is 1,024.
	InboxSlots int
}

// DefaultPort is the port of the addresses that a network assigns.
const DefaultPort = 7946

var _ transport.Opener = Config{}

// Open connects the node to the network. If another node is open at
// Config.Address, it returns ErrAddressInUse.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	var problems []error
	if c.Network == nil {
		problems = append(problems, errors.New("Network is nil: create one with NewNetwork"))
	}
	if c.Address != (netip.AddrPort{}) {
		if _, err := transport.CanonicalTarget(c.Address); err != nil {
			problems = append(problems, setting.Errorf("{Address} = %v: give an address with a port at which peers can reach the node, or leave it empty", c.Address))
		}
	}
	problems = append(problems, c.Filter.Validate(), local.Validate())
	if err := errors.Join(problems...); err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	inbox, err := transport.NewInbox(transport.InboxConfig{
		Slots: c.InboxSlots, MaxEnvelopeBytes: c.Network.config.MaxEnvelopeBytes, OnReady: local.OnReady,
	})
	if err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	t := &Transport{network: c.Network, local: local.WithDefaults(), filter: c.Filter, inbox: inbox}
	if err := c.Network.attach(t, c.Address); err != nil {
		return nil, err
	}
	return t, nil
}

// ErrAddressInUse is returned by Config.Open if another node is open at
// Config.Address.
var ErrAddressInUse = errors.New("memory: address in use")
