package tcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// NetworkName is the name of this transport in endpoints and in transport.Info.
const NetworkName = "tcp"

// Config configures the TCP transport. It implements transport.Opener. Listen or Listener is required, and either
// the three files or Insecure. Open copies the Config.
type Config struct {
	// Listen is the address at which the node accepts connections. Port 0 lets the system choose a port. 0.0.0.0 means
	// all IPv4 addresses, and :: all IPv6 and IPv4 addresses.
	Listen netip.AddrPort
	// Listener replaces the socket that Open would bind to Listen. Its address and those of its connections must be
	// a *net.TCPAddr. If Open succeeds, the transport owns Listener and closes it.
	Listener net.Listener
	// Dial replaces net.Dialer.DialContext, for example to go through a SOCKS proxy.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// CertFile, KeyFile and CAFile are the PEM files with the node's certificate, its private key, and the certificate
	// authorities. They are the same as for package quic.
	CertFile, KeyFile, CAFile string
	// CRLFile optionally contains the certificate revocation lists of the CAs, in PEM or DER, as for package quic.
	CRLFile string
	// ReloadInterval is the time between checks of the files for changes. Default 1 min, range 1 s to 24 h.
	ReloadInterval time.Duration
	// PostQuantum enables the hybrid key exchange X25519MLKEM768 with peers that have it too.
	PostQuantum bool
	// Insecure turns TLS off, for a service mesh that encrypts and authenticates the connections. Whoever reaches the port
	// can then act as any member. Nodes with and without it refuse each other.
	Insecure bool

	// Filter selects the addresses with which the node communicates. An incoming connection counts with the address of its
	// socket, which behind a proxy is that of the proxy.
	Filter transport.Filter
	// InboxSlots is the number of received envelopes and notices that can wait for Poll. Default
	// 1,024, range 1 to 1,048,576.
	InboxSlots int
	// MaxConnections bounds the number of connected peers. Above it, the least recently used connection is closed.
	// The default is 2,048, or an eighth of the process's limit of open files if that is less. Range 2 to 65,536.
	MaxConnections int
	// DialTimeout bounds the duration of a handshake, in both directions. Default 5 s, range 100 ms to 30 s.
	DialTimeout time.Duration
	// IdleTimeout closes a connection over which nothing has arrived for this time. Default 3 min, range 1 s to 2 h.
	IdleTimeout time.Duration
}

// CertificateError reports a problem with one of the files of a Config.
//
//	type CertificateError struct {
//		Field, File string // the name of the Config field, and its value
//		Err         error  // the cause, such as fs.ErrNotExist
//		Advice      string // the remedy
//	}
//
//	func (e *CertificateError) Error() string // the field, the file, the cause and the advice
//	func (e *CertificateError) Unwrap() error // the cause
type CertificateError = certs.CertificateError

// withDefaults returns a copy of c in which defaults replace zero fields.
func (c Config) withDefaults() Config {
	c.ReloadInterval = cmp.Or(c.ReloadInterval, mesh.DefaultReloadInterval)
	c.InboxSlots = cmp.Or(c.InboxSlots, transport.DefaultInboxSlots)
	c.MaxConnections = cmp.Or(c.MaxConnections, shareOfFiles(8, mesh.DefaultMaxConnections))
	c.DialTimeout = cmp.Or(c.DialTimeout, mesh.DefaultDialTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, mesh.DefaultIdleTimeout)
	return c
}

// shareOfFiles returns a fraction of the limit of open files, from 2 to most. A peer takes up to three sockets, and
// with the handshakes, about half of the files stay for the service.
func shareOfFiles(divisor, most uint64) int { return int(min(max(fileLimit()/divisor, 2), most)) }

// Validate returns all problems of c, joined. Each one names its field. It does not read the files.
func (c Config) Validate() error {
	problems := []error{c.validateSocket()}
	if !c.Insecure {
		problems = append(problems, c.certificates().Validate()...)
	} else if c.CertFile != "" || c.KeyFile != "" || c.CAFile != "" || c.PostQuantum {
		problems = append(problems, setting.Errorf("{Insecure} turns TLS off: remove it, or remove {CertFile}, {KeyFile}, {CAFile} and {PostQuantum}"))
	} else if c.CRLFile != "" {
		problems = append(problems, setting.Errorf("{Insecure} turns TLS off, so no peer is revoked: remove it, or remove {CRLFile}"))
	}
	if err := c.Filter.Validate(); err != nil {
		problems = append(problems, fmt.Errorf("Filter: %w", err))
	}
	c = c.withDefaults()
	return errors.Join(append(problems,
		mesh.CheckRange("ReloadInterval", c.ReloadInterval, bounds.MinReloadInterval, bounds.MaxReloadInterval),
		mesh.CheckRange("InboxSlots", c.InboxSlots, 1, bounds.MaxInboxSlots),
		mesh.CheckRange("MaxConnections", c.MaxConnections, bounds.MinConnections, bounds.MaxConnections),
		mesh.CheckRange("DialTimeout", c.DialTimeout, bounds.MinDialTimeout, bounds.MaxDialTimeout),
		mesh.CheckRange("IdleTimeout", c.IdleTimeout, bounds.MinIdleTimeout, bounds.MaxIdleTimeout),
	)...)
}

func (c Config) validateSocket() error {
	switch {
	case c.Listener == nil:
		return bind.Validate(c.Listen)
	case c.Listen.IsValid():
		return setting.Errorf("{Listen} = %v and Listener are both set: remove one", c.Listen)
	case !addrPort(c.Listener.Addr()).IsValid():
		return fmt.Errorf("Listener has the address %v: give one with a *net.TCPAddr", c.Listener.Addr())
	}
	return nil
}

// CheckFiles returns the error that Open would return for the certificates and the key of a node, and
// logs its warnings if the node has a logger. hearsay.Config.CheckFiles calls it.
func (c Config) CheckFiles(node transport.LocalNode) error {
	if c.Insecure {
		return nil
	}
	return setting.OfTransport(NetworkName, c.certificates().CheckFiles(node))
}

func (c Config) certificates() certs.Config {
	return certs.Config{Network: NetworkName, CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: c.CAFile, CRLFile: c.CRLFile, ReloadInterval: c.ReloadInterval, PostQuantum: c.PostQuantum}
}
