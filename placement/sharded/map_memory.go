package sharded

import (
	"hash/maphash"
	"maps"
	"sync"
)

// memoryStore is the Store of a Map that was given none. The zero value is empty. It is no sync.Map, whose several objects for each
// key would cost the garbage collector a seventh of the time of a put.
type memoryStore struct {
	stripes [64]memoryStripe
}

// memoryStripe has a part of the keys, so that requests seldom wait for each other.
type memoryStripe struct {
	mu sync.Mutex
	// values has encoded values, which are never modified.
	values map[string][]byte
	// deletions counts the keys that were removed from values. A Go map keeps their room.
	deletions int
}

var stripeSeed = maphash.MakeSeed()

func (m *memoryStore) stripeOf(key string) *memoryStripe {
	return &m.stripes[maphash.String(stripeSeed, key)%uint64(len(m.stripes))]
}

// Save implements Store.
func (m *memoryStore) Save(key string) ([]byte, error) {
	s := m.stripeOf(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[key], nil
}

// Load implements Store.
func (m *memoryStore) Load(key string, saved []byte) error {
	s := m.stripeOf(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if saved == nil {
		delete(s.values, key)
		s.deletions++
	}
	if s.values == nil || s.deletions > 2*len(s.values) {
		smaller := make(map[string][]byte, len(s.values))
		maps.Copy(smaller, s.values)
		s.values, s.deletions = smaller, 0
	}
	if saved != nil {
		s.values[key] = saved
	}
	return nil
}
