package transfer

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

const (
	// FragmentBytes is how much of a message one call carries.
	FragmentBytes = hearsay.MaxCallBytes - 1<<10
	// maxLargest is how many messages of the greatest size a Table has room for.
	maxLargest = 3
	// timeout is how long a transfer waits for its next fragment.
	timeout = 15 * time.Second
)

// Table has the messages that are partly received, and the replies that are partly fetched.
type Table struct {
	// MaxMessageBytes never changes.
	MaxMessageBytes int

	mu   sync.Mutex
	open map[ID]*transfer
}

// ID identifies a transfer.
type ID struct {
	// Caller is the ID of the member that makes the calls.
	Caller string
	// Number is Piece.Transfer.
	Number uint64
}

type transfer struct {
	// data is the part of a message that has arrived, or a whole reply.
	data []byte
	// total is the final length of data.
	total  int
	usedAt time.Time
}

// ErrGone means that a transfer has expired, or a fragment is out of order.
var ErrGone = errors.New("the other pieces of the message are gone")

// Keep begins a transfer that will have total bytes.
func (t *Table) Keep(id ID, data []byte, total int, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := total
	for _, other := range t.open {
		sum += other.total
	}
	if total > t.MaxMessageBytes || sum > maxLargest*t.MaxMessageBytes {
		return fmt.Errorf("there is no room for a message of %d bytes now", total)
	}
	if t.open == nil {
		t.open = map[ID]*transfer{}
	}
	t.open[id] = &transfer{data, total, now}
	return nil
}

// Add adds a fragment, and returns the message if it was the last one.
func (t *Table) Add(id ID, p *shardedv1.Piece, now time.Time) ([]byte, error) {
	if p.Offset == 0 {
		if err := t.Keep(id, nil, int(min(p.Total, uint32(t.MaxMessageBytes)+1)), now); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.open[id]
	if open == nil || len(open.data) != int(p.Offset) {
		return nil, ErrGone
	}
	open.data = append(open.data, p.Data...)
	open.usedAt = now
	if len(open.data) < open.total {
		return nil, nil
	}
	delete(t.open, id)
	return open.data, nil
}

// Fetch returns a fragment of a reply.
func (t *Table) Fetch(id ID, offset int, now time.Time) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.open[id]
	if open == nil || offset < 0 || offset >= len(open.data) {
		return nil, ErrGone
	}
	rest := open.data[offset:]
	open.usedAt = now
	if len(rest) <= FragmentBytes {
		delete(t.open, id)
	}
	return rest[:min(len(rest), FragmentBytes)], nil
}

// Len returns the number of open transfers.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)
}

// Expire drops the transfers that have waited too long.
func (t *Table) Expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.open, func(_ ID, open *transfer) bool { return now.Sub(open.usedAt) > timeout })
}
