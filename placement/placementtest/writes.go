package placementtest

import (
	"fmt"
	"maps"
	"slices"
)

// Writes checks that a service loses no acknowledged write. A test tells it the writes and reads of a
// client. Each value of a key must be different, and "" stands for a key that does not exist. A key has one
// writer at a time. The zero value is ready to use.
//
//	end := writes.Begin("user-17", "blue")
//	status := put("user-17", "blue")
//	end(status == http.StatusNoContent)
//	…
//	err := writes.Read("user-17", get("user-17"))
type Writes struct{ keys map[string]*written }

// written has the history of a key.
type written struct {
	// last is the last acknowledged value.
	last string
	// open has the values whose writes are not acknowledged, and so may still take effect.
	open []string
	// all has every value whose write has begun.
	all []string
	// isLost is true if last may have been lost, so that reads may return older values.
	isLost bool
	// losses counts the calls of Lose.
	losses int
}

func (w *Writes) of(key string) *written {
	if w.keys == nil {
		w.keys = map[string]*written{}
	}
	if w.keys[key] == nil {
		w.keys[key] = &written{}
	}
	return w.keys[key]
}

// Begin notes that a client writes a value. Call end with the result. A write without an
// acknowledgement may take effect at any time, or never. So after such a deletion, Read always accepts
// that the key is missing: go on with a new key.
func (w *Writes) Begin(key, value string) (end func(isAcknowledged bool)) {
	k := w.of(key)
	k.open = append(k.open, value)
	k.all = append(k.all, value)
	losses := k.losses
	return func(isAcknowledged bool) {
		if isAcknowledged {
			// If Lose was called during the write, the replicas may have crashed just after they acknowledged it.
			k.last = value
			k.isLost = k.losses > losses
			// All deletions have the same value, and an earlier one may still be open.
			if i := slices.Index(k.open, value); i >= 0 {
				k.open = slices.Delete(k.open, i, i+1)
			}
		}
	}
}

// Lose records that a key's last value may be lost because all its replicas crashed. Until the next write, a read
// may return any older value, or none.
func (w *Writes) Lose(key string) {
	k := w.of(key)
	k.isLost = true
	k.losses++
}

// Read returns an error if a client must not read a value: it is older than an acknowledged write, or was
// never written.
func (w *Writes) Read(key, value string) error {
	k := w.of(key)
	if value == k.last || slices.Contains(k.open, value) {
		return nil
	}
	isEarlierState := value == "" || slices.Contains(k.all, value)
	if k.isLost && isEarlierState {
		return nil
	}
	return fmt.Errorf("key %q: read %q after %q was acknowledged", key, value, k.last)
}

// Last returns the last acknowledged value of a key.
func (w *Writes) Last(key string) string { return w.of(key).last }

// Keys returns all keys that were written or read, sorted.
func (w *Writes) Keys() []string { return slices.Sorted(maps.Keys(w.keys)) }
