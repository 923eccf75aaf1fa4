package membership

import (
	"cmp"
	"fmt"
)

// This file completes a Config with the properties of the transport. This package knows no transport, so gossiper.New, which
// has both, passes them in. That can be before or after Join, but is before the first step.

// transportFit is the part of inside that package gossiper uses.
type transportFit struct {
	c *Coordinator
	// givenBudget is Config.DatagramBudget before the defaults.
	givenBudget int
	// givenMaxBytes is Config.MaxEnvelopeBytes before the defaults.
	givenMaxBytes int
}

// NeedsTransport reports whether the Config has left the sizes to the transport.
func (f transportFit) NeedsTransport() bool { return f.givenBudget == 0 }

// FitTransport takes DatagramBudget, MaxEnvelopeBytes, Partners and ReliableNetworks from offered, unless they were set.
func (f transportFit) FitTransport(offered Config) error {
	if offered.DatagramBudget < minBudget {
		return fmt.Errorf("its DatagramBudget is %d bytes: the protocol needs at least %d", offered.DatagramBudget, minBudget)
	}
	cfg := &f.c.cfg
	largest := max(offered.MaxEnvelopeBytes, offered.DatagramBudget)
	cfg.MaxEnvelopeBytes = min(cmp.Or(f.givenMaxBytes, largest), largest)
	cfg.DatagramBudget = min(offered.DatagramBudget, cfg.MaxEnvelopeBytes, maxBudget)
	if len(cfg.ReliableNetworks) == 0 && cfg.MaxEnvelopeBytes == largest {
		cfg.ReliableNetworks = offered.ReliableNetworks
	}
	if offered.Partners && !cfg.Partners {
		cfg.Partners = true
		f.c.pace = newPace(cfg, f.c.table)
	}
	return nil
}
