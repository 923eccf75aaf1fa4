package mesh

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/certs"
)

// Config has the settings of a Mesh. Most are explained at the fields of quic.Config with the same names.
type Config struct {
	// Network is the name of the transport.
	Network   string
	LocalAddr netip.AddrPort
	Filter    transport.Filter
	// Certificates is nil for plaintext.
	Certificates *certs.Store
	// IsReliable is transport.Info.Reliable.
	IsReliable bool
	// SilenceLimit is the time without a packet from the peer, in addition to four round trips, after which a
	// connection is silent.
	SilenceLimit time.Duration

	MaxDatagramBytes, MaxEnvelopeBytes  int
	QueueEnvelopes, QueueBytes          int
	QueueExpiry                         time.Duration
	MaxConnections, MaxDialsInFlight    int
	DialTimeout, BackoffMin, BackoffMax time.Duration
}

// CheckRange returns the problem of a field whose value is not from least to most, or nil.
func CheckRange[T cmp.Ordered](field string, value, least, most T) error {
	if value < least || value > most {
		return fmt.Errorf("%s = %v: give %v to %v", field, value, least, most)
	}
	return nil
}
