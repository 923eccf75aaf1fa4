package mesh

import (
	"context"
	"net/netip"
	"slices"
	"time"
)

// peer is the state of one target address. The mesh's lock guards it.
type peer struct {
	address netip.AddrPort
	// link leads to the node that answered at the address. It is nil before the
	// first answer and after the connection has ended.
	link  *link
	claim claim
	queue queue
	// joins are Joins that have waited for QueueExpiry, and wait on for the dial in flight.
	joins queue
	// isDraining is set while a goroutine runs drain, which sends the queue. The
	// function is created once, because it runs for almost every envelope.
	isDraining bool
	drain      func()
	// isRemoved is set when the peer is no longer in the mesh.
	isRemoved bool

	dialState  dialState
	cancelDial context.CancelCauseFunc
	dialledAt  time.Time
	// failureCount is the number of consecutive failed dials. The next dial starts
	// at retryAt or later.
	failureCount int
	retryAt      time.Time
	// wasRefused is set when the system refused to send a packet to the peer since the last
	// dial began.
	wasRefused bool
	// hasWrongIdentity is set when a node other than the expected one answered. The
	// back-off then continues although the connection to that node works.
	hasWrongIdentity bool
	// isBroken is set from a FailureBroken until the next connection. Envelopes then vanish as datagrams to a dead host do,
	// because NoticeExpired would void each probe of the peer.
	isBroken bool
	// isAbsent is set when no process has answered the last dial. soughtAt is the time of the last search.
	isAbsent bool
	soughtAt time.Time

	// timer fires when the oldest envelope expires or the back-off ends.
	timer      *time.Timer
	isTimerSet bool
	timerAt    time.Time
}

// dialState is the progress of a dial.
type dialState uint8

const (
	dialIdle dialState = iota
	dialWaiting
	dialInFlight
)

// connection returns the peer's current connection, or nil.
func (p *peer) connection() *Connection {
	if p.link == nil {
		return nil
	}
	return p.link.connection
}

// matches reports whether c leads to the expected node. An empty expect matches
// every node, and a nil c matches none.
func (c *Connection) matches(expect string) bool {
	return c != nil && (expect == "" || expect == c.identity)
}

// link is the current connection to one node. All addresses of the node share it. A
// newer connection replaces the old one in the link; when a connection ends without
// a replacement, the link is removed.
type link struct {
	key        linkKey
	connection *Connection
	peers      []*peer // the addresses that lead to this node
}

// linkKey identifies a node. The address is set only to distinguish a second process that
// may use the same ID: for this node's own ID, and after dials in both directions at the
// same time that have different addresses. A reliable transport always sets it.
type linkKey struct {
	identity string
	address  netip.AddrPort
}

// bind makes l the link of p.
func (l *link) bind(p *peer) {
	if p.link == l {
		return
	}
	p.unbind()
	p.link = l
	l.peers = append(l.peers, p)
}

// unbind removes p from its link.
func (p *peer) unbind() {
	if p.link != nil {
		p.link.peers = slices.DeleteFunc(p.link.peers, func(other *peer) bool { return other == p })
		p.link = nil
	}
}

// noteSearch ends the back-off from a seed that was absent. After a restart, it waits only a few seconds to be found, and
// the protocol limits the rate of searches itself.
func (p *peer) noteSearch(now time.Time) {
	p.soughtAt = now
	if p.isAbsent {
		p.retryAt = now
	}
}

// resetBackoff ends the back-off.
func (p *peer) resetBackoff() {
	p.failureCount, p.retryAt, p.hasWrongIdentity = 0, time.Time{}, false
}

// isReplaceable reports whether p holds only its back-off, or is an additional
// address of a connected node.
func (p *peer) isReplaceable() bool {
	c := p.connection()
	return p.queue.len() == 0 && !p.isDraining && p.dialState == dialIdle && (c == nil || c.address != p.address)
}

// isEmpty reports whether p can be removed: a new peer would have the same data.
func (p *peer) isEmpty() bool {
	return p.link == nil && p.queue.len() == 0 && !p.isDraining && p.dialState == dialIdle && p.failureCount == 0 &&
		!p.isBroken && p.claim.identity == ""
}
