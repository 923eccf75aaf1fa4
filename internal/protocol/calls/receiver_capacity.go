package calls

// This file shares a receiver's concurrency and memory, so that no method and no caller can block the others. Receiver.accept
// asks here before it stores a new call. Without room it defers the call: it replies "busy", and the caller retries.
//
// A call is active from its first request fragment until its handler returns. Its response then stays in a cache, in case the
// caller asks again. A request or response is large if it has more than one fragment.

const (
	// MaxRunning limits the active calls of one method. Callers without an active call of that method can use a reserve of the
	// same size.
	MaxRunning = 256
	// maxStoredBytes is the size of the response cache at which a receiver defers all new calls.
	maxStoredBytes = 32 << 20
	// callerBytes is the share of the cache at which a receiver defers the new calls of one caller.
	callerBytes = maxStoredBytes / 4
	// slotOverhead is the number of bytes that each stored call takes of the cache, besides its response.
	slotOverhead = 192
	// maxRequestBytes is the total size of active large requests at which a receiver defers further large requests.
	maxRequestBytes = MaxRunning * MaxBytes
	// spareCalls is the number of active calls that each method may have regardless of maxRequestBytes.
	spareCalls = 4
)

// usage is what one caller, or all callers together, take of a receiver.
type usage struct {
	active map[uint32]int
	// bytes is the size of the cached responses, plus slotOverhead for each stored call. So it is 0 only without stored calls.
	bytes int
	// largeResponses counts the large cached responses by method. It is kept only for single callers.
	largeResponses map[uint32]int
}

// addCount adds to the count of a method. It deletes a count that reaches 0, so an empty map means that nothing is counted.
func addCount(counts *map[uint32]int, method uint32, count int) {
	if *counts == nil {
		*counts = make(map[uint32]int)
	}
	(*counts)[method] += count
	if (*counts)[method] == 0 {
		delete(*counts, method)
	}
}

// capacity holds the totals of a receiver.
type capacity struct {
	// usage is the sum over all callers.
	usage
	// cappedBytes is like usage.bytes, but counts at most callerBytes for each caller. Handlers that were already running can
	// bring a caller above its share, and that excess must not stop other callers.
	cappedBytes int
	// requestBytes is the estimated size of the large requests of all active calls.
	requestBytes int
}

// hasRoomForCall reports whether a caller may begin another call of a method.
func (c *capacity) hasRoomForCall(caller *usage, method uint32) bool {
	limit := MaxRunning
	if caller.active[method] == 0 {
		limit += MaxRunning // the reserve
	}
	return c.active[method] < limit
}

// hasBytes reports whether the response cache has room for another call of a caller.
func (c *capacity) hasBytes(caller *usage, method uint32) bool {
	if c.cappedBytes >= maxStoredBytes {
		return false
	}
	// If large responses have filled the caller's share, only the methods that returned them must wait.
	isFilledByOtherMethods := len(caller.largeResponses) > 0 && caller.largeResponses[method] == 0
	return caller.bytes < callerBytes || isFilledByOtherMethods
}

// hasRequestBytes reports whether there is room for another large request of a method.
func (c *capacity) hasRequestBytes(method uint32) bool {
	return c.requestBytes < maxRequestBytes || c.active[method] < spareCalls
}

// isLow reports whether memory is low: more than half of the response cache is in use.
func (c *capacity) isLow() bool { return c.bytes > maxStoredBytes/2 }

// addActive counts the call in a slot as active (count is 1), or as no longer active (count is -1).
func (c *capacity) addActive(s *slot, count int) {
	addCount(&c.active, s.method, count)
	addCount(&s.session.usage.active, s.method, count)
	c.requestBytes += count * s.requestBytes
}

// addBytes adds to a caller's part of the response cache. bytes is negative for a removal.
func (c *capacity) addBytes(caller *usage, bytes int) {
	c.cappedBytes += min(caller.bytes+bytes, callerBytes) - min(caller.bytes, callerBytes)
	c.bytes += bytes
	caller.bytes += bytes
}
