package placementtest_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/placement/placementtest"
)

func TestWritesFindLostWrite(t *testing.T) {
	var w placementtest.Writes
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
	var writes placementtest.Writes
	end := writes.Begin("key", "blue")
	writes.Lose("key")
	end(true)
	if err := writes.Read("key", ""); err != nil {
		t.Error(err)
	}
}

func TestUnansweredDeletionOutlastsAnAcknowledgedOne(t *testing.T) {
	for _, isFirstAcknowledged := range []bool{false, true} {
		var writes placementtest.Writes
		writes.Begin("key", "")(isFirstAcknowledged)
		writes.Begin("key", "")(true)
		writes.Begin("key", "blue")(true)
		if err := writes.Read("key", ""); (err != nil) != isFirstAcknowledged {
			t.Errorf("first deletion acknowledged: %t; Read returned %v", isFirstAcknowledged, err)
		}
	}
}
