package disk

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestWritesOfAFailedCommitGoBelowThoseOfTheNext(t *testing.T) {
	c := &Committer{OnHealthChange: func() {}, isActive: true}
	write := func(value string, keys ...string) uint64 {
		return c.Add(0, func(b Batch) {
			for _, key := range keys {
				b.Data[key], b.Notes[key] = []byte(value), []byte(value)
			}
		})
	}
	first := write("old", "a", "b")
	c.advance()
	write("new", "b", "c")
	full := errors.New("the disk is full")
	c.finish(full)
	if err := c.Await(context.Background(), first); !errors.Is(err, full) {
		t.Errorf("after the failure, a writer gets %v", err)
	}

	const want = "map[a:old b:new c:new]"
	if data, notes := fmt.Sprintf("%s", c.open().Data), fmt.Sprintf("%s", c.open().Notes); data != want || notes != want {
		t.Errorf("the next commit has the data %s and the notes %s, want %s for both", data, notes, want)
	}
	c.advance()
	c.finish(nil)
	if err := c.Await(context.Background(), first); err != nil {
		t.Errorf("after the next commit, a writer gets %v", err)
	}
}

func TestBurstIsCommittedInBoundedParts(t *testing.T) {
	for _, size := range []struct{ writes, bytes int }{{3 * fullCommitWrites, 1}, {12, fullCommitBytes / 4}} {
		c := &Committer{isActive: true}
		for i := range size.writes {
			c.Add(size.bytes, func(b Batch) { b.Notes[fmt.Sprint(i)] = nil })
		}
		for number := range uint64(3) {
			c.advance()
			if got := len(c.running.Notes); got != size.writes/3 || c.Durable() != number {
				t.Fatalf("after commit %d, the next has %d of %d writes", c.Durable(), got, size.writes)
			}
			c.finish(nil)
		}
	}
}
