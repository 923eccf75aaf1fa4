package hosts

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// sharedClock reads the monotonic clock of the kernel, which is the same on all hosts.
func sharedClock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // each Linux has it
	return time.Duration(now.Nano())
}

// holder is a process with a lock.
type holder struct {
	lock, host string
	pid        int
	token      uint64
}

// tenure has the first and the last time at which a holder has certainly held its lock.
type tenure struct {
	holder
	from, to time.Duration
}

func (t *tenure) String() string {
	return fmt.Sprintf("%s (process %d) with token %d from %v to %v", t.host, t.pid, t.token, t.from, t.to)
}

// journal reads the file to which the holders append their proofs.
type journal struct {
	t        *testing.T
	file     *os.File
	unread   bytes.Buffer
	byHolder map[holder]*tenure
	// byLock is sorted by the start of the tenures.
	byLock map[string][]*tenure
}

func newJournal(t *testing.T) *journal {
	file, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return &journal{t: t, file: file, byHolder: map[holder]*tenure{}, byLock: map[string][]*tenure{}}
}

// update reads the new proofs.
func (j *journal) update() {
	if _, err := j.unread.ReadFrom(j.file); err != nil {
		j.t.Fatal(err)
	}
	complete := j.unread.Next(bytes.LastIndexByte(j.unread.Bytes(), '\n') + 1)
	for line := range strings.Lines(string(complete)) {
		var h holder
		var at time.Duration
		if _, err := fmt.Sscan(line, &h.lock, &h.host, &h.pid, &h.token, &at); err != nil {
			j.t.Fatalf("the journal has the line %q: %v", line, err)
		}
		if j.byHolder[h] == nil {
			j.byHolder[h] = &tenure{holder: h, from: at}
			j.byLock[h.lock] = append(j.byLock[h.lock], j.byHolder[h])
			slices.SortFunc(j.byLock[h.lock], func(a, b *tenure) int { return cmp.Compare(a.from, b.from) })
		}
		j.byHolder[h].to = at
	}
}

// violation returns an error unless each tenure begins after the end of the one before, and has a greater token.
func (j *journal) violation() error {
	for lock, all := range j.byLock {
		for i, next := range all[1:] {
			switch last := all[i]; {
			case next.from < last.to:
				return fmt.Errorf("the lock %s had two holders: %v, and %v", lock, last, next)
			case next.token <= last.token:
				return fmt.Errorf("the token of the lock %s has not risen: %v, and then %v", lock, last, next)
			}
		}
	}
	return nil
}

// since returns the tenures of a lock that have lasted beyond a time.
func (j *journal) since(lock string, at time.Duration) []*tenure {
	return slices.DeleteFunc(slices.Clone(j.byLock[lock]), func(t *tenure) bool { return t.to <= at })
}

func TestJournalFindsViolations(t *testing.T) {
	for _, c := range []struct{ name, proofs, want string }{
		{"handover, written late", "a n1 1 5 10\na n2 2 6 30\na n1 1 5 20\n", "<nil>"},
		{"other locks", "a n1 1 5 10\nb n2 2 4 20\na n1 1 5 30\n", "<nil>"},
		{"unfinished line", "a n1 1 5 10\na n2 2 6 3", "<nil>"},
		{"overlap", "a n1 1 5 10\na n2 2 6 20\na n1 1 5 30\n", "two holders"},
		{"lower token", "a n1 1 5 10\na n2 2 4 20\n", "not risen"},
		{"token of an earlier process", "a n1 1 5 10\na n1 2 5 20\n", "not risen"},
	} {
		j := newJournal(t)
		j.unread.WriteString(c.proofs)
		j.update()
		if got := fmt.Sprint(j.violation()); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
