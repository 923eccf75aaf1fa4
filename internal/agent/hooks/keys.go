package hooks

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// keySubject is the keys that a key handler selects.
type keySubject struct{ settings.KeyHook }

// NewForKeys is New for a key handler.
func NewForKeys(entry settings.KeyHook, dir string) (Hook, error) {
	p, err := program.Parse(entry.Program, dir)
	return Hook{p, keySubject{entry}, fmt.Sprintf("%q %q %q", entry.Program, entry.Key, entry.Prefix)}, err
}

// start returns what all selected keys begin with.
func (k keySubject) start() string { return cmp.Or(k.Key, k.Prefix) }

func (k keySubject) selects(key string) bool {
	if k.Key != "" {
		return key == k.Key
	}
	return strings.HasPrefix(key, k.Prefix)
}

func (k keySubject) follow(ctx context.Context, set *Set) (source, error) {
	if err := set.store.WaitLoaded(ctx); err != nil {
		return nil, err
	}
	s := &keySource{keySubject: k, node: set.node, kv: kvv1.NewKVState(set.store), wake: make(chan struct{}, 1)}
	begun := make(chan struct{}, 2)
	s.node.Go(func() { wakeForBatches(s, s.kv.Values.WithPrefix(k.start()).Batches(ctx, k.selects), begun) })
	s.node.Go(func() { wakeForBatches(s, s.kv.Counters.WithPrefix(k.start()).Batches(ctx, k.selects), begun) })
	s.node.Go(func() { s.wakeWhenCurrent(ctx) })
	for range cap(begun) { // so that no change falls between the first run and the watches
		if err := s.node.WaitSignal(ctx, begun); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// keySource is the source of a key handler. Watches only wake it. It reads the keys at one instant, so a program never
// sees a part of a transaction.
type keySource struct {
	keySubject
	node hearsay.AnyNode
	kv   *kvv1.KVState
	wake chan struct{}
	// known is the state of the last run that has succeeded, and sent that of the present one.
	known, sent digests
	// isHeld: a run may be due, but the view was not current.
	isHeld atomic.Bool
}

// wakeForBatches wakes a source for each batch but the first, which has no changes.
func wakeForBatches[T any](s *keySource, batches iter.Seq[T], begun chan<- struct{}) {
	isFirst := true
	for range batches {
		if isFirst {
			isFirst = false
			begun <- struct{}{}
		} else {
			s.wakeLoop()
		}
	}
}

func (s *keySource) wakeWhenCurrent(ctx context.Context) {
	for range s.node.Views(ctx) {
		if s.isCurrent() && s.isHeld.Load() {
			s.wakeLoop()
		}
	}
}

func (s *keySource) wakeLoop() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *keySource) isCurrent() bool {
	return s.node.View().Freshness == hearsay.FreshnessCurrent
}

func (s *keySource) ready() <-chan struct{} { return s.wake }

func (*keySource) collect(standing) bool { return true }

func (s *keySource) next(at standing) (*program.Job, error) {
	s.isHeld.Store(true) // before the look, so that the next view cannot be missed
	if !s.isCurrent() {
		return nil, nil
	}
	s.isHeld.Store(false)
	entries, err := s.read(s.kv)
	s.sent = digestsOf(entries)
	in := keyInput{IsStart: at == starting, Changes: []keyChange{}, Entries: entries}
	if !in.IsStart {
		in.Changes = s.sent.changesSince(s.known)
	}
	if err == nil && len(in.Changes) == 0 && at == upToDate {
		return nil, nil
	}
	return new(s.job(in)), err
}

func (s *keySource) finish(hasSucceeded bool) {
	if hasSucceeded {
		s.known = s.sent
	}
}
