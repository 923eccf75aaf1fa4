package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"
)

// This file has the nodes of alltoall.go that use quic-go without hearsay. They do the least that the same work needs: one socket for
// each node, one connection for each pair that talks, and one datagram each for a question and its answer. They have no member
// list, and agree through their shared memory on who dials.

const (
	// bareDials is the number of handshakes at the same time in the whole process. More would only wait for a core.
	bareDials = 16
	// bareRepeatTime is the time after which a question is sent again.
	bareRepeatTime = 3 * time.Second
)

// The first byte of a datagram.
const (
	bareQuestion byte = iota
	bareAnswer
)

// bareConfig has the packets of hearsay's transport, and timeouts that an overloaded process does not reach.
var bareConfig = &quicgo.Config{
	EnableDatagrams: true, InitialPacketSize: 1200, DisablePathMTUDiscovery: true,
	MaxIdleTimeout: time.Hour, HandshakeIdleTimeout: time.Minute,
}

// bareGroup implements group.
type bareGroup struct {
	nodes []*bareNode
	// dials has an element for each handshake in progress.
	dials chan struct{}
	// ends counts the connections at both of their ends.
	ends atomic.Int64
	// stop ends the probes.
	stop context.CancelFunc
}

type bareNode struct {
	transport *quicgo.Transport
	listener  *quicgo.Listener
	tls       *tls.Config
	// links has this node's end of the connection to each peer, by the peer's port. The values are *bareLink.
	links sync.Map
}

// bareLink is one end of a connection.
type bareLink struct {
	// dial is used at the end with the lower port, whichever node dials.
	dial sync.Once
	// isReady is closed when conn is set.
	isReady chan struct{}
	conn    *quicgo.Conn
	// answers has an element for each answer that no caller has taken.
	answers chan struct{}
}

// startBareGroup starts nodes with a number of connections, which counts each one at both ends.
func startBareGroup(ctx context.Context, dir string, size, connections int) (group, error) {
	probing, stop := context.WithCancel(context.Background())
	g := &bareGroup{dials: make(chan struct{}, bareDials), stop: stop}
	for i := range size {
		n, err := openBareNode(dir, nodeID(i))
		if err != nil {
			g.close()
			return nil, err
		}
		g.nodes = append(g.nodes, n)
		go g.accept(n)
	}
	// Each node connects to the next one, then each to the one after that, and so on.
	for pair := range connections / 2 {
		from, distance := pair%size, 1+pair/size
		if err := g.ask(ctx, g.nodes[from], g.nodes[(from+distance)%size]); err != nil {
			g.close()
			return nil, err
		}
	}
	for i, n := range g.nodes {
		go g.probe(probing, n, g.nodes[(i+1)%size])
	}
	return g, nil
}

func openBareNode(dir, id string) (*bareNode, error) {
	config, err := bareTLS(dir, id)
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	n := &bareNode{transport: &quicgo.Transport{Conn: socket}, tls: config}
	if n.listener, err = n.transport.Listen(config, bareConfig); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	return n, nil
}

func portOf(address net.Addr) int { return address.(*net.UDPAddr).Port }

// link returns the end of the connection to a peer, which may not be ready.
func (n *bareNode) link(peer net.Addr) *bareLink {
	l, ok := n.links.Load(portOf(peer))
	if !ok {
		l, _ = n.links.LoadOrStore(portOf(peer), &bareLink{isReady: make(chan struct{}), answers: make(chan struct{}, 2*callsOfEach)})
	}
	return l.(*bareLink)
}

func (g *bareGroup) accept(n *bareNode) {
	for {
		conn, err := n.listener.Accept(context.Background())
		if err != nil {
			return
		}
		go g.serve(n.link(conn.RemoteAddr()), conn)
	}
}

// serve makes a link ready, and reads its datagrams until the connection ends.
func (g *bareGroup) serve(l *bareLink, conn *quicgo.Conn) {
	g.ends.Add(1)
	l.conn = conn
	close(l.isReady)
	for {
		datagram, err := conn.ReceiveDatagram(context.Background())
		switch {
		case err != nil:
			return
		case datagram[0] == bareQuestion:
			datagram[0] = bareAnswer
			_ = conn.SendDatagram(datagram) // if it fails, so does the next read
		case len(l.answers) < cap(l.answers):
			l.answers <- struct{}{}
		}
	}
}

// connect returns the ready link from one node to another. The first of the two that needs it dials.
func (g *bareGroup) connect(ctx context.Context, from, to *bareNode) (_ *bareLink, err error) {
	l := from.link(to.listener.Addr())
	lower := l
	if portOf(to.listener.Addr()) < portOf(from.listener.Addr()) {
		lower = to.link(from.listener.Addr())
	}
	lower.dial.Do(func() {
		g.dials <- struct{}{}
		defer func() { <-g.dials }()
		var conn *quicgo.Conn
		if conn, err = from.transport.Dial(ctx, to.listener.Addr(), from.tls, bareConfig); err == nil {
			go g.serve(l, conn)
		}
	})
	if err != nil {
		return nil, err
	}
	select {
	case <-l.isReady:
		return l, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ask sends a question until it has an answer.
func (g *bareGroup) ask(ctx context.Context, from, to *bareNode) error {
	l, err := g.connect(ctx, from, to)
	if err != nil {
		return err
	}
	question := make([]byte, smallBytes)
	question[0] = bareQuestion
	for {
		if err := l.conn.SendDatagram(question); err != nil {
			return err
		}
		select {
		case <-l.answers:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(bareRepeatTime): // a datagram was lost
		}
	}
}

// probe asks a node once in each interval.
func (g *bareGroup) probe(ctx context.Context, from, to *bareNode) {
	for ctx.Err() == nil {
		time.Sleep(probeInterval)
		_ = g.ask(ctx, from, to) // it fails only after close
	}
}

func (g *bareGroup) callAll(ctx context.Context, from int) error {
	failed := make([]error, len(g.nodes))
	var asking sync.WaitGroup
	for i, to := range g.nodes {
		if i != from {
			asking.Go(func() { failed[i] = g.ask(ctx, g.nodes[from], to) })
		}
	}
	asking.Wait()
	return cmp.Or(failed...)
}

func (g *bareGroup) connections() int { return int(g.ends.Load()) }

func (g *bareGroup) close() {
	g.stop()
	for _, n := range g.nodes {
		_ = n.transport.Close()
		_ = n.transport.Conn.Close()
	}
}
