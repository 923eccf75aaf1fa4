package mapfeed

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// poll is a request to one leaseholder.
type poll struct {
	of     *replica
	shards []uint32
	// holder is the member that has last answered for them, or is empty.
	holder string
	cancel context.CancelFunc
	// changes or err is set when the poll arrives.
	changes *mapsv1.Changes
	err     error
}

// arrivals runs polls, and queues the finished ones for one goroutine. The zero value is empty.
type arrivals struct {
	mu    sync.Mutex
	polls []*poll
	// added is closed by the next add. It is nil while nobody waits.
	added chan struct{}
}

// send makes the request of a poll after a delay, in a goroutine of its own.
func (a *arrivals) send(ctx context.Context, p *poll, request *mapsv1.Poll, delay time.Duration) {
	ctx, p.cancel = context.WithCancel(ctx)
	p.of.node.Go(func() {
		if delay > 0 {
			sleep(ctx, p.of.node, delay)
		}
		p.changes, p.err = p.of.m.Poll(ctx, request)
		a.add(p)
	})
}

func (a *arrivals) add(p *poll) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.polls = append(a.polls, p)
	if a.added != nil {
		close(a.added)
		a.added = nil
	}
}

// next waits for a poll. The error is that of WaitSignal.
func (a *arrivals) next(ctx context.Context, node hearsay.AnyNode) (*poll, error) {
	a.mu.Lock()
	if len(a.polls) == 0 {
		added := make(chan struct{})
		a.added = added
		a.mu.Unlock()
		if err := node.WaitSignal(ctx, added); err != nil {
			return nil, err
		}
		a.mu.Lock()
	}
	defer a.mu.Unlock()
	first := a.polls[0]
	a.polls = slices.Delete(a.polls, 0, 1)
	first.cancel()
	return first, node.Err()
}

// sleep waits for a time, or until ctx or the node ends.
func sleep(ctx context.Context, node hearsay.AnyNode, d time.Duration) {
	ctx, cancel := node.WithTimeout(ctx, d)
	defer cancel()
	_ = node.WaitSignal(ctx, nil)
}
