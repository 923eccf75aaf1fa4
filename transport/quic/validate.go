package quic

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// Validate returns all problems of c, joined. Each one names its field. It does not
// read the files.
func (c Config) Validate() error {
	filled := c.withDefaults()
	var problems []error
	add := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	switch {
	case c.Conn != nil && c.Listen.IsValid():
		add(fmt.Errorf("Listen = %v and Conn are both set: remove one", c.Listen))
	case c.Conn != nil:
		_, err := localAddress(c.Conn)
		add(err)
	default:
		add(bind.Validate(c.Listen))
	}
	problems = append(problems, c.certificates().Validate()...)
	if err := c.Filter.Validate(); err != nil {
		add(fmt.Errorf("Filter: %w", err))
	}

	add(mesh.CheckRange("HandshakeRate", filled.HandshakeRate, 1, MaxHandshakeRate))
	add(mesh.CheckRange("MaxDatagramBytes", filled.MaxDatagramBytes, MinMaxDatagramBytes, MaxMaxDatagramBytes))
	add(mesh.CheckRange("MaxEnvelopeBytes", filled.MaxEnvelopeBytes, filled.MaxDatagramBytes, MaxMaxEnvelopeBytes))
	add(mesh.CheckRange("QueueEnvelopes", filled.QueueEnvelopes, 1, MaxQueueEnvelopes))
	add(mesh.CheckRange("QueueBytes", filled.QueueBytes, MinQueueBytes, MaxQueueBytes))
	add(mesh.CheckRange("InboxSlots", filled.InboxSlots, 1, transport.MaxInboxSlots))
	add(mesh.CheckRange("StreamBytes", filled.StreamBytes, filled.MaxEnvelopeBytes, MaxStreamBytes))
	add(mesh.CheckRange("MaxConnections", filled.MaxConnections, MinMaxConnections, MaxMaxConnections))
	add(mesh.CheckRange("MaxDialsInFlight", filled.MaxDialsInFlight, 1, MaxMaxDialsInFlight))

	add(mesh.CheckRange("ReloadInterval", filled.ReloadInterval, MinReloadInterval, MaxReloadInterval))
	add(mesh.CheckRange("QueueExpiry", filled.QueueExpiry, MinQueueExpiry, MaxQueueExpiry))
	add(mesh.CheckRange("StreamTimeout", filled.StreamTimeout, MinStreamTimeout, MaxStreamTimeout))
	add(mesh.CheckRange("DialTimeout", filled.DialTimeout, MinDialTimeout, MaxDialTimeout))
	add(mesh.CheckRange("BackoffMin", filled.BackoffMin, MinBackoff, MaxBackoff))
	add(mesh.CheckRange("BackoffMax", filled.BackoffMax, filled.BackoffMin, MaxBackoff))
	idle := cmp.Or(c.IdleTimeout, DefaultIdleTimeout)
	add(mesh.CheckRange("IdleTimeout", idle, MinIdleTimeout, MaxIdleTimeout))
	if c.KeepAlive != 0 {
		add(mesh.CheckRange("KeepAlive", c.KeepAlive, MinKeepAlive, idle/2))
	}
	return errors.Join(problems...)
}
