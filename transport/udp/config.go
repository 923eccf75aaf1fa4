package udp

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// Defaults of the fields of Config, and the smallest datagram.
const (
	// DefaultMaxDatagramBytes is the default of Config.MaxDatagramBytes. With all
	// headers it makes a packet of at most 1,280 bytes, which every IPv6 path and
	// every common tunnel carries.
	DefaultMaxDatagramBytes = 1160
	// MinMaxDatagramBytes is the minimum of Config.MaxDatagramBytes. The largest
	// parts of an envelope need this size. A program that wraps datagrams must leave that much room.
	MinMaxDatagramBytes = 512

	// DefaultReceiveMaxBytes is the default of Config.ReceiveMaxBytes. It is enough
	// for every value of a peer's MaxDatagramBytes.
	DefaultReceiveMaxBytes = bounds.MaxUDPDatagramBytes

	// DefaultSendQueue is the default of Config.SendQueue.
	DefaultSendQueue = 1024

	// DefaultBufferBytes is the default of Config.ReadBufferBytes and
	// Config.WriteBufferBytes. It holds 3,600 datagrams of 1,200 bytes.
	DefaultBufferBytes = 4 << 20

	// DefaultSenders is the default of Config.Senders.
	DefaultSenders = 1 << 14

	// DefaultUnknownSourceRate is the default of Config.UnknownSourceRate.
	DefaultUnknownSourceRate = 1000

	// DefaultReloadInterval is the default of Config.ReloadInterval.
	DefaultReloadInterval = 10 * time.Second
)

// Config is the configuration of a UDP transport. It implements transport.Opener.
//
// Set either Listen or Conn, and one of KeyFile, Keys and Insecure. On a loopback address, you
// can omit all three: the transport then uses a key that only the user of this process can
// read. For every other field, the zero value stands for the default.
type Config struct {
	// Listen is the address to bind. Use :: for all addresses of this host, IPv4 and
	// IPv6, 0.0.0.0 for its IPv4 addresses, or one of its addresses. On a system
	// without IPv6, :: stands for 0.0.0.0. With port 0 the system chooses a port.
	// Listen is required unless Conn is set.
	Listen netip.AddrPort
	// Conn is a connection to use instead of a new socket that is bound to Listen. Use it
	// for a socket from a service manager (net.FilePacketConn), for special socket
	// options (net.ListenConfig), or to simulate a network in a test. Its LocalAddr must
	// be a *net.UDPAddr.
	//
	// If Open succeeds, the transport owns Conn, and Close closes it. If Open fails,
	// Conn stays open and belongs to the caller. Use a Conn for one Open only.
	//
	// A *net.UDPConn is used like a socket that the transport has opened. With any
	// other type, the transport calls only ReadFrom, WriteTo, LocalAddr and Close.
	// Then each datagram costs a call and an allocation, and neither notices nor
	// DropKernel are available. Close must unblock a pending ReadFrom or WriteTo.
	// Deadlines are not used.
	Conn net.PacketConn
	// KeyFile is the name of a file with the keys of the cluster. "hearsay keygen"
	// creates it, and ReadKeyFile describes its format. The transport reloads the
	// file when it changes.
	KeyFile string
	// ReloadInterval is the time between two checks whether KeyFile has changed.
	// Default 10 s, range 1 s to 24 h.
	ReloadInterval time.Duration
	// Keys holds the keys of the cluster, for programs that do not use a KeyFile.
	// The program may change the keyring at any time.
	Keys *Keyring
	// Insecure allows the transport to start without keys. Datagrams are then sent
	// in plaintext, and anyone who can reach the port can act as a member.
	Insecure bool
	// Plaintext selects whether a node with keys sends and accepts plaintext. Use it only
	// to encrypt a running cluster; the package documentation lists the steps. Until all
	// nodes reject plaintext, anyone who can reach a port can act as a member. Default
	// PlaintextRefuse.
	Plaintext Plaintext
	// Senders is the number of senders whose datagrams are remembered, so that a replayed
	// datagram is dropped. A sender that restarts counts as a new one. Each sender takes
	// about 1.3 KB of memory. Use at least twice the size of the largest cluster. Default
	// 16,384, range 16 to 1,048,576.
	Senders int
	// UnknownSourceRate is the number of datagrams per second that are accepted from the
	// unknown addresses of one /24 or /64 prefix. All prefixes together may send 16 times
	// as many. An address becomes known when an authentic datagram arrives from it, or
	// when the node sends an envelope with an ExpectedID to it. Datagrams above the limit
	// count as DropRateLimited. Default 1,000, range 1 to 10,000,000.
	//
	// The total limit is also the maximum number of new senders per second, because
	// source addresses can be forged.
	UnknownSourceRate int
	// MaxDatagramBytes is the largest encoded envelope that Send accepts, in bytes
	// and without the header of the datagram. An envelope is sent as one datagram,
	// which is never fragmented. Default 1,160, range 512 to 1,400.
	MaxDatagramBytes int
	// JumboBytes is the largest envelope of a large call on a network with jumbo frames:
	// 100 less than the MTU. A member gets such envelopes only while it acknowledges probes
	// of this size, which needs the setting there too. Only Linux sends them. Default 0 for
	// none, range twice MaxDatagramBytes to 8,900.
	JumboBytes int
	// ReceiveMaxBytes is the largest encoded envelope that is received, in bytes, unless
	// JumboBytes is greater. Larger ones count as DropOversize. Default 1,400, range
	// MaxDatagramBytes to 9,000.
	ReceiveMaxBytes int
	// SendQueue is the number of datagrams that can wait to be written. If the queue
	// is full, Send returns ErrQueueFull. Calls cannot take all of it: see "Bursts" in
	// the package documentation. Default 1,024, range 1 to 65,536.
	SendQueue int
	// InboxSlots is the number of received envelopes and notices that can wait for
	// Poll. See transport.InboxConfig for its default and range.
	InboxSlots int
	// ReadBufferBytes is the size of the socket's receive buffer. If the system
	// grants less, the transport logs a warning. Default 4 MiB, range 4 KiB to 1 GiB.
	ReadBufferBytes int
	// WriteBufferBytes is the size of the socket's send buffer. If the system grants
	// less, the transport logs a warning. Default 4 MiB, range 4 KiB to 1 GiB.
	WriteBufferBytes int
	// Filter selects the addresses with which the node exchanges datagrams.
	Filter transport.Filter
}

var _ transport.Opener = Config{}

// Validate returns all errors in c, joined. Each error names its field.
func (c Config) Validate() error {
	filled := c.withDefaults()
	var problems []error
	if c.Conn != nil {
		if c.Listen.IsValid() {
			problems = append(problems, setting.Errorf("{Listen} = %v and Conn are both set: remove one", c.Listen))
		}
		if _, ok := socket.LocalAddress(c.Conn); !ok {
			problems = append(problems, fmt.Errorf("Conn is bound to %T %[1]v: give a connection whose LocalAddr is a *net.UDPAddr", c.Conn.LocalAddr()))
		}
	} else if !c.Listen.IsValid() {
		problems = append(problems, setting.Errorf("{Listen} is not set: give the address to bind, such as [::]:7946 for all addresses of this host"))
	} else if c.Listen.Addr().Unmap().IsMulticast() {
		problems = append(problems, setting.Errorf("{Listen} = %v is a multicast address: give an address of this host", c.Listen))
	}
	problems = append(problems, c.validateKeys())
	if d := filled.ReloadInterval; d < bounds.MinReloadInterval || d > bounds.MaxReloadInterval {
		problems = append(problems, setting.Errorf("{ReloadInterval} = %v: give %v to %v, or 0 for %v",
			d, bounds.MinReloadInterval, bounds.MaxReloadInterval, DefaultReloadInterval))
	}
	for _, field := range []struct {
		name                 string
		given, value, lo, hi int
	}{
		{"MaxDatagramBytes", c.MaxDatagramBytes, filled.MaxDatagramBytes, MinMaxDatagramBytes, bounds.MaxUDPDatagramBytes},
		{"ReceiveMaxBytes", c.ReceiveMaxBytes, filled.ReceiveMaxBytes, filled.MaxDatagramBytes, bounds.MaxUDPReceiveBytes},
		{"SendQueue", c.SendQueue, filled.SendQueue, 1, bounds.MaxUDPSendQueue},
		{"InboxSlots", c.InboxSlots, filled.InboxSlots, 1, bounds.MaxInboxSlots},
		{"Senders", c.Senders, filled.Senders, bounds.MinUDPSenders, bounds.MaxUDPSenders},
		{"UnknownSourceRate", c.UnknownSourceRate, filled.UnknownSourceRate, 1, bounds.MaxUDPUnknownSourceRate},
		{"ReadBufferBytes", c.ReadBufferBytes, filled.ReadBufferBytes, bounds.MinUDPBufferBytes, bounds.MaxUDPBufferBytes},
		{"WriteBufferBytes", c.WriteBufferBytes, filled.WriteBufferBytes, bounds.MinUDPBufferBytes, bounds.MaxUDPBufferBytes},
	} {
		if field.value < field.lo || field.value > field.hi {
			problems = append(problems, setting.Errorf("{"+field.name+"} = %d: give %d to %d", field.given, field.lo, field.hi))
		}
	}
	if least := 2 * filled.MaxDatagramBytes; c.JumboBytes != 0 && (c.JumboBytes < least || c.JumboBytes > bounds.MaxUDPJumboBytes) {
		problems = append(problems, setting.Errorf("{JumboBytes} = %d: give %d to %d, or 0 for none",
			c.JumboBytes, least, bounds.MaxUDPJumboBytes))
	}
	if err := c.Filter.Validate(); err != nil {
		problems = append(problems, fmt.Errorf("Filter: %w", err))
	}
	return errors.Join(problems...)
}

// validateKeys checks that exactly one of KeyFile, Keys and Insecure is set, or none
// on loopback, and that Plaintext fits.
func (c Config) validateKeys() error {
	switch {
	case !slices.Contains([]Plaintext{"", PlaintextSend, PlaintextAccept, PlaintextRefuse}, c.Plaintext):
		return setting.Errorf("{Plaintext} = %q: give %q, %q or %q", c.Plaintext, PlaintextSend, PlaintextAccept, PlaintextRefuse)
	case c.KeyFile != "" && c.Keys != nil:
		return setting.Errorf("{KeyFile} and Keys are both set: remove one")
	case c.Insecure && (c.KeyFile != "" || c.Keys != nil):
		return setting.Errorf("{Insecure} is set and there are keys: remove one of them; " +
			"to encrypt a running plaintext cluster, remove {Insecure} and begin with {Plaintext} = \"send\"")
	case c.Insecure && c.Plaintext != "":
		return setting.Errorf("{Plaintext} is set without keys: replace {Insecure} by the cluster's keys, or remove {Plaintext}")
	case c.Keys != nil && c.Keys.isEmpty():
		return fmt.Errorf("Keys: %w: create the keyring with NewKeyring", ErrNoKey)
	case c.usesUserKey() && c.Plaintext != "":
		return setting.Errorf("{Plaintext} is set without keys: give the cluster's keys in {KeyFile}, or remove {Plaintext}")
	case c.Insecure, c.KeyFile != "", c.Keys != nil, c.usesUserKey():
		return nil
	}
	return setting.Errorf("{KeyFile} is not set: %w: give the file with the cluster's keys, which \"hearsay keygen -file FILE\" creates, "+
		"or set {Insecure} to true to use plaintext on a network that you trust", ErrNoKey)
}

func (c Config) withDefaults() Config {
	c.ReloadInterval = cmp.Or(c.ReloadInterval, DefaultReloadInterval)
	c.Plaintext = cmp.Or(c.Plaintext, PlaintextRefuse)
	c.MaxDatagramBytes = cmp.Or(c.MaxDatagramBytes, DefaultMaxDatagramBytes)
	c.ReceiveMaxBytes = cmp.Or(c.ReceiveMaxBytes, DefaultReceiveMaxBytes)
	c.SendQueue = cmp.Or(c.SendQueue, DefaultSendQueue)
	c.InboxSlots = cmp.Or(c.InboxSlots, transport.DefaultInboxSlots)
	c.Senders = cmp.Or(c.Senders, DefaultSenders)
	c.UnknownSourceRate = cmp.Or(c.UnknownSourceRate, DefaultUnknownSourceRate)
	c.ReadBufferBytes = cmp.Or(c.ReadBufferBytes, DefaultBufferBytes)
	c.WriteBufferBytes = cmp.Or(c.WriteBufferBytes, DefaultBufferBytes)
	return c
}
