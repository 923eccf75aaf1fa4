package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// Settings is a valid configuration. The public type of this name documents the exported fields.
type Settings struct {
	Node                 hearsay.Config
	SeedsFile            string
	Transport            string
	AdditionalTransports []string
	UDP                  udp.Config
	QUIC                 quic.Config
	TCP                  tcp.Config
	Memory               Memory
	Warnings             []Problem

	// agent is the table of the section agent, or nil in any other program.
	agent []Setting

	// listen and tls have the common settings for Values. The transports have inherited copies.
	listen netip.AddrPort
	tls    tlsValues

	// built has the transports that Config has returned. It is nil in a struct literal.
	built *builtTransports

	// inherited maps the keys of settings to those from which they have their value.
	inherited map[string]string

	warned     *sync.Once
	places     map[string]place
	directory  string
	emptyFiles []string
	shared     *sharedNetwork
}

// sharedNetwork is the simulated network of a Settings and its copies.
type sharedNetwork struct {
	once    sync.Once
	network *memory.Network
	err     error
}

// network returns the simulated network, which the first call creates.
func (s *Settings) network() (*memory.Network, error) {
	s.shared.once.Do(func() { s.shared.network, s.shared.err = memory.NewNetwork(s.Memory.Network) })
	return s.shared.network, s.shared.err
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

func newSettings(agent AgentTable, directory string) *Settings {
	s := &Settings{directory: directory, warned: new(sync.Once), shared: new(sharedNetwork), built: new(builtTransports)}
	if agent != nil {
		s.agent = agent()
	}
	setDefaults(s, table(s))
	return s
}

// setDefaults gives settings their fixed defaults.
func setDefaults(s *Settings, rows []Setting) {
	for _, row := range rows {
		if row.defaultValue == "" || row.isDefaultComputed {
			continue
		}
		if err := row.set(s, []string{row.defaultValue}); err != nil {
			panic(fmt.Sprintf("BUG: the default of %s: %v", row.key, err))
		}
	}
}

// Config returns the configuration of a node with the selected transports, and with the program's own in Node.
// The first call logs the warnings to Node.Logger, or else to the default logger.
func (s *Settings) Config() (hearsay.Config, error) {
	cmp.Or(s.warned, new(sync.Once)).Do(s.logWarnings)
	node := s.Node
	if err := s.setTransports(&node); err != nil {
		return hearsay.Config{}, err
	}
	if node.Resolver == nil && s.SeedsFile != "" {
		node.Resolver = discovery.File{Path: s.SeedsFile, Port: DefaultPort}
	}
	node.DataDir, node.StateFile = s.Expand(node.DataDir), s.Expand(node.StateFile)
	return node, node.Validate()
}

// transports returns the names of all transports on which the node listens.
func (s *Settings) transports() []string {
	return append([]string{s.Transport}, s.AdditionalTransports...)
}

// uses reports whether the node listens on a transport.
func (s *Settings) uses(name string) bool { return slices.Contains(s.transports(), name) }

func (s *Settings) opener(name string) (transport.Opener, error) {
	switch name {
	case "udp":
		return s.UDP, nil
	case "quic":
		return s.quicConfig(), nil
	case "tcp":
		return s.tcpConfig(), nil
	case "memory":
		network, err := s.network()
		if err != nil {
			return nil, err
		}
		node := s.Memory.Node
		node.Network = network
		return node, nil
	}
	return nil, fmt.Errorf("config: transport is %q: give one of %s", name, strings.Join(transportNames, ", "))
}

// quicConfig returns the QUIC settings with expanded file names.
func (s *Settings) quicConfig() quic.Config {
	c := s.QUIC
	c.CertFile, c.KeyFile, c.CAFile = s.Expand(c.CertFile), s.Expand(c.KeyFile), s.Expand(c.CAFile)
	c.CRLFile = s.Expand(c.CRLFile)
	return c
}

// tcpConfig returns the TCP settings with expanded file names.
func (s *Settings) tcpConfig() tcp.Config {
	c := s.TCP
	c.CertFile, c.KeyFile, c.CAFile = s.Expand(c.CertFile), s.Expand(c.KeyFile), s.Expand(c.CAFile)
	c.CRLFile = s.Expand(c.CRLFile)
	return c
}

// Expand replaces the placeholder {node_id} in a file name. The result is the
// name that "hearsay cert" gives to the files of the node.
func (s *Settings) Expand(name string) string {
	return strings.ReplaceAll(name, "{node_id}", devca.FileName(s.Node.NodeID))
}

// Network returns the simulated network that all nodes of this configuration
// share, or nil if the transport is not memory. memory.Drive delivers the
// messages on it.
func (s *Settings) Network() (*memory.Network, error) {
	if s.Transport != "memory" {
		return nil, nil
	}
	return s.network()
}

// Directory returns where relative names start: the directory of the configuration files, or "." without one.
func (s *Settings) Directory() string { return s.directory }

// IsFromFlag reports whether a flag has given an entry of a list.
func (s *Settings) IsFromFlag(key string, entry int) bool {
	return s.places[key].entries[entry].at.where() == sourceFlag
}

// LabelOf returns the start of an error about an entry of a list: its file and line, if it has them, and the key.
func (s *Settings) LabelOf(key string, entry int) string {
	at := s.places[key].entries[entry].at
	if at.Line == 0 {
		return key
	}
	at.Line = max(at.Line, s.places[key].entries[entry].node.Line)
	return at.where() + ": " + key
}

// EmptyFiles returns the files that have only white space.
func (s *Settings) EmptyFiles() []string { return s.emptyFiles }

// resolvePath resolves a relative file name against the directory of the
// configuration file.
func (s *Settings) resolvePath(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.directory, name)
}

// parseSeed returns a seed with its port, or an error if it is not a valid address.
func parseSeed(seed string) (string, error) {
	seed = discovery.WithPort(seed, DefaultPort)
	if _, err := discovery.Seeds(seed); err != nil {
		return "", errors.New(strings.TrimPrefix(err.Error(), "discovery: seed "))
	}
	return seed, nil
}
