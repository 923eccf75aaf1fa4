package udp

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

const (
	// maxRetries is the number of times in a row that the writer repeats a write
	// that failed because of an ICMP error.
	maxRetries = 16
	// freeFailures is the number of reads in a row that may fail before the reader
	// pauses. The first pause is minPause. Each further one is twice as long, up to
	// maxPause.
	freeFailures = 4
	minPause     = time.Millisecond
	maxPause     = time.Second
)

// writeLoop writes the datagrams of the queue until the queue is closed and empty.
func (t *Transport) writeLoop() {
	defer close(t.drained)
	var queued [socket.WriteBatch]*datagram
	var batch [socket.WriteBatch]*socket.Datagram
	for {
		n, isEnd := t.queue.take(queued[:])
		switch {
		case n > 0:
			for i, d := range queued[:n] {
				t.finish(d)
				batch[i] = &d.Datagram
			}
			t.write(batch[:n])
			clear(batch[:n]) // release the datagrams
			t.queue.done(queued[:n])
		case isEnd:
			return
		default:
			<-t.queue.wake
		}
	}
}

// write writes a batch. If the system refuses a datagram, write drops it and counts
// it as DropSend.
//
// A failed write does not always concern the datagram that was to be written. On Linux,
// an ICMP error makes the next system call on the socket fail, once, for any target:
//
//  1. The writer sends a datagram to A, where the port is closed.
//  2. The host of A answers with an ICMP error. The kernel stores it in the socket.
//  3. The writer sends a datagram to B. The call returns the error of A, and the
//     datagram to B is not sent.
//
// So when a batch was not written completely, write reads the ICMP errors. If their
// total has risen since the writer last read it, write tries the same datagram
// again. Otherwise the datagram itself is the cause, and write drops it. The total
// includes errors that the reader has read in the meantime.
//
// The ICMP errors are also read if err is nil. In that case the system call has
// sent a part of the batch, and the kernel has discarded the error. Or a train of
// datagrams has failed, and the socket will send them one by one. If the errors were
// read later, they would be taken for the cause of another failure.
func (t *Transport) write(batch []*socket.Datagram) {
	retries := 0
	for len(batch) > 0 {
		sent, err := t.socket.Write(batch)
		batch = batch[sent:]
		if sent > 0 {
			retries = 0
		}
		if len(batch) == 0 {
			return
		}
		before := t.icmpTotal
		t.icmpTotal = t.socket.ReadICMP(t.notifyUnreachable)
		if err == nil {
			continue
		}
		if t.icmpTotal != before && retries < maxRetries {
			retries++
			continue
		}
		retries = 0
		d := batch[0]
		switch {
		case d.IsExtra: // no envelope is lost
		case socket.IsTooLarge(err) && len(d.Bytes) > t.config.MaxDatagramBytes+t.format.Overhead():
			t.mismatches.Report(noJumbo, d.Target, nil) // no drop, since probes are there to find that out
		case d.Source.IsValid(): // the host may have lost that address
			d.Source = netip.Addr{}
			continue
		default:
			t.inbox.CountDrop(transport.DropSend)
			if socket.IsTooLarge(err) {
				t.mismatches.Report(tooLarge, d.Target, nil)
			}
		}
		batch = batch[1:]
	}
}

// readLoop receives datagrams until the socket is closed. An ICMP error can make a read
// fail, as write explains. readLoop ignores such failures.
func (t *Transport) readLoop() {
	failures, icmpTotal := 0, uint64(0)
	deliver := func(batch []socket.Received) {
		failures = 0
		now := time.Now()
		for _, r := range batch {
			t.receive(r.Source, r.Bytes, now)
		}
	}
	for {
		err := t.socket.Read(deliver)
		if errors.Is(err, net.ErrClosed) {
			select {
			case <-t.stopping:
			default:
				t.inbox.End(err) // not closed by Close
			}
			return
		}
		before := icmpTotal
		icmpTotal = t.socket.ReadICMP(t.notifyUnreachable)
		if icmpTotal != before {
			continue
		}
		failures++
		if failures > freeFailures && !t.pause(failures-freeFailures) {
			return
		}
	}
}

// pause waits after a failed read. count is the number of the pause in a row, from 1.
// It reports false if the transport is being closed.
func (t *Transport) pause(count int) bool {
	wait := maxPause
	if doublings := count - 1; doublings < 10 {
		wait = min(minPause<<doublings, maxPause)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-t.stopping:
		return false
	}
}

// receive delivers the envelope of a datagram to the inbox, or drops the datagram
// and counts the cause. It never answers.
func (t *Transport) receive(source netip.AddrPort, datagram []byte, now time.Time) {
	switch {
	case !t.config.Filter.Permits(source.Addr()):
		t.inbox.CountDrop(transport.DropFiltered)
		t.filtered.Note(source.Addr(), now)
		return
	case len(datagram) > t.config.ReceiveMaxBytes+t.format.Overhead():
		t.inbox.CountDrop(transport.DropOversize)
		return
	}
	admitted, isRecent := t.sources.admit(source, now)
	if !admitted {
		t.inbox.CountDrop(transport.DropRateLimited)
		return
	}
	envelope, version, cause, ok := t.format.Open(datagram)
	if !ok {
		t.inbox.CountDrop(cause)
		t.reportDrop(source, datagram, cause)
		return
	}
	isSealed := frame.IsSealed(datagram)
	if !isRecent && isSealed {
		t.sources.addKnown(source)
	}
	isQueued := t.inbox.Deliver(transport.Inbound{Source: source, Network: NetworkName, Version: version}, envelope)
	if isQueued && !isSealed {
		t.countPlaintext(source)
	}
}

// notifyUnreachable makes Poll return a notice that the port of target is closed.
func (t *Transport) notifyUnreachable(target netip.AddrPort) {
	if t.selector.mayBeRejected(target, time.Now()) {
		return
	}
	t.inbox.Notify(transport.Inbound{Source: target, Network: NetworkName, Notice: transport.NoticeUnreachable})
}
