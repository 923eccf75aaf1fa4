package config

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// DefaultPort is the port of a node whose configuration has no address.
const DefaultPort = config.DefaultPort

// Settings is a valid configuration. The caller may change its fields before it
// calls Config.
type Settings struct {
	// Node contains all settings except those of the transports. Load leaves its Transport
	// and AdditionalTransports empty, for the program's own; see Config.
	Node hearsay.Config
	// SeedsFile is the file for Node.Resolver. It has no effect if Node.Resolver
	// is set.
	SeedsFile string
	// Transport selects UDP, QUIC, TCP or Memory: "udp", "quic", "tcp" or "memory".
	Transport string
	// AdditionalTransports are further transports on which the node listens: "udp",
	// "quic" or "tcp".
	AdditionalTransports []string
	// UDP, QUIC and TCP contain what they inherit from the settings listen and tls.
	UDP udp.Config
	// QUIC contains file names in which the placeholder {node_id} is not yet
	// replaced.
	QUIC quic.Config
	// TCP also contains the placeholder. If the node uses TCP, Load has filled in the
	// settings that it inherits from QUIC and UDP.
	TCP    tcp.Config
	Memory Memory
	// Warnings lists settings that are valid but probably mistaken.
	Warnings []Problem

	// loaded is the result of the reader, which also has the sources and the shared network.
	loaded config.Settings
}

// Memory configures a simulated network within one process.
type Memory struct {
	// Network configures the links between the nodes.
	Network memory.NetworkConfig
	// Node configures the node's connection to the network. Config sets its field
	// Network.
	Node memory.Config
	// Interval is the time between two deliveries.
	Interval time.Duration
}

// Config returns the configuration of a node with the selected transports. To
// start several nodes, change Node.NodeID and call Config again for each. With
// the memory transport, all nodes share one network, which the first call
// creates. After Load, Config fails only if the caller has made a setting
// invalid.
//
// A transport that the program has put into Node.Transport takes the place of the one
// that Transport selects, and those in Node.AdditionalTransports are added. Unchanged
// transports from an earlier result of Config are built again from the settings.
//
// The first call logs the warnings to Node.Logger, or else to the default logger.
func (s *Settings) Config() (hearsay.Config, error) {
	return s.current().Config()
}

// Network returns the simulated network that all nodes of this configuration
// share, or nil if the transport is not memory. memory.Drive delivers the
// messages on it.
func (s *Settings) Network() (*memory.Network, error) {
	return s.current().Network()
}

// Value is the effective value of a setting, formatted for display.
type Value struct {
	// Key is the name of the setting, such as "udp.listen".
	Key string
	// Text is the parsed value, with strings and file names in quotes. If the node computes the default at
	// run time, Text describes that default instead.
	Text string
	// Source is "file:line", the name of an environment variable, "flag" or "default". For a setting that
	// is inherited, it is the key of the other setting, such as "tls.cert_file". A merged value has all
	// its sources: "a.yaml:3 + flag" for a list, or "b.yaml:1 (overrides a.yaml:1)".
	Source string
}

// Values returns the settings of the node and its active transports, in the order of the configuration
// reference. They contain no secrets, because settings refer to keys only by file name.
func (s *Settings) Values() []Value {
	var all []Value
	for _, value := range s.current().Values() {
		all = append(all, Value(value))
	}
	return all
}

// publicSettings converts the settings of the reader.
func publicSettings(s *config.Settings) *Settings {
	return &Settings{
		Node:                 s.Node,
		SeedsFile:            s.SeedsFile,
		Transport:            s.Transport,
		AdditionalTransports: s.AdditionalTransports,
		UDP:                  s.UDP,
		QUIC:                 s.QUIC,
		TCP:                  s.TCP,
		Memory:               Memory(s.Memory),
		Warnings:             convert[Problem](s.Warnings),
		loaded:               *s,
	}
}

// current returns the settings of the reader with the caller's changes.
func (s *Settings) current() *config.Settings {
	c := s.loaded
	c.Node = s.Node
	c.SeedsFile = s.SeedsFile
	c.Transport = s.Transport
	c.AdditionalTransports = s.AdditionalTransports
	c.UDP = s.UDP
	c.QUIC = s.QUIC
	c.TCP = s.TCP
	c.Memory = config.Memory(s.Memory)
	c.Warnings = convert[config.Problem](s.Warnings)
	return &c
}
