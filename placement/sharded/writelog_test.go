package sharded

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// writeLog checks that a service loses no acknowledged write. A test tells it the writes and reads of a
// client. Each value of a key must be different, and "" stands for a key that does not exist. A key has one
// writer at a time. The zero value is ready to use.
//
//	end := writes.Begin("user-17", "blue")
//	status := put("user-17", "blue")
//	end(status == http.StatusNoContent)
//	…
//	err := writes.Read("user-17", get("user-17"))
type writeLog struct{ keys map[string]*written }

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

func (w *writeLog) of(key string) *written {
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
func (w *writeLog) Begin(key, value string) (end func(isAcknowledged bool)) {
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
func (w *writeLog) Lose(key string) {
	k := w.of(key)
	k.isLost = true
	k.losses++
}

// Read returns an error if a client must not read a value: it is older than an acknowledged write, or was
// never written.
func (w *writeLog) Read(key, value string) error {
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

// Keys returns all keys that were written or read, sorted.
func (w *writeLog) Keys() []string { return slices.Sorted(maps.Keys(w.keys)) }

func TestWriteLogFindsLostWrite(t *testing.T) {
	var w writeLog
	allows := func(when string, values map[string]bool) {
		t.Helper()
		for value, isAllowed := range values {
			if err := w.Read("k", value); (err == nil) != isAllowed {
				t.Errorf("%s: Read(%q) returned %v", when, value, err)
			}
		}
	}
	allows("before the first write", map[string]bool{"": true, "a": false})
	end := w.Begin("k", "a")
	allows("during a write", map[string]bool{"": true, "a": true})
	end(true)
	allows("after its acknowledgement", map[string]bool{"": false, "a": true})
	w.Begin("k", "b")(false)
	allows("after a failed write", map[string]bool{"": false, "a": true, "b": true})
	w.Begin("k", "c")(true)
	allows("a failed write can end late", map[string]bool{"": false, "a": false, "b": true, "c": true})
	w.Lose("k")
	allows("after a crash", map[string]bool{"": true, "a": true, "c": true, "d": false})
	w.Begin("k", "")(true)
	allows("after a deletion", map[string]bool{"": true, "a": false, "c": false})
}

func TestCrashWhileTheAnswerIsOnItsWay(t *testing.T) {
	var writes writeLog
	end := writes.Begin("key", "blue")
	writes.Lose("key")
	end(true)
	if err := writes.Read("key", ""); err != nil {
		t.Error(err)
	}
}

func TestUnansweredDeletionOutlastsAnAcknowledgedOne(t *testing.T) {
	for _, isFirstAcknowledged := range []bool{false, true} {
		var writes writeLog
		writes.Begin("key", "")(isFirstAcknowledged)
		writes.Begin("key", "")(true)
		writes.Begin("key", "blue")(true)
		if err := writes.Read("key", ""); (err != nil) != isFirstAcknowledged {
			t.Errorf("first deletion acknowledged: %t; Read returned %v", isFirstAcknowledged, err)
		}
	}
}
