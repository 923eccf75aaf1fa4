package nodetest_test

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// The first retransmission timeouts of Linux. They double with each loss.
const (
	synTimeout     = time.Second
	segmentTimeout = 200 * time.Millisecond
)

// streams lets the connections that a transport dials pass the links. They have their delay and losses, but no limit of
// the rate and no congestion control.
func (l *links) streams(tb testing.TB, cfg tcp.Config) tcp.Config {
	var carriers sync.WaitGroup
	tb.Cleanup(carriers.Wait)
	from, dial := netip.MustParseAddrPort(cfg.Listener.Addr().String()), cfg.Dial
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		to := netip.MustParseAddrPort(address)
		if !l.cross(ctx, from, to, time.Now(), synTimeout) || !l.cross(ctx, to, from, time.Now(), synTimeout) {
			return nil, ctx.Err()
		}
		far, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		own, near := net.Pipe()
		carriers.Go(func() { l.carry(tb.Context(), near, far, from, to) })
		carriers.Go(func() { l.carry(tb.Context(), far, near, to, from) })
		return linkedConn{own, far}, nil
	}
	return cfg
}

// linkedConn has the addresses of the connection behind the link.
type linkedConn struct {
	net.Conn
	far net.Conn
}

func (c linkedConn) LocalAddr() net.Addr  { return c.far.LocalAddr() }
func (c linkedConn) RemoteAddr() net.Addr { return c.far.RemoteAddr() }

// carry copies one direction of a connection, and then its end.
func (l *links) carry(ctx context.Context, in, out net.Conn, from, to netip.AddrPort) {
	type segment struct {
		data   []byte
		sentAt time.Time
	}
	segments := make(chan segment, 256)
	go func() {
		defer close(segments)
		buffer := make([]byte, 16<<10)
		for n, err := 0, error(nil); err == nil; {
			n, err = in.Read(buffer)
			segments <- segment{bytes.Clone(buffer[:n]), time.Now()}
		}
	}()
	defer out.Close()
	defer context.AfterFunc(ctx, func() { _, _ = in.Close(), out.Close() })()
	for s := range segments {
		if l.cross(ctx, from, to, s.sentAt, segmentTimeout) {
			_, _ = out.Write(s.data) // after a failure, the other direction carries the end
		}
	}
}

// cross waits until a segment has arrived, with retransmissions. It returns false if ctx has ended.
func (l *links) cross(ctx context.Context, from, to netip.AddrPort, sentAt time.Time, timeout time.Duration) bool {
	for isLost := true; isLost && ctx.Err() == nil; sentAt, timeout = time.Now(), min(2*timeout, 2*time.Minute) {
		wait := timeout
		l.update(func() {
			l.sent++
			if isLost = l.loses(from, to); !isLost {
				wait = time.Until(sentAt.Add(l.roundTrip / 2))
			}
		})
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
