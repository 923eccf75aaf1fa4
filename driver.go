package hearsay

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/lazydeadline"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
	"github.com/hearsay-gossip/hearsay/membership"
)

// driver is a node as its nodecore.Driver: it adds goroutines, the real clock and files to the machine.
type driver Node

func (n *Node) driver() *driver { return (*driver)(n) }

// Do calls f on the goroutine of the protocol. f must not block.
func (d *driver) Do(ctx context.Context, f func(now membership.Instant) error) error {
	var failed error
	err := d.gossiper.Do(ctx, func(now membership.Instant) { failed = f(now) })
	if errors.Is(err, gossiper.ErrStopped) || errors.Is(failed, membership.ErrStopped) {
		<-d.done
		return d.err
	}
	if err != nil {
		return err
	}
	return failed
}

// do is driver.Do without a time limit.
func (n *Node) do(f func(now membership.Instant) error) error {
	return n.driver().Do(context.Background(), f)
}

// Post implements nodecore.Driver.
func (d *driver) Post(ctx context.Context, f func(now membership.Instant)) error {
	return d.gossiper.Post(ctx, f)
}

// maxCallTimeout is the time from which on a deadline counts as none. It fits into a message.
const maxCallTimeout = 40 * 24 * time.Hour

// Deadline implements nodecore.Driver.
func (d *driver) Deadline(ctx context.Context) membership.Instant {
	if at, ok := ctx.Deadline(); ok && time.Until(at) < maxCallTimeout {
		return d.gossiper.At(at)
	}
	return membership.Never
}

// WaitSignal implements nodecore.Driver.
func (d *driver) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	return (*Node)(d).WaitSignal(ctx, signal)
}

// Now implements nodecore.Driver.
func (*driver) Now() time.Time { return time.Now() }

// Elapsed implements nodecore.Driver.
func (d *driver) Elapsed() membership.Instant { return d.gossiper.Now() }

// Publish implements nodecore.Driver.
func (d *driver) Publish(events ...Event) { d.events.Publish(events...) }

// StartHandler runs the handler of a call. The end of the node does not wait for it, so that it can call Leave.
func (d *driver) StartHandler(job *methods.Job) {
	n := (*Node)(d)
	parent := job.Context(n.running)
	go func() {
		stacks.GrowLarge()
		ctx, now := parent, time.Now()
		if timeout, ok := job.Timeout(n.gossiper.At(now)); ok {
			limited := lazydeadline.New(parent, now.Add(timeout))
			defer limited.Cancel()
			ctx = limited
		}
		problem := job.Run(ctx, func() {
			// Post fails if the node has ended. The caller learns that from the cluster.
			_ = n.gossiper.Post(context.Background(), func(now membership.Instant) { n.core.Methods.Answer(now, job) })
		})
		if problem != nil {
			n.Logger().Error("handler panicked", "error", problem)
		}
	}()
}

// Save leaves the writing to the goroutine of the file.
func (d *driver) Save(file nodecore.StateFile) { d.file.Want(file) }

// Log does not wait for the logger.
func (d *driver) Log(level slog.Level, message string, args ...any) {
	d.helpers.Go(func() { (*Node)(d).Logger().Log(context.Background(), level, message, args...) })
}

// AddFacts implements nodecore.Driver.
func (d *driver) AddFacts(f *diagnosis.Facts) {
	f.SeedError = (*Node)(d).SeedError()
	d.file.AddFacts(f)
	d.quarantines.AddFacts(f)
	f.Transport = d.transport.Info()
	for _, part := range f.Transport.ByNetwork() {
		f.Problems = append(f.Problems, part.Problems...)
		for _, key := range part.Keys {
			if key.NodeID == "" || key.NodeID == d.cfg.NodeID {
				f.Keys = append(f.Keys, key)
			}
		}
	}
}

// publisher is the gossiper.Publisher of a node.
type publisher Node

// Publish copies the generation and the counters for other goroutines, before the machine wakes them.
func (p *publisher) Publish(events ...Event) {
	p.generation.Store(uint64(p.core.Coordinator.Generation()))
	stats := p.core.Coordinator.Stats()
	p.mu.Lock()
	p.stats = stats
	p.mu.Unlock()
	p.core.Publish(events...)
}

// releaseTimeout is how long the end of a node waits for its transport and helpers. Nothing can interrupt a read or a
// write on a disk that hangs, or a Resolver that ignores its context.
const releaseTimeout = 5 * time.Second

// end releases everything that the node uses. It runs once, on the goroutine of the
// protocol after its last step.
func (n *Node) end() {
	n.core.SaveAtEnd()
	reason := n.core.End(n.gossiper.Err())
	n.starting.Lock()
	n.stopRunning()
	n.starting.Unlock()
	released := make(chan struct{})
	go func() {
		defer close(released)
		if err := n.transport.Close(); err != nil {
			n.Logger().Warn("transport closed with an error", "error", err)
		}
		n.events.Close()
		n.helpers.Wait()
		n.file.Release()
	}()
	limit := time.NewTimer(releaseTimeout)
	defer limit.Stop()
	select {
	case <-released:
	case <-limit.C:
		n.events.Close()
		n.Logger().Warn("node stops without waiting longer for a file, its resolver or its log; "+
			"check the disks of the state file, keys and certificates", "waited", releaseTimeout)
	}
	logqueue.Flush(n.log)
	n.err = reason
	close(n.done)
}
