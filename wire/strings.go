package wire

import (
	"encoding/binary"
	"hash/maphash"
	"sync/atomic"
	"unicode/utf8"
)

// The size of a StringCache.
const (
	cacheSets   = 127 // with one more, a cache exceeds an allocation of 4 KiB
	cacheWays   = 4
	maxCacheLen = 64
)

// StringCache keeps recently decoded strings: about 500 strings of at most 64 bytes.
// Decoders use it through Limits.Strings and allocate only strings that it does not have.
// This helps with values such as node IDs, which have another position in each message. A
// string that is not in the cache costs one additional allocation.
//
// A StringCache is safe for concurrent use.
type StringCache struct {
	seed maphash.Seed
	// next selects the string that a full set replaces.
	next atomic.Uint32
	sets [cacheSets][cacheWays]atomic.Pointer[string]
}

// NewStringCache returns an empty cache.
func NewStringCache() *StringCache {
	return &StringCache{seed: maphash.MakeSeed()}
}

// get returns s as a string, or false if s is not UTF-8. All strings in the cache are UTF-8.
func (c *StringCache) get(s []byte) (string, bool) {
	set := &c.sets[maphash.Bytes(c.seed, s)%cacheSets]
	free := -1
	for i := range set {
		known := set[i].Load()
		if known == nil {
			free = i
		} else if *known == string(s) {
			return *known, true
		}
	}
	if !utf8.Valid(s) {
		return "", false
	}
	if free < 0 {
		free = int(c.next.Add(1) % cacheWays)
	}
	fresh := string(s)
	set[free].Store(&fresh)
	return fresh, true
}

// String returns s as a string, or false if s is not UTF-8. Generated code calls it if the
// value of a field changes.
func (b *Budget) String(s []byte) (string, bool) {
	if b.strings != nil && len(s) <= maxCacheLen {
		return b.strings.get(s)
	}
	if !isShortASCII(s) && !utf8.Valid(s) {
		return "", false
	}
	return string(s), true
}

// isShortASCII reports whether s is ASCII of 8 to 64 bytes, as most names and addresses are. utf8.Valid reads the last
// bytes one by one, which takes most of its time for such a string. Here the last word overlaps the one before it.
func isShortASCII(s []byte) bool {
	if len(s) < 8 || len(s) > 64 {
		return false
	}
	bits := binary.LittleEndian.Uint64(s[len(s)-8:])
	for ; len(s) > 8; s = s[8:] {
		bits |= binary.LittleEndian.Uint64(s)
	}
	return bits&0x8080808080808080 == 0
}
