package mesh

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// Defaults of both transports.
const (
	DefaultReloadInterval   = time.Minute
	DefaultMaxDatagramBytes = 1160
	DefaultQueueExpiry      = time.Second
	DefaultMaxConnections   = 2048
	DefaultMaxDialsInFlight = 32
	DefaultDialTimeout      = 5 * time.Second
	DefaultBackoffMin       = 250 * time.Millisecond
	DefaultBackoffMax       = 5 * time.Second
	DefaultIdleTimeout      = 3 * time.Minute
	DefaultHandshakeRate    = 200
)

// Config has the settings of a Mesh. Most are explained at the fields of quic.Config with the same names.
type Config struct {
	// Network is the name of the transport.
	Network   string
	LocalAddr netip.AddrPort
	Filter    transport.Filter
	// Certificates is nil for plaintext.
	Certificates *certs.Store
	// IsReliable is transport.Info.Reliable: connections are byte streams, which may pass through proxies. Each then
	// serves one address, and is confirmed by its handshake.
	IsReliable bool
	// SilenceLimit is the time without a packet from the peer, in addition to four round trips, after which a
	// connection is silent.
	SilenceLimit time.Duration
	// StreamQueueBytes bounds the large envelopes that wait on a connection: those of calls, and again the others.
	StreamQueueBytes int

	MaxDatagramBytes, MaxEnvelopeBytes  int
	QueueEnvelopes, QueueBytes          int
	QueueExpiry                         time.Duration
	MaxConnections, MaxDialsInFlight    int
	DialTimeout, BackoffMin, BackoffMax time.Duration
}

// CheckRange returns the problem of a field whose value is not from least to most, or nil.
func CheckRange[T cmp.Ordered](field string, value, least, most T) error {
	if value < least || value > most {
		return setting.Errorf("{"+field+"} = %v: give %v to %v", value, least, most)
	}
	return nil
}
