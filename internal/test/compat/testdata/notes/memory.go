package main

import "sync"

// memory is a sharded.Store.
type memory struct{ texts sync.Map }

func (m *memory) Save(key string) ([]byte, error) {
	if text, ok := m.texts.Load(key); ok {
		return []byte(text.(string)), nil
	}
	return nil, nil
}

func (m *memory) Load(key string, saved []byte) error {
	if saved == nil {
		m.texts.Delete(key)
	} else {
		m.texts.Store(key, string(saved))
	}
	return nil
}
