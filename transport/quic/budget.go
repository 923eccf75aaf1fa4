package quic

import (
	"sync"

	quicgo "github.com/quic-go/quic-go"

	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
)

// This file bounds the stream data that peers can make a node keep. That data is in two places. This package reads each stream
// into a buffer until it ends. quic-go keeps what has arrived behind a gap, up to the receive window of the connection.
//
// A long link needs a large window, but a node cannot afford one for each peer. So quic-go enlarges the window of a connection
// that uses it up within a few round trips, and asks the budget first. A window never shrinks: its growth stays reserved
// until the connection ends. A connection whose growth is refused goes on with the window that it has.

// growthFactor is the growth of all windows together, as a multiple of StreamBytes. Buffers are in use only while a stream
// arrives, but growth lasts, and so needs more room.
const growthFactor = 4

// budget is the memory of a node for the streams of all its peers.
type budget struct {
	// all is the limit for all members together.
	all allowance
	// shareBytes is how much one member may take of each part of all, however many connections it has.
	shareBytes int64

	// mu guards the maps and their elements. quic-go calls allowGrowth with its own locks, so the holder never calls quic-go.
	mu sync.Mutex
	// shares has the members that have an account, by their IDs.
	shares map[string]*share
	// accounts has the connections that are being read.
	accounts map[*quicgo.Conn]account
}

// allowance is a limit for each place that keeps stream data.
type allowance struct {
	// buffers limits the buffers of partly received streams.
	buffers *mesh.Memory
	// growth limits the bytes by which windows exceed their initial size.
	growth *mesh.Memory
}

// share is one member's part of the budget.
type share struct {
	allowance
	// accounts is the number of the member's connections. The share ends with the last one.
	accounts int
}

// account is what one connection has taken.
type account struct {
	// member is the verified ID of the peer.
	member string
	// grown is the growth of the connection's window, in bytes.
	grown int64
}

func newBudget(c Config) *budget {
	streamBytes := int64(c.StreamBytes)
	return &budget{
		all:        allowance{buffers: mesh.NewMemory(streamBytes), growth: mesh.NewMemory(growthFactor * streamBytes)},
		shareBytes: max(streamBytes/2, int64(c.MaxEnvelopeBytes)),
		shares:     map[string]*share{},
		accounts:   map[*quicgo.Conn]account{},
	}
}

// open begins the account of a connection, and returns the memory for the buffers of its streams.
func (b *budget) open(conn *quicgo.Conn, member string) *mesh.Memory {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.shares[member]
	if s == nil {
		s = &share{allowance: allowance{buffers: b.all.buffers.Share(b.shareBytes), growth: b.all.growth.Share(b.shareBytes)}}
		b.shares[member] = s
	}
	s.accounts++
	b.accounts[conn] = account{member: member}
	return s.buffers
}

// close gives back the growth of a connection that has ended. Each buffer is released by the reader of its stream.
func (b *budget) close(conn *quicgo.Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.accounts[conn]
	delete(b.accounts, conn)
	s := b.shares[a.member]
	s.growth.Release(a.grown)
	s.accounts--
	if s.accounts == 0 {
		delete(b.shares, a.member)
	}
}

// allowGrowth implements quicgo.Config.AllowConnectionWindowIncrease.
func (b *budget) allowGrowth(conn *quicgo.Conn, bytes uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	a, isOpen := b.accounts[conn]
	if !isOpen {
		return false
	}
	isAllowed := b.shares[a.member].growth.Reserve(int64(bytes))
	if isAllowed {
		a.grown += int64(bytes)
		b.accounts[conn] = a
	}
	return isAllowed
}
