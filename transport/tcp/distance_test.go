package tcp

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// lateConn gets each answer to its writes after a delay.
type lateConn struct {
	net.Conn
	delay      time.Duration
	hasWritten atomic.Bool
}

func (c *lateConn) Write(data []byte) (int, error) {
	c.hasWritten.Store(true)
	return c.Conn.Write(data)
}

func (c *lateConn) Read(buffer []byte) (int, error) {
	if c.hasWritten.Swap(false) {
		time.Sleep(c.delay)
	}
	return c.Conn.Read(buffer)
}

func TestOnlyBusyPeersAreDialledOneAtATime(t *testing.T) {
	const peers, roundTrip = 12, 200 * time.Millisecond
	// The kernel of a busy peer accepts at once.
	for name, connecting := range map[string]time.Duration{"distant": roundTrip, "busy": 0} {
		t.Run(name, func(t *testing.T) {
			inMemory(t, func(t *testing.T, l *lab) {
				a := l.open("a", func(s *setup) {
					s.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
						time.Sleep(connecting)
						conn, err := l.memnet.DialContext(ctx, network, address)
						return &lateConn{Conn: conn, delay: roundTrip}, err
					}
				})
				var all []*node
				for i := range peers {
					all = append(all, l.open(fmt.Sprint("n", i)))
				}
				began := time.Now()
				for ; a.Connections() < peers; time.Sleep(moment) {
					for _, peer := range all {
						_ = a.Send(a.probe(peer, 1)) // refused while the dial would have to wait
					}
				}
				took, inTurn := time.Since(began), (peers-1)*(connecting+2*roundTrip) // the first two dials run together
				if isInTurn := took >= inTurn; isInTurn != (name == "busy") {
					t.Errorf("the dials take %v, and would take %v one at a time", took, inTurn)
				}
				time.Sleep(time.Second) // for the readers
			})
		})
	}
}
