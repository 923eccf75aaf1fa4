// Package logqueue keeps a log that blocks, such as a full pipe, from stopping the code that writes to it.
//
// While the log works, a line has been written when its call returns. After a call has waited for [Patience], lines
// wait in memory until the log has caught up, and their calls return at once.
package logqueue

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	// Patience is the longest time for which a caller waits for the log.
	Patience = time.Second
	// maxLines is the number of lines that can wait. Further ones are counted and dropped.
	maxLines = 1024
)

// Wrap returns a logger that passes its lines on to log, in their order. It returns log itself if that is nil, or
// has a queue already. The queue has a goroutine only while it has lines.
func Wrap(log *slog.Logger) *slog.Logger {
	if log == nil {
		return nil
	}
	if _, ok := log.Handler().(handler); ok {
		return log
	}
	return slog.New(handler{log.Handler(), &queue{root: log.Handler()}})
}

// Flush waits until a logger of Wrap has written all its lines, for up to Patience.
func Flush(log *slog.Logger) {
	if h, ok := log.Handler().(handler); ok {
		h.queue.mu.Lock()
		emptied := h.queue.emptied
		h.queue.mu.Unlock()
		if emptied != nil {
			await(emptied)
		}
	}
}

// Try calls write, and waits for it for up to Patience.
func Try(write func()) {
	done := make(chan struct{})
	go func() { defer close(done); write() }()
	await(done)
}

// await reports whether a channel is closed within Patience.
func await(done <-chan struct{}) bool {
	timer := time.NewTimer(Patience)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// handler is a slog.Handler with its attributes and groups. All that derive from one share its queue.
type handler struct {
	slog.Handler
	queue *queue
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

func (h handler) Handle(ctx context.Context, record slog.Record) error {
	l := &line{ctx: ctx, to: h.Handler, record: record.Clone(), written: make(chan struct{})}
	if h.queue.add(l) && !await(l.written) {
		h.queue.giveUp(l)
	}
	return nil
}

// line is a record on its way to a handler.
type line struct {
	ctx     context.Context
	to      slog.Handler
	record  slog.Record
	written chan struct{}
}

type queue struct {
	root slog.Handler

	mu    sync.Mutex
	lines []*line
	// emptied is closed when the goroutine ends, and nil while there is none.
	emptied chan struct{}
	// isBehind: a caller has given up since the queue was last empty.
	isBehind bool
	dropped  int
}

// add queues a line, and reports whether its caller should wait for it.
func (q *queue) add(l *line) (shouldWait bool) {
	q.mu.Lock()
	isBehind := q.isBehind
	q.mu.Unlock()
	if isBehind {
		l.record = detach(l.record) // not under the lock: it calls methods of the values
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if isBehind && len(q.lines) >= maxLines {
		q.dropped++
		return false
	}
	q.lines = append(q.lines, l)
	if q.emptied == nil {
		q.emptied = make(chan struct{})
		go q.write()
	}
	return !isBehind
}

// giveUp lets a line wait without its caller.
func (q *queue) giveUp(l *line) {
	detached := detach(l.record)
	q.mu.Lock()
	defer q.mu.Unlock()
	l.record, q.isBehind = detached, q.emptied != nil
}

// write writes lines until there is none.
func (q *queue) write() {
	for l, ok := q.next(); ok; l, ok = q.next() {
		_ = l.to.Handle(l.ctx, l.record) // a slog.Logger ignores the error, too
		close(l.written)
	}
}

// next returns the oldest line. After the last one comes a warning if some were dropped.
func (q *queue) next() (l line, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case len(q.lines) > 0:
		l, q.lines[0], q.lines = *q.lines[0], nil, q.lines[1:]
	case q.dropped > 0:
		record := slog.NewRecord(time.Now(), slog.LevelWarn, "lines dropped because the log was blocked; check the program that reads it", 0)
		record.Add("count", q.dropped)
		l, q.dropped = line{context.Background(), q.root, record, make(chan struct{})}, 0
	default:
		close(q.emptied)
		q.emptied, q.isBehind = nil, false
		return l, false
	}
	return l, true
}

// detach returns a record that shares no memory with the caller, who may change its values after the call.
func detach(record slog.Record) slog.Record {
	detached := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	for attr := range record.Attrs {
		detached.AddAttrs(detachAttr(attr))
	}
	return detached
}

func detachAttr(attr slog.Attr) slog.Attr {
	attr.Value = attr.Value.Resolve()
	switch attr.Value.Kind() {
	case slog.KindGroup:
		var members []slog.Attr
		for _, member := range attr.Value.Group() {
			members = append(members, detachAttr(member))
		}
		return slog.GroupAttrs(attr.Key, members...)
	case slog.KindAny:
		value := attr.Value.Any()
		encoded, err := json.Marshal(value)
		if _, isError := value.(error); isError || err != nil {
			return slog.String(attr.Key, fmt.Sprint(value))
		}
		return slog.Any(attr.Key, printed{fmt.Sprintf("%+v", value), encoded})
	}
	return attr
}

// printed is a value as the text and JSON handlers of slog print it.
type printed struct {
	text string
	json []byte
}

func (p printed) String() string               { return p.text }
func (p printed) MarshalJSON() ([]byte, error) { return p.json, nil }
