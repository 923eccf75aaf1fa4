package sharded

import (
	"fmt"
	"testing"
)

func TestScopeHasTheKeysThatMayDiffer(t *testing.T) {
	const keys = 1000
	var own, other entries
	for i := range keys {
		e := entry{key: fmt.Sprint(i), version: version{1, 1}, sum: 7}
		own.set(e)
		other.set(e)
	}
	own.set(entry{key: "0", version: version{1, 3}, sum: 7})
	own.set(entry{key: "1", version: version{1, 1}, sum: 8})
	own.remove("2")
	other.remove("3")
	for _, side := range []*entries{&own, &other} {
		side.set(entry{key: "4", version: version{1, 1}, sum: unknownSum})
	}
	found, count := own.differences(other.buckets()), 0
	for i := range keys {
		if found.has(fmt.Sprint(i)) {
			count++
		} else if i <= 4 {
			t.Errorf("the scope lacks key %d", i)
		}
	}
	if count > 5*3*keysPerBucket || other.unreadable != 1 {
		t.Errorf("the scope has %d keys, and %d are unreadable", count, other.unreadable)
	}
}
