package calls

const (
	// MaxRunning limits the calls of one method that a receiver is handling or reassembling at the same time. Callers
	// with no such call can use a reserve of the same size.
	MaxRunning = 256
	// maxStoredBytes is the size of the response cache at which a receiver defers new calls, and callerBytes the size
	// at which it defers those of one caller. Each occupied slot counts as slotOverhead bytes plus its response.
	maxStoredBytes = 32 << 20
	callerBytes    = maxStoredBytes / 4
	slotOverhead   = 192
	// maxRequestBytes is the size of the large requests at which a receiver defers more, except for methods with fewer than
	// sparePlaces calls.
	maxRequestBytes = MaxRunning * MaxBytes
	sparePlaces     = 4
)

// usage is what one caller, or all together, take of a receiver.
type usage struct {
	// places counts the incomplete requests and running handlers of each method that has any.
	places map[uint32]int
	// bytes is the size of the cached responses.
	bytes int
	// large counts those of several fragments, for each method of a caller that has any.
	large map[uint32]int
}

// addCount changes the count of a method, in a map that has no zeros.
func addCount(counts *map[uint32]int, method uint32, count int) {
	if *counts == nil {
		*counts = make(map[uint32]int)
	}
	(*counts)[method] += count
	if (*counts)[method] == 0 {
		delete(*counts, method)
	}
}

// capacity shares a receiver, so that no method and no caller can block the others.
type capacity struct {
	usage
	// counted is the sum of the callers' bytes, each up to callerBytes. Handlers that were already running can
	// bring a caller above that, which must not stop the others.
	counted int
	// requestBytes is the size of the requests that have a place.
	requestBytes int
}

// hasPlace reports whether a caller may begin another call of a method.
func (c *capacity) hasPlace(caller *usage, method uint32) bool {
	taken := c.places[method]
	return taken < MaxRunning || caller.places[method] == 0 && taken < 2*MaxRunning
}

// hasBytes reports whether the response cache has room for another call of a caller. Its large responses block only their
// own methods.
func (c *capacity) hasBytes(caller *usage, method uint32) bool {
	return (caller.bytes < callerBytes || len(caller.large) > 0 && caller.large[method] == 0) && c.counted < maxStoredBytes
}

// hasRequestBytes reports whether there is room for another large request of a method.
func (c *capacity) hasRequestBytes(method uint32) bool {
	return c.requestBytes < maxRequestBytes || c.places[method] < sparePlaces
}

// isLow reports whether half of the response cache is in use.
func (c *capacity) isLow() bool { return c.bytes > maxStoredBytes/2 }

func (c *capacity) addPlaces(s *slot, count int) {
	addCount(&c.places, s.method, count)
	addCount(&s.session.usage.places, s.method, count)
	c.requestBytes += count * s.requestBytes
}

func (c *capacity) addBytes(caller *usage, bytes int) {
	c.counted += min(caller.bytes+bytes, callerBytes) - min(caller.bytes, callerBytes)
	c.bytes += bytes
	caller.bytes += bytes
}
