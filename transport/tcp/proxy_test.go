package tcp

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"
)

// proxy stands in front of a node, hides the source of its connections, and causes faults.
type proxy struct {
	address netip.AddrPort
	// perKiB is the time that each flow takes for 1,024 bytes.
	perKiB atomic.Int64

	mu    sync.Mutex
	mode  proxyMode
	flows []*flow
}

// proxyMode is what a proxy does with a new connection.
type proxyMode uint8

const (
	forwarding proxyMode = iota
	closing
	holding
)

type flow struct {
	client, server net.Conn
	// isForgotten: nothing passes any more, not even the end.
	isForgotten atomic.Bool
}

// openBehindProxy opens a node that advertises the address of its proxy.
func (l *lab) openBehindProxy(id string, changes ...func(*setup)) (*node, *proxy) {
	front := l.listen(netip.AddrPort{})
	p := &proxy{address: addrPort(front.Addr())}
	n := l.open(id, append([]func(*setup){advertises(p.address)}, changes...)...)
	n.address = p.address
	go func() {
		for client, err := front.Accept(); err == nil; client, err = front.Accept() {
			p.serve(l, client, n.bound)
		}
	}()
	return n, p
}

func (p *proxy) serve(l *lab, client net.Conn, backend netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mode == holding {
		return
	}
	server, err := l.memnet.DialContext(l.Context(), "tcp", backend.String())
	if err != nil || p.mode == closing {
		client.Close()
		return
	}
	f := &flow{client: client, server: server}
	p.flows = append(p.flows, f)
	context.AfterFunc(l.Context(), f.reset)
	go p.pump(l.Context(), f, server, client)
	go p.pump(l.Context(), f, client, server)
}

func (p *proxy) pump(ctx context.Context, f *flow, to, from net.Conn) {
	for buffer := make([]byte, 1024); ; {
		count, err := from.Read(buffer)
		if delay := time.Duration(p.perKiB.Load()); delay > 0 {
			select {
			case <-time.After(delay * time.Duration(count) / 1024):
			case <-ctx.Done():
			}
		}
		if f.isForgotten.Load() {
			return
		} else if err != nil {
			f.reset()
			return
		}
		to.Write(buffer[:count])
	}
}

func (f *flow) reset() {
	f.client.Close()
	f.server.Close()
}

func (p *proxy) set(mode proxyMode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode = mode
}

// all returns the flows so far, the oldest first.
func (p *proxy) all() []*flow {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.flows)
}
