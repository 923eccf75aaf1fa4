package transport

import "testing"

func TestStringCacheLastsWhileGossipArrives(t *testing.T) {
	var c stringCache
	if c.forEnvelope(maxProbeBytes) != nil {
		t.Error("a probe has created a cache")
	}
	cache := c.forEnvelope(maxProbeBytes + 1)
	for i := range 3 * (spareWindow + 1) {
		bytes := maxProbeBytes
		if i%(spareWindow+1) == 0 {
			bytes = 1000
		}
		if got := c.forEnvelope(bytes); got == nil || got != cache {
			t.Fatalf("envelope %d has another cache, or none", i)
		}
	}
	if c.forEnvelope(maxProbeBytes) != nil {
		t.Errorf("the cache remains after more than %d probes", spareWindow)
	}
}
