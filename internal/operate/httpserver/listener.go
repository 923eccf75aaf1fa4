package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// limitedListener limits the number of open connections of an http.Server.
type limitedListener struct {
	net.Listener
	// grace is the time for which an idle connection is not replaced.
	grace time.Duration

	mu sync.Mutex
	// changed is signalled when a connection becomes idle or closes, and by Close.
	changed *sync.Cond
	// idleSince contains the open connections. The time is zero during a request.
	idleSince map[net.Conn]time.Time
	isClosed  bool
}

func newLimitedListener(listener net.Listener, grace time.Duration) *limitedListener {
	l := &limitedListener{Listener: listener, grace: grace, idleSince: make(map[net.Conn]time.Time)}
	l.changed = sync.NewCond(&l.mu)
	return l
}

// Accept waits for a connection, and then until the number of connections is below the
// limit. It closes an idle one if necessary.
func (l *limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.idleSince) >= maxConnections && !l.isClosed {
		l.makeRoom()
	}
	if l.isClosed {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	l.idleSince[conn] = time.Now()
	return conn, nil
}

// makeRoom closes the connection that has had no request for the longest time, or waits until that may be possible. The
// lock is held.
func (l *limitedListener) makeRoom() {
	var longest net.Conn
	for conn, since := range l.idleSince {
		if !since.IsZero() && (longest == nil || since.Before(l.idleSince[longest])) {
			longest = conn
		}
	}
	if longest == nil {
		l.changed.Wait()
		return
	}
	if rest := l.grace - time.Since(l.idleSince[longest]); rest > 0 {
		defer time.AfterFunc(rest, func() { l.update(func() {}) }).Stop()
		l.changed.Wait()
		return
	}
	delete(l.idleSince, longest)
	_ = longest.Close() // the server then ends its goroutine
}

// update makes a change under the lock, and wakes Accept.
func (l *limitedListener) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	l.changed.Signal()
}

// connection is the value of connectionKey in the context of a request.
type connection struct {
	listener *limitedListener
	conn     net.Conn
}

type connectionKey struct{}

// withConnection implements http.Server.ConnContext.
func (l *limitedListener) withConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, connection{l, conn})
}

// Exempt takes the connection of a request out of the limit of connections. It is for long requests that have a limit of
// their own. The handler calls end before it returns. For a request of another server, Exempt does nothing.
func Exempt(ctx context.Context) (end func()) {
	c, ok := ctx.Value(connectionKey{}).(connection)
	if !ok {
		return func() {}
	}
	l := c.listener
	l.update(func() { delete(l.idleSince, c.conn) })
	return func() { l.update(func() { l.idleSince[c.conn] = time.Time{} }) }
}

// setState implements http.Server.ConnState.
func (l *limitedListener) setState(conn net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, isOpen := l.idleSince[conn]; !isOpen {
		return
	}
	switch state {
	case http.StateActive:
		l.idleSince[conn] = time.Time{}
	case http.StateIdle:
		l.idleSince[conn] = time.Now()
	case http.StateHijacked, http.StateClosed:
		delete(l.idleSince, conn)
	}
	l.changed.Signal()
}

// Close closes the listener and ends Accept.
func (l *limitedListener) Close() error {
	l.update(func() { l.isClosed = true })
	return l.Listener.Close()
}
