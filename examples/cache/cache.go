package main

import (
	"io"
	"net/http"
	"sync"
)

const maxValueBytes = 1 << 20

// cache has the values of the keys that this member holds or has a copy of. It implements
// sharded.Store.
type cache struct {
	mu     sync.Mutex
	values map[string][]byte
}

// Save returns a value for another member, or nil.
func (c *cache) Save(key string) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.values[key], nil
}

// Load sets a value that another member has saved. nil removes it.
func (c *cache) Load(key string, value []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if value == nil {
		delete(c.values, key)
	} else {
		c.values[key] = value
	}
	return nil
}

// ServeHTTP handles a request for a key. It runs on the member that holds the key.
func (c *cache) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := keyOf(r)
	switch r.Method {
	case http.MethodGet:
		value, _ := c.Save(key)
		if value == nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_, _ = w.Write(value)
	case http.MethodPut:
		value, _ := io.ReadAll(r.Body) // the service has read it, up to maxValueBytes
		_ = c.Load(key, value)
		w.WriteHeader(http.StatusNoContent)
	case http.MethodDelete:
		_ = c.Load(key, nil)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.WriteHeader(http.StatusMethodNotAllowed)
	}
}

func keyOf(r *http.Request) string { return r.PathValue("key") }

// count returns the number of values.
func (c *cache) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.values)
}
