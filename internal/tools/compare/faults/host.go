package main

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// The capacities of a socket's queues. What does not fit is dropped.
const maxQueuedDatagrams, maxQueuedErrors = 2048, 256

// condition says how a host treats packets.
type condition int32

const (
	running   condition = iota
	rejecting           // the process runs and sends, but a firewall reports its port as closed
	killed              // the process is gone, and its port is closed
	silent              // the host is gone
)

func (c condition) hasProcess() bool    { return c == running || c == rejecting }
func (c condition) hasClosedPort() bool { return c == rejecting || c == killed }

// stallKind says what stands still in a process.
type stallKind int

const (
	paused  stallKind = iota // everything, as after SIGSTOP
	blocked                  // only sending and receiving, as in Lifeguard's experiments
)

type stall struct {
	kind stallKind
	end  time.Time
}

type datagram struct {
	from hostID
	data []byte
}

// host is a machine with one process and its sockets.
type host struct {
	network *network
	id      hostID

	datagrams   chan datagram
	closedPorts chan hostID   // the senders of "port unreachable"
	accepted    chan net.Conn // incoming TCP connections
	wakeups     chan struct{} // signals a closed port or the start of a stall
	closed      chan struct{} // closed with the sockets
	closeOnce   sync.Once

	state     atomic.Int32 // a condition
	lastStall atomic.Pointer[stall]
	readTime  atomic.Int64 // the time.Duration that the process needs for each datagram
	arrivals  atomic.Int64 // the number of datagrams that have reached the socket
}

func newHost(n *network, id hostID) *host {
	h := &host{
		network:     n,
		id:          id,
		datagrams:   make(chan datagram, maxQueuedDatagrams),
		closedPorts: make(chan hostID, maxQueuedErrors),
		accepted:    make(chan net.Conn),
		wakeups:     make(chan struct{}, 1),
		closed:      make(chan struct{}),
	}
	h.lastStall.Store(&stall{})
	return h
}

func (h *host) condition() condition     { return condition(h.state.Load()) }
func (h *host) setCondition(c condition) { h.state.Store(int32(c)) }
func (h *host) wake()                    { offer(h.wakeups, struct{}{}) }
func (h *host) closeSockets()            { h.closeOnce.Do(func() { close(h.closed) }) }

// stall stops the process. It returns at the end, with the number of datagrams that have arrived meanwhile.
func (h *host) stall(kind stallKind, length time.Duration) (backlog int) {
	before := h.arrivals.Load()
	h.lastStall.Store(&stall{kind, time.Now().Add(length)})
	h.wake()
	time.Sleep(length)
	return int(h.arrivals.Load() - before)
}

func (h *host) isPaused() bool {
	s := h.lastStall.Load()
	return s.kind == paused && time.Now().Before(s.end)
}

// awaitRunning returns when the process is not stalled.
func (h *host) awaitRunning() {
	for s := h.lastStall.Load(); time.Now().Before(s.end); s = h.lastStall.Load() {
		time.Sleep(time.Until(s.end))
	}
}

// send sends a copy of data as a datagram.
func (h *host) send(to hostID, data []byte) {
	h.awaitRunning()
	if !h.condition().hasProcess() {
		return
	}
	size := len(data) + udpHeaderSize
	h.network.sentDatagrams.Add(1)
	h.network.sentBytes.Add(int64(size))
	d := datagram{h.id, bytes.Clone(data)}
	h.network.carry(packet{h.id, to, udpDatagram, size}, func() { h.network.host(to).arrive(d) })
}

// arrive does the kernel's work for an incoming datagram, so it ignores stalls.
func (h *host) arrive(d datagram) {
	if h.condition().hasClosedPort() {
		sender := h.network.host(d.from)
		h.network.carry(packet{h.id, sender.id, icmpError, icmpSize}, func() {
			offer(sender.closedPorts, h.id)
			sender.wake()
		})
		return
	}
	h.arrivals.Add(1)
	offer(h.datagrams, d)
}

// receive waits for the next datagram. ok is false when the socket is closed.
func (h *host) receive() (d datagram, ok bool) {
	select {
	case d = <-h.datagrams:
		h.awaitRunning()
		time.Sleep(time.Duration(h.readTime.Load()))
		h.awaitRunning()
		return d, true
	case <-h.closed:
		return d, false
	}
}

// offer adds a value to a queue, unless that is full.
func offer[T any](queue chan<- T, value T) {
	select {
	case queue <- value:
	default:
	}
}
