package udp

import (
	"cmp"
	"crypto/fips140"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// Open reads the keys, binds the socket unless Config.Conn is set, and starts to
// receive. The transport runs two goroutines until Close, and a third one if
// Config.KeyFile is set.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	if err := errors.Join(c.Validate(), local.Validate()); err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	t, err := c.withDefaults().open(local.WithDefaults(), socket.New)
	if err != nil {
		return nil, setting.OfTransport(NetworkName, err)
	}
	return t, nil
}

// newSocket is socket.New, or another function in tests.
type newSocket func(net.PacketConn, socket.Options) (socket.Socket, error)

// open opens a transport with a valid configuration that has no missing values.
func (c Config) open(local transport.LocalNode, newSocket newSocket) (*Transport, error) {
	logger := cmp.Or(local.Logger, slog.New(slog.DiscardHandler)).With("transport", NetworkName)
	problems := knownProblems
	if c.usesUserKey() {
		keys, err := NewKeyring(userKey(userKeyFolders(), logger))
		if err != nil {
			return nil, err
		}
		c.Keys, problems = keys, problemsWithUserKey()
	}
	format, file, err := c.format(local, logger)
	if err != nil {
		return nil, err
	}
	c.ReceiveMaxBytes = max(c.ReceiveMaxBytes, c.JumboBytes)
	inbox, err := transport.NewInbox(transport.InboxConfig{
		Slots: c.InboxSlots, MaxEnvelopeBytes: c.ReceiveMaxBytes, OnReady: local.OnReady,
	})
	if err != nil {
		return nil, err
	}
	conn, err := c.connection()
	if err != nil {
		return nil, err
	}
	bound, _ := socket.LocalAddress(conn) // Validate has checked that of Conn
	logger = logger.With("local", bound.String())
	if system, ok := conn.(*net.UDPConn); ok {
		c.setBuffers(system, logger)
	}
	s, err := newSocket(conn, socket.Options{
		MaxBytes: c.ReceiveMaxBytes + format.Overhead(),
		Lost:     func(datagrams uint32) { inbox.CountDrops(transport.DropKernel, uint64(datagrams)) },
		// A service manager keeps its socket for the next process, which may not expect coalesced datagrams.
		MayCoalesce: c.Conn == nil,
	})
	if err != nil {
		if c.Conn == nil {
			err = errors.Join(err, conn.Close())
		}
		return nil, fmt.Errorf("prepare the socket: %w", err)
	}
	if (c.Insecure || c.Plaintext != PlaintextRefuse) && !bound.Addr().IsLoopback() {
		logger.Warn("udp transport accepts plaintext: anyone who can reach the port can act as a member")
	}
	t := newTransport(c, local, conn, bound, s, format, inbox)
	t.keys, t.keyFile, t.mismatches = c.Keys, file, mismatch.NewLog(logger)
	t.knownProblems = problems
	if file != nil {
		t.keys = file.keys
	}
	t.start()
	return t, nil
}

// errFIPSOnly is the error of a node with keys in a process that permits only approved
// cryptography. The nonce of a datagram is in its header, and this mode permits only nonces that
// the cipher draws itself, or those of TLS.
var errFIPSOnly = errors.New("GODEBUG=fips140=only does not permit the encryption of the UDP transport: " +
	"use the QUIC transport, or set GODEBUG=fips140=on")

// format returns the format of datagrams. It also returns the key file to watch, or
// nil if the keys do not come from a file.
func (c Config) format(local transport.LocalNode, logger *slog.Logger) (frame.Format, *keyFile, error) {
	switch {
	case c.Insecure:
		return frame.NewPlain(local), nil, nil
	case fips140.Enforced():
		return nil, nil, errFIPSOnly
	case c.Keys != nil:
		return c.formatWithKeys(local, c.Keys), nil, nil
	}
	file, err := openKeyFile(c.KeyFile, logger)
	if err != nil {
		return nil, nil, setting.Errorf("{KeyFile}: %w", err)
	}
	return c.formatWithKeys(local, file.keys), file, nil
}

func (c Config) formatWithKeys(local transport.LocalNode, keys *Keyring) frame.Format {
	sealed := frame.NewSealed(local, &keys.current, frame.Options{
		Sessions: c.Senders, NewSessionsPerSecond: fullRatePrefixes * float64(c.UnknownSourceRate),
	})
	if c.Plaintext == PlaintextRefuse {
		return sealed
	}
	return frame.NewMixed(sealed, frame.NewPlain(local), c.Plaintext == PlaintextSend)
}

// connection returns Conn, or a new socket that is bound to Listen.
func (c Config) connection() (net.PacketConn, error) {
	if c.Conn != nil {
		return c.Conn, nil
	}
	conn, err := bind.UDP(c.Listen)
	switch {
	case err == nil:
		return conn, nil
	case socket.IsAddressInUse(err):
		err = setting.Errorf("{Listen} = %v: the port is in use: stop the other process, or choose another port (0 lets the system choose): %w", c.Listen, err)
	case oserror.Is(err, syscall.EADDRNOTAVAIL):
		err = setting.Errorf("{Listen} = %v: this host does not have the address: give one of its addresses, or [::]:%d for all of them: %w", c.Listen, c.Listen.Port(), err)
	case oserror.Is(err, syscall.EACCES):
		err = setting.Errorf("{Listen} = %v: not permitted: choose a port above 1023, or grant the privilege: %w", c.Listen, err)
	default:
		err = setting.Errorf("{Listen} = %v: %w", c.Listen, err)
	}
	return nil, err
}

// setBuffers requests the configured buffer sizes and logs a warning for each size
// that the system does not grant. Without the warning the problem is hard to find:
// a buffer that is too small loses datagrams only in a burst.
func (c Config) setBuffers(conn *net.UDPConn, logger *slog.Logger) {
	for _, row := range []struct {
		field, limit string
		buffer       socket.Buffer
		requested    int
	}{
		{"ReadBufferBytes", "net.core.rmem_max", socket.ReadBuffer, c.ReadBufferBytes},
		{"WriteBufferBytes", "net.core.wmem_max", socket.WriteBuffer, c.WriteBufferBytes},
	} {
		granted, err := socket.SetBuffer(conn, row.buffer, row.requested)
		switch {
		case err != nil:
			logger.Warn("udp socket buffer not set", "field", row.field, "requested", row.requested, "error", err)
		case granted < row.requested:
			logger.Warn("udp socket buffer is smaller than requested: raise the system's limit or lower the field",
				"field", row.field, "requested", row.requested, "granted", granted, "limit", row.limit)
		}
	}
}
