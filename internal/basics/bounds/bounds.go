// Package bounds has the ranges of the settings that several packages check, such as a Config and the reader of configuration
// files. The comment of each field gives its range in numbers, so change both. A missing minimum is 1, or another setting.
package bounds

import "time"

// The node.
const (
	MinSeedInterval, MaxSeedInterval = time.Second, time.Hour
	MaxStartAloneAfter               = 24 * time.Hour
	MinTickInterval, MaxTickInterval = 10 * time.Millisecond, 10 * time.Second
	MaxLeaveTimeout                  = 10 * time.Minute
)

// The protocol.
const (
	MinProbeInterval, MaxProbeInterval = 10 * time.Millisecond, time.Minute
	// MinGossipInterval is also the minimum of the topology interval.
	MinGossipInterval   = time.Millisecond
	MaxTopologyInterval = time.Minute
	// After MaxReapAfter, a node forgets a dead member in any case.
	MinReapAfter, MaxReapAfter = time.Second, 7 * 24 * time.Hour

	MinStateBudget, MaxStateBudget               = 1 << 10, 32 << 20
	MinStateMemory, MaxStateMemory               = 1 << 20, 1 << 30
	MinTombstoneRetention, MaxTombstoneRetention = time.Minute, 30 * 24 * time.Hour
)

// Several transports.
const (
	MaxInboxSlots                        = 1 << 20
	MinReloadInterval, MaxReloadInterval = time.Second, 24 * time.Hour
	MinConnections, MaxConnections       = 2, 65_536
	MinDialTimeout, MaxDialTimeout       = 100 * time.Millisecond, 30 * time.Second
	MinIdleTimeout, MaxIdleTimeout       = time.Second, 2 * time.Hour
)

// UDP.
const (
	// An envelope above MaxUDPDatagramBytes does not fit into an Ethernet frame.
	MaxUDPDatagramBytes = 1400
	// With all headers, MaxUDPJumboBytes fits an MTU of 9,000 bytes.
	MaxUDPJumboBytes = 8900
	// MaxUDPReceiveBytes is the size of a jumbo frame.
	MaxUDPReceiveBytes = 9000

	MaxUDPSendQueue                      = 1 << 16
	MinUDPBufferBytes, MaxUDPBufferBytes = 4 << 10, 1 << 30
	MinUDPSenders, MaxUDPSenders         = 16, 1 << 20
	MaxUDPUnknownSourceRate              = 10_000_000
)

// QUIC.
const (
	MinQUICDatagramBytes, MaxQUICDatagramBytes = 512, 1160
	MaxQUICEnvelopeBytes                       = 16 << 20
	MaxQUICQueueEnvelopes                      = 65_536
	MinQUICQueueBytes, MaxQUICQueueBytes       = 1160, 1 << 30
	MinQUICQueueExpiry, MaxQUICQueueExpiry     = 10 * time.Millisecond, time.Minute
	MaxQUICStreamBytes                         = 1 << 30
	MinQUICStreamTimeout, MaxQUICStreamTimeout = 100 * time.Millisecond, time.Minute
	MaxQUICDialsInFlight                       = 1024
	MinQUICBackoff, MaxQUICBackoff             = time.Millisecond, 10 * time.Minute
	MinQUICKeepAlive                           = time.Second
	MaxQUICHandshakeRate                       = 100_000
)

// The memory transport.
const (
	MaxMemoryEnvelopeBytes  = 16 << 20
	MaxMemoryQueueEnvelopes = 1 << 20
)
