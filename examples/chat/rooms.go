package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/chat/gen"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/topic"
)

// This file stores the lines of each room under one key, and lets any member watch that key. The map has the truth, and the topic
// only makes it arrive quickly.

const (
	keptLines = 100
	// reloadInterval limits how late a watcher sees a line that was stored, but never published.
	reloadInterval = 45 * time.Second
)

type rooms struct {
	node    hearsay.AnyNode
	history *sharded.Map[pb.Room]
	posted  *topic.Publisher[pb.Posted]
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
	line, err := appendLine.Call(ctx, r.history, room, &pb.Line{User: user, Text: text})
	if err != nil {
		return err
	}
	return r.posted.Publish(&pb.Posted{Room: room, Line: line})
}

// watcher follows one room for one client.
type watcher struct {
	rooms *rooms
	room  string
	// last is the number of the last line that the client has.
	last int64
	// send gets the new lines in order. After a reload, there may be none.
	send func([]pb.Line) error
}

// watch sends lines until ctx ends, or the room cannot be read.
func (w *watcher) watch(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := w.followForAWhile(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

func (w *watcher) followForAWhile(ctx context.Context) error {
	round, cancel := w.rooms.node.WithTimeout(ctx, reloadInterval)
	defer cancel()
	messages, err := pb.PostedTopic.Subscribe(round, w.rooms.node) // before the load, so that nothing falls between the two
	if err != nil {
		return err
	}
	if err := w.reload(ctx); err != nil {
		return err
	}
	for m := range messages {
		if err := w.handle(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (w *watcher) handle(ctx context.Context, m topic.Message[pb.Posted]) error {
	switch {
	case m.Missed || m.Value.Line == nil:
		return w.reload(ctx)
	case m.Value.Room != w.room || m.Value.Line.Number <= w.last:
		return nil
	case m.Value.Line.Number > w.last+1: // a gap, as when the message of another member is slower
		return w.reload(ctx)
	}
	return w.deliver([]pb.Line{*m.Value.Line})
}

func (w *watcher) reload(ctx context.Context) error {
	room, err := w.rooms.history.Get(ctx, w.room)
	if errors.Is(err, sharded.ErrNotFound) {
		return w.deliver(nil)
	}
	if err != nil {
		return err
	}
	return w.deliver(slices.DeleteFunc(room.Lines, func(line pb.Line) bool { return line.Number <= w.last }))
}

func (w *watcher) deliver(lines []pb.Line) error {
	if len(lines) > 0 {
		w.last = lines[len(lines)-1].Number
	}
	return w.send(lines)
}
