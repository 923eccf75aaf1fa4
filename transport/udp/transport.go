package udp

import (
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
	"github.com/hearsay-gossip/hearsay/transport/internal/mismatch"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
	"github.com/hearsay-gossip/hearsay/wire"
)

// NetworkName is the name of this transport in the endpoints of members.
const NetworkName = "udp"

var networks = []string{NetworkName}

// Transport is an open UDP transport. Config.Open creates it.
type Transport struct {
	config  Config
	local   transport.LocalNode
	conn    net.PacketConn
	bound   netip.AddrPort
	socket  socket.Socket
	format  frame.Format
	inbox   *transport.Inbox
	queue   *sendQueue
	sources *sourceLimiter
	keys    *Keyring // nil for plaintext
	keyFile *keyFile // nil if there is no file to watch
	// mismatches logs peers whose configuration differs.
	mismatches *mismatch.Log
	// knownProblems has the remedy for each message of mismatches.
	knownProblems []transport.Problem
	// filtered is Info.LastFiltered.
	filtered mismatch.Filtered
	// selector chooses between the addresses of this host.
	selector sourceSelector

	// canWriteDirectly reports whether the next Send may write its datagram itself. Otherwise an idle agent would wake about
	// 14% more often.
	canWriteDirectly atomic.Bool
	// receivedPlaintext is Stats.ReceivedPlaintext.
	receivedPlaintext atomic.Uint64

	// Only the writer goroutine uses these fields.
	icmpTotal uint64 // the last result of Socket.ReadICMP

	stopping   chan struct{} // closed when Close begins
	drained    chan struct{} // closed when the writer has ended
	closing    sync.Once
	goroutines sync.WaitGroup
}

var _ transport.Transport = (*Transport)(nil)

func newTransport(
	config Config, local transport.LocalNode, conn net.PacketConn, bound netip.AddrPort,
	s socket.Socket, format frame.Format, inbox *transport.Inbox,
) *Transport {
	t := &Transport{
		config: config, local: local, conn: conn, bound: bound, socket: s, format: format, inbox: inbox,
		queue:    newSendQueue(config.SendQueue),
		sources:  newSourceLimiter(config.UnknownSourceRate, time.Now()),
		stopping: make(chan struct{}),
		drained:  make(chan struct{}),
		selector: sourceSelector{bound: bound.Addr(), isSecondSource: bind.IsSecondSource},
	}
	if bound.Addr().IsUnspecified() && socket.SetsSources(s) {
		t.selector.advertised = local.Advertised
	}
	return t
}

func (t *Transport) start() {
	t.goroutines.Go(t.readLoop)
	t.goroutines.Go(t.writeLoop)
	if t.keyFile != nil {
		t.goroutines.Go(func() { t.keyFile.watch(t.config.ReloadInterval, t.stopping) })
	}
}

// Send implements transport.Transport. It seals the envelope and appends the datagram
// to a queue, which a writer goroutine writes in batches. If the system rejects the
// datagram later, Send has already returned nil, and the datagram counts as DropSend.
//
// One datagram after each Poll is written by Send itself, if Poll returned at most
// one inbound, the queue is empty, and the system accepts the datagram without
// waiting. In an idle cluster a driver sends one datagram after each Poll: a probe or
// an ack. To wake the writer for it would cost more than the system call. A busy
// driver sends many, and the writer goroutine then makes the system calls in parallel
// with it. A datagram of ClassBulk is always left to the writer: more will
// follow, and one system call sends them all.
func (t *Transport) Send(out transport.Outbound) error {
	if err := t.send(out); err != nil {
		return &transport.SendError{Target: out.Target, Err: err}
	}
	return nil
}

func (t *Transport) send(out transport.Outbound) error {
	out, err := t.local.ResolveOutbound(out, NetworkName, t.config.Filter)
	if err == nil && !t.socket.CanReach(out.Target.Addr()) {
		err = transport.ErrInvalidTarget
	}
	if err != nil {
		if t.queue.hasClosed() {
			return transport.ErrClosed
		}
		return err
	}
	d, isClosed := t.queue.reserve(out.Class)
	switch {
	case isClosed:
		return transport.ErrClosed
	case d == nil:
		return transport.ErrQueueFull
	}
	d.Target = out.Target
	d.Bytes = t.format.Begin(d.Bytes, out.Version)
	header := len(d.Bytes)
	d.Bytes = out.Envelope.AppendTo(d.Bytes)
	size := len(d.Bytes) - header
	isJumbo := out.Class == transport.ClassBulk && size <= t.jumboBytes()
	if size > t.config.MaxDatagramBytes && !isJumbo {
		t.queue.cancel(d)
		return transport.ErrTooLarge
	}
	var isAccepted bool
	if t.selector.concerns(out.Envelope) {
		isAccepted = t.submitByPlan(d, out, t.selector.plan(out, time.Now()))
	} else {
		isAccepted = t.submit(d)
	}
	if !isAccepted {
		return transport.ErrClosed
	}
	t.inbox.CountSent(size)
	if out.ExpectedID != "" {
		t.sources.addKnown(out.Target)
	}
	return nil
}

// jumboBytes is Info.JumboBytes. Other systems than Linux would cut a datagram into IP fragments, and every path would seem to
// carry it.
func (t *Transport) jumboBytes() int {
	if runtime.GOOS != "linux" {
		return 0
	}
	return t.config.JumboBytes
}

// submit writes or queues a reserved datagram. It reports false if the queue has been closed.
func (t *Transport) submit(d *datagram) bool {
	if d.class != transport.ClassBulk && t.canWriteDirectly.Load() && t.canWriteDirectly.Swap(false) && t.queue.claim() {
		t.finish(d)
		t.queue.release(d, t.socket.TryWrite(&d.Datagram))
		return true
	}
	return t.queue.commit(d)
}

// finish seals a datagram, unless that is done. It runs just before the write. So the writer encrypts a burst while the caller of
// Send encodes it, and the counters rise in the order of the wire, as the receiver's replay window needs.
func (t *Transport) finish(d *datagram) {
	if !d.isFinished {
		d.Bytes, d.isFinished = t.format.Finish(d.Bytes), true
	}
}

// submitByPlan is submit with the source, the copy and the trials of a plan.
func (t *Transport) submitByPlan(d *datagram, out transport.Outbound, plan sourcePlan) bool {
	var duplicate *datagram
	switch plan.use {
	case useSystem: // as without a plan
	case useSecond:
		d.Source = plan.second
	case useBoth:
		duplicate = t.reserveExtra(d.class, plan.second, out.Target)
	}
	if duplicate != nil {
		t.finish(d) // with one counter, so that the peer drops the second copy
		duplicate.Bytes, duplicate.isFinished = append(duplicate.Bytes, d.Bytes...), true
	}
	isAccepted := t.submit(d)
	if duplicate != nil {
		t.queue.commit(duplicate)
	}
	if plan.secondTrial != 0 {
		t.sendTrial(out, plan.second, plan.secondTrial)
	}
	if plan.systemTrial != 0 {
		t.sendTrial(out, netip.Addr{}, plan.systemTrial)
	}
	return isAccepted
}

// reserveExtra reserves a datagram that only serves the choice of a source. It returns nil if the queue has no room.
func (t *Transport) reserveExtra(class transport.Class, source netip.Addr, target netip.AddrPort) *datagram {
	d, _ := t.queue.reserve(class)
	if d != nil {
		d.Source, d.Target, d.IsExtra = source, target, true
	}
	return d
}

// sendTrial sends a probe with the header of an envelope to its target.
func (t *Transport) sendTrial(out transport.Outbound, source netip.Addr, sequence uint32) {
	d := t.reserveExtra(transport.ClassGossip, source, out.Target)
	if d == nil {
		return
	}
	e := out.Envelope
	probe := hearsayv1.Envelope{
		Sender: e.Sender, Generation: e.Generation, Incarnation: e.Incarnation, Digest: e.Digest, Flags: e.Flags,
		Probe: wire.Key(out.ExpectedID), Sequence: sequence,
	}
	d.Bytes = probe.AppendTo(t.format.Begin(d.Bytes, out.Version))
	t.queue.commit(d)
}

// Poll implements transport.Transport.
func (t *Transport) Poll(dst []transport.Inbound) (int, error) {
	n, err := t.inbox.Poll(dst)
	t.canWriteDirectly.Store(n < 2)
	if n > 0 && t.selector.hasChoice.Load() {
		t.selector.noteAcks(dst[:n], time.Now())
	}
	return n, err
}

// Ready implements transport.Transport.
func (t *Transport) Ready() <-chan struct{} { return t.inbox.Ready() }

// Forget implements transport.Transport. It discards the datagrams that wait for
// target.
func (t *Transport) Forget(target netip.AddrPort) {
	target, err := transport.CanonicalTarget(target)
	if err != nil {
		return
	}
	t.inbox.CountDrops(transport.DropSend, uint64(t.queue.forget(target)))
}

// Info implements transport.Transport.
func (t *Transport) Info() transport.Info {
	stats := t.inbox.Stats()
	stats.Queued, stats.ReceivedPlaintext = t.queue.length(), t.receivedPlaintext.Load()
	return transport.Info{
		Networks:         networks,
		LocalAddr:        t.bound,
		SingleFamily:     !t.socket.CanReach(netip.IPv4Unspecified()) || !t.socket.CanReach(netip.IPv6Unspecified()),
		Filter:           t.config.Filter,
		LastFiltered:     t.filtered.Last(time.Now()),
		DatagramBudget:   t.config.MaxDatagramBytes,
		MaxEnvelopeBytes: t.config.MaxDatagramBytes,
		JumboBytes:       t.jumboBytes(),
		Keys:             t.keys.describe(t.config.Plaintext != PlaintextSend),
		Problems:         t.problems(),
		Stats:            stats,
	}
}

// closeTimeout is the time that Close gives the system to accept the queue.
const closeTimeout = 100 * time.Millisecond

// Close implements transport.Transport. It writes the queue for up to 100 ms, then
// closes the socket. Datagrams that are left count as DropSend.
func (t *Transport) Close() (err error) {
	t.closing.Do(func() {
		close(t.stopping)
		t.queue.close()
		timeout := time.NewTimer(closeTimeout)
		defer timeout.Stop()
		select {
		case <-t.drained:
		case <-timeout.C:
		}
		err = t.conn.Close() // ends a write that waits
		t.goroutines.Wait()
		t.inbox.Close()
		t.mismatches.Close()
	})
	return err
}
