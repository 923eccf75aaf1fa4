package transport

import "github.com/hearsay-gossip/hearsay/wire"

// maxProbeBytes is the greatest encoded size of an envelope that counts as a probe or an ack, which have no strings.
const maxProbeBytes = 48

// stringCache is the string cache of an inbox. Gossip names the same nodes again and again, but an idle cluster names
// none. So the cache is released after spareWindow probes and acks in a row.
type stringCache struct {
	cache    *wire.StringCache
	usesLeft int
}

// forEnvelope returns the cache for an envelope of an encoded size, or nil.
func (c *stringCache) forEnvelope(bytes int) *wire.StringCache {
	switch {
	case bytes > maxProbeBytes:
		c.usesLeft = spareWindow
		if c.cache == nil {
			c.cache = wire.NewStringCache()
		}
	case c.usesLeft > 0:
		c.usesLeft--
	default:
		c.cache = nil
	}
	return c.cache
}
