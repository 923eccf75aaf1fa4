package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/chat/gen"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// This file stores the lines of each room under one key, and lets any member watch that key.

const (
	keptLines = 100
	// idleTime is how long a watcher sends nothing.
	idleTime = 45 * time.Second
)

type rooms struct {
	node    hearsay.AnyNode
	history *sharded.Map[pb.Room]

	mu sync.Mutex
	// watchers has, for each room, a function to wake each watcher.
	watchers map[string][]*context.CancelFunc
}

var appendLine = sharded.NewUpdate("append", func(item *sharded.Item[pb.Room], line *pb.Line) (*pb.Line, error) {
	if item.Value == nil {
		item.Value = &pb.Room{}
	}
	lines := item.Value.Lines
	line.Number = 1
	if len(lines) > 0 {
		line.Number = lines[len(lines)-1].Number + 1
	}
	item.Value.Lines = append(lines[max(0, len(lines)+1-keptLines):], *line)
	return line, nil
})

func (r *rooms) post(ctx context.Context, room, user, text string) error {
	_, err := appendLine.Call(ctx, r.history, room, &pb.Line{User: user, Text: text})
	return err
}

// follow wakes the watchers of each room that changes, until the member stops.
func (r *rooms) follow() {
	for change, err := range r.history.Changes(context.Background(), "") {
		if err != nil || change.Complete {
			continue // the feed catches up by itself
		}
		r.mu.Lock()
		for _, wake := range r.watchers[change.Key] {
			(*wake)()
		}
		r.mu.Unlock()
	}
}

// watch sends the lines of a room that follow a number, until ctx ends or the room cannot be read. An idle room sends no lines.
func (r *rooms) watch(ctx context.Context, name string, last int64, send func([]pb.Line) error) (err error) {
	for err == nil && ctx.Err() == nil {
		changed, end := r.untilChange(ctx, name) // before the read, so that nothing falls between the two
		if last, err = r.sendAfter(ctx, name, last, send); err == nil {
			_ = r.node.WaitSignal(changed, nil)
		}
		end()
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (r *rooms) sendAfter(ctx context.Context, name string, last int64, send func([]pb.Line) error) (int64, error) {
	room, err := r.history.Get(ctx, name)
	if err != nil && !errors.Is(err, sharded.ErrNotFound) {
		return last, err
	}
	lines := slices.DeleteFunc(room.GetLines(), func(line pb.Line) bool { return line.Number <= last })
	if len(lines) > 0 {
		last = lines[len(lines)-1].Number
	}
	return last, send(lines)
}

// untilChange returns a context that ends when a room changes, or after idleTime.
func (r *rooms) untilChange(ctx context.Context, name string) (_ context.Context, end func()) {
	ctx, wake := r.node.WithTimeout(ctx, idleTime)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watchers[name] = append(r.watchers[name], &wake)
	return ctx, func() {
		wake()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.watchers[name] = slices.DeleteFunc(r.watchers[name], func(other *context.CancelFunc) bool { return other == &wake })
		if len(r.watchers[name]) == 0 {
			delete(r.watchers, name)
		}
	}
}
