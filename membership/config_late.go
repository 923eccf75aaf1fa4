package membership

// lateConfig is the part of inside by which package gossiper supplies what a Config has omitted. This package cannot, because it is
// deterministic and knows no transport.
type lateConfig struct{ c *Coordinator }

// NeedsSeed reports whether the Config has no seed, and the node knows no member that could rely on its generation.
func (s lateConfig) NeedsSeed() bool {
	return s.c.cfg.Seed == [2]uint64{} && len(s.c.table.Peers()) == 0
}

// SetSeed replaces the node's randomness, and the nonce that was drawn from it, before or after Join. With the same seed in each
// process, a node that starts a cluster would repeat its generation, so other members would miss the restart.
func (s lateConfig) SetSeed(seed [2]uint64) {
	c := s.c
	c.cfg.Seed = seed
	c.random = newRandomness(seed, c.cfg.ID)
	c.tokens = newTokenMint(c.random.secret)
	c.prober.order.rng = c.random.probeOrder
	previous := c.nonce
	c.nonce = c.random.sequence()
	if c.table.Self() != nil { // Join has started a cluster, and so a generation
		if !c.own.renewGeneration(0) {
			c.nonce = previous
		}
		return
	}
	// Joins may be waiting. By their nonce, the node recognizes one that comes back to it.
	for _, out := range c.outbox.out {
		out.Envelope.Generation = c.nonce
		if out.Envelope.Join != nil {
			out.Envelope.Join.Nonce = c.nonce
		}
	}
}

// LimitSizes keeps further envelopes within the largest size that the transport takes, unless that is too small for the protocol.
func (s lateConfig) LimitSizes(largest int) {
	if largest < minBudget {
		return
	}
	cfg := &s.c.cfg
	cfg.DatagramBudget = min(cfg.DatagramBudget, largest)
	cfg.MaxEnvelopeBytes = min(cfg.MaxEnvelopeBytes, largest)
}
