package keyindex

import (
	"fmt"
	"testing"
)

func TestScopeHasTheKeysThatMayDiffer(t *testing.T) {
	const keys = 1000
	var own, other Index
	for i := range keys {
		e := Entry{Key: fmt.Sprint(i), Version: Version{Fence: 1, Time: 1}, Sum: 7}
		own.Set(e)
		other.Set(e)
	}
	own.Set(Entry{Key: "0", Version: Version{Fence: 1, Time: 3}, Sum: 7})
	own.Set(Entry{Key: "1", Version: Version{Fence: 1, Time: 1}, Sum: 8})
	own.Remove("2")
	other.Remove("3")
	for _, side := range []*Index{&own, &other} {
		side.Set(Entry{Key: "4", Version: Version{Fence: 1, Time: 1}, Sum: UnknownSum})
	}
	found, count := own.Differences(other.Buckets()), 0
	for i := range keys {
		if found.Has(fmt.Sprint(i)) {
			count++
		} else if i <= 4 {
			t.Errorf("the scope lacks key %d", i)
		}
	}
	if count > 5*3*keysPerBucket || other.Unreadable != 1 {
		t.Errorf("the scope has %d keys, and %d are unreadable", count, other.Unreadable)
	}
}
