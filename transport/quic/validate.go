package quic

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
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
		add(setting.Errorf("{Listen} = %v and Conn are both set: remove one", c.Listen))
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

	add(mesh.CheckRange("HandshakeRate", filled.HandshakeRate, 1, bounds.MaxQUICHandshakeRate))
	add(mesh.CheckRange("MaxDatagramBytes", filled.MaxDatagramBytes, bounds.MinQUICDatagramBytes, bounds.MaxQUICDatagramBytes))
	add(mesh.CheckRange("MaxEnvelopeBytes", filled.MaxEnvelopeBytes, filled.MaxDatagramBytes, bounds.MaxQUICEnvelopeBytes))
	add(mesh.CheckRange("QueueEnvelopes", filled.QueueEnvelopes, 1, bounds.MaxQUICQueueEnvelopes))
	add(mesh.CheckRange("QueueBytes", filled.QueueBytes, bounds.MinQUICQueueBytes, bounds.MaxQUICQueueBytes))
	add(mesh.CheckRange("InboxSlots", filled.InboxSlots, 1, bounds.MaxInboxSlots))
	add(mesh.CheckRange("StreamBytes", filled.StreamBytes, filled.MaxEnvelopeBytes, bounds.MaxQUICStreamBytes))
	add(mesh.CheckRange("MaxConnections", filled.MaxConnections, bounds.MinConnections, bounds.MaxConnections))
	add(mesh.CheckRange("MaxDialsInFlight", filled.MaxDialsInFlight, 1, bounds.MaxQUICDialsInFlight))

	add(mesh.CheckRange("ReloadInterval", filled.ReloadInterval, bounds.MinReloadInterval, bounds.MaxReloadInterval))
	add(mesh.CheckRange("QueueExpiry", filled.QueueExpiry, bounds.MinQUICQueueExpiry, bounds.MaxQUICQueueExpiry))
	add(mesh.CheckRange("StreamTimeout", filled.StreamTimeout, bounds.MinQUICStreamTimeout, bounds.MaxQUICStreamTimeout))
	add(mesh.CheckRange("DialTimeout", filled.DialTimeout, bounds.MinDialTimeout, bounds.MaxDialTimeout))
	add(mesh.CheckRange("BackoffMin", filled.BackoffMin, bounds.MinQUICBackoff, bounds.MaxQUICBackoff))
	add(mesh.CheckRange("BackoffMax", filled.BackoffMax, filled.BackoffMin, bounds.MaxQUICBackoff))
	idle := cmp.Or(c.IdleTimeout, DefaultIdleTimeout)
	add(mesh.CheckRange("IdleTimeout", idle, bounds.MinIdleTimeout, bounds.MaxIdleTimeout))
	if c.KeepAlive != 0 {
		add(mesh.CheckRange("KeepAlive", c.KeepAlive, bounds.MinQUICKeepAlive, idle/2))
	}
	return errors.Join(problems...)
}
