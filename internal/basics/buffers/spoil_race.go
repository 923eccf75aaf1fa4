//go:build race

package buffers

// spoil overwrites a buffer, so that tests notice a use after Put.
func spoil(b []byte) { copy(b[:cap(b)], make([]byte, cap(b))) }
