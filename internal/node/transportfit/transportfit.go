// Package transportfit derives the settings of the protocol that depend on the transport. Neither package membership nor
// package transport knows the other, so hearsay.Start and gossiper.New connect them with this one.
package transportfit

import (
	"fmt"
	"reflect"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Config returns cfg with the properties of a transport.
func Config(info transport.Info, cfg membership.Config) membership.Config {
	cfg.Partners = info.HasConnections
	cfg.DatagramBudget = info.DatagramBudget
	cfg.MaxEnvelopeBytes = info.MaxEnvelopeBytes
	for network, part := range info.ByNetwork() {
		if part.Reliable && part.MaxEnvelopeBytes >= calls.WholeEnvelopeBytes { // large calls can travel whole
			cfg.ReliableNetworks = append(cfg.ReliableNetworks, network)
		}
	}
	return cfg
}

// Coordinator gives the properties of a transport to a *membership.Coordinator whose Config has no DatagramBudget. It ignores
// other implementations, and a transport that tells no sizes.
func Coordinator(t transport.Transport, coordinator any) error {
	c, ok := coordinator.(*membership.Coordinator)
	if !ok || !private.Of(c).NeedsTransport() {
		return nil
	}
	info := infoOf(t)
	if info.DatagramBudget == 0 {
		return nil
	}
	if err := private.Of(c).FitTransport(Config(info, membership.Config{})); err != nil {
		return fmt.Errorf("the Transport is too small: %w", err)
	}
	return nil
}

// infoOf returns the zero value for a test double. Tests that were written for release 0.4 expect no call of Info: their
// generated mock would fail the test, and a stub without the method panics.
func infoOf(t transport.Transport) transport.Info {
	if reflect.ValueOf(t).MethodByName("EXPECT").IsValid() {
		return transport.Info{}
	}
	defer func() { _ = recover() }()
	return t.Info()
}
