package sharded

import "sync"

// memoryStore is the Store of a Map that was given none.
type memoryStore struct {
	// values maps each key to its encoded value, a []byte that is never modified.
	values sync.Map
}

// Save implements Store.
func (m *memoryStore) Save(key string) ([]byte, error) {
	found, _ := m.values.Load(key)
	saved, _ := found.([]byte)
	return saved, nil
}

// Load implements Store.
func (m *memoryStore) Load(key string, saved []byte) error {
	if saved == nil {
		m.values.Delete(key)
	} else {
		m.values.Store(key, saved)
	}
	return nil
}
