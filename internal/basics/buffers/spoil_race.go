//go:build race

package buffers

// spoil overwrites a buffer, so that tests notice a use after Put.
func spoil(b []byte) { copy(b, make([]byte, len(b))) }
