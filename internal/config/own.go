package config

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// This file lets Settings.Config keep the transports that a program has put into Settings.Node. A program may also assign
// the result of Config to Node, change a setting and call Config again. Those transports must follow the settings, so Config
// remembers which ones it has built.

// builtTransports is the set of transports that a Settings and its copies have built. It is safe for concurrent use.
type builtTransports struct {
	// fingerprints has the results of fingerprint as its keys.
	fingerprints sync.Map
}

// builtWithoutLoad serves all Settings that are struct literals.
var builtWithoutLoad builtTransports

// fingerprint identifies the configuration of a transport. Neither == nor reflect.DeepEqual can compare all of them, because
// they have slices and functions.
func fingerprint(opener transport.Opener) [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%#v", opener))
}

// isProgramsOwn reports whether the program has created or changed a transport.
func (b *builtTransports) isProgramsOwn(opener transport.Opener) bool {
	switch opener.(type) {
	case nil:
		return false
	case udp.Config, quic.Config, tcp.Config, memory.Config:
		_, isBuilt := b.fingerprints.Load(fingerprint(opener))
		return !isBuilt
	}
	return true
}

// setTransports gives a copy of s.Node the selected transports and the program's own, with their advertised addresses.
func (s *Settings) setTransports(node *hearsay.Config) error {
	built := s.built
	if built == nil {
		built = &builtWithoutLoad
	}
	var openers []transport.Opener
	names, hasOwn := s.transports(), built.isProgramsOwn(node.Transport)
	if hasOwn {
		openers, names = append(openers, node.Transport), s.AdditionalTransports
	}
	var ownAdditional []transport.Opener
	for _, opener := range node.AdditionalTransports {
		if built.isProgramsOwn(opener) {
			ownAdditional, hasOwn = append(ownAdditional, opener), true
		}
	}
	for _, name := range names {
		opener, err := s.opener(name)
		if err != nil {
			return err
		}
		built.fingerprints.Store(fingerprint(opener), nil)
		openers = append(openers, opener)
	}
	node.Transport, node.AdditionalTransports = openers[0], append(openers[1:], ownAdditional...)

	node.AdvertiseBy = maps.Clone(node.AdvertiseBy)
	maps.DeleteFunc(node.AdvertiseBy, func(name string, _ netip.AddrPort) bool {
		_, isFromSection := s.places[name+".advertise"]
		mayBeForOwn := hasOwn && !isFromSection // only Open tells the name of a transport
		return !s.uses(name) && !mayBeForOwn
	})
	return nil
}
