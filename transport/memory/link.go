package memory

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// Jitter is the distribution of a link's random delay.
type Jitter uint8

const (
	// JitterUniform is a uniform distribution from 0 to Link.Spread.
	JitterUniform Jitter = iota
	// JitterExponential is an exponential distribution with the mean
	// Link.Spread, cut off at 20 × Spread. Rare envelopes are very late, as on
	// real networks.
	JitterExponential
)

// maxExponential is the greatest exponential delay, in means. One draw in 5·10⁸
// exceeds it.
const maxExponential = 20

// Link describes the path from one node to another. The zero Link delivers
// every envelope at the next Advance.
type Link struct {
	// Latency is the shortest travel time: 0 or more.
	Latency time.Duration
	// Spread sets the size of the random delay that is added to Latency: 0 or
	// more. It reorders envelopes if it is greater than the time between two
	// sends.
	Spread time.Duration
	// Jitter is the distribution of the random delay. The default is
	// JitterUniform.
	Jitter Jitter
	// Loss is the probability that an envelope is lost: 0 to 1.
	Loss float64
	// Duplicate is the probability that an envelope arrives twice: 0 to 1. Each
	// copy has its own random delay.
	Duplicate float64
}

// Validate returns all problems of l, joined, or nil. Each problem names its
// field.
func (l Link) Validate() error {
	var problems []error
	if l.Latency < 0 {
		problems = append(problems, setting.Errorf("{Latency} = %v: give 0 or more", l.Latency))
	}
	if l.Spread < 0 {
		problems = append(problems, setting.Errorf("{Spread} = %v: give 0 or more", l.Spread))
	}
	if l.Jitter > JitterExponential {
		problems = append(problems, fmt.Errorf("Jitter = %d: give JitterUniform or JitterExponential", l.Jitter))
	}
	if !isProbability(l.Loss) {
		problems = append(problems, setting.Errorf("{Loss} = %v: give a probability from 0 to 1", l.Loss))
	}
	if !isProbability(l.Duplicate) {
		problems = append(problems, setting.Errorf("{Duplicate} = %v: give a probability from 0 to 1", l.Duplicate))
	}
	return errors.Join(problems...)
}

func isProbability(x float64) bool { return x >= 0 && x <= 1 }

// drawDelay draws the travel time of one envelope.
func (l Link) drawDelay(rng *rand.Rand) time.Duration {
	if l.Spread <= 0 {
		return l.Latency
	}
	if l.Jitter == JitterExponential {
		return l.Latency + time.Duration(min(rng.ExpFloat64(), maxExponential)*float64(l.Spread))
	}
	return l.Latency + time.Duration(rng.Int64N(int64(l.Spread)))
}

// direction is the key of a link. The zero address stands for any node.
type direction struct {
	from, to netip.AddrPort
}

// matching returns the keys that match d, the most specific first.
func (d direction) matching() [4]direction {
	return [4]direction{d, {from: d.from}, {to: d.to}, {}}
}

// topology holds the links, cuts, holds and groups of a network. The code never
// ranges over its maps, because their order is random.
type topology struct {
	base Link
	// choose is nil without ChooseLinks.
	choose func(from, to netip.AddrPort) (Link, bool)
	links  map[direction]Link
	cuts   map[direction]struct{}
	holds  map[direction]struct{}
	group  map[netip.AddrPort]int
}

func newTopology(base Link) topology {
	return topology{
		base:  base,
		links: make(map[direction]Link),
		cuts:  make(map[direction]struct{}),
		holds: make(map[direction]struct{}),
	}
}

// link returns the most specific link that matches d, or the chosen link, or the base link.
func (t *topology) link(d direction) Link {
	if len(t.links) > 0 {
		for _, key := range d.matching() {
			if link, ok := t.links[key]; ok {
				return link
			}
		}
	}
	if t.choose != nil {
		if link, ok := t.choose(d.from, d.to); ok {
			return link
		}
	}
	return t.base
}

// isBlocked reports whether a partition or a cut stops envelopes in direction
// d.
func (t *topology) isBlocked(d direction) bool {
	if t.group != nil && t.group[d.from] != t.group[d.to] {
		return true
	}
	return matches(t.cuts, d)
}

// isHeld reports whether envelopes in direction d wait for Release.
func (t *topology) isHeld(d direction) bool { return matches(t.holds, d) }

func matches(set map[direction]struct{}, d direction) bool {
	if len(set) == 0 {
		return false
	}
	for _, key := range d.matching() {
		if _, ok := set[key]; ok {
			return true
		}
	}
	return false
}
