package main

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// exhaustedListener fails once, as in a process without a free descriptor. The error has its address.
type exhaustedListener struct {
	net.Listener
	hasFailed atomic.Bool
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	hadFailed := l.hasFailed.Swap(true)
	if !hadFailed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: syscall.EMFILE}
	}
	return l.Listener.Accept()
}

func TestServersLogAcceptErrorsToTheLogOfTheNode(t *testing.T) {
	for _, flag := range []string{"-admin tcp://", "-read-only tcp://", "-metrics ", "-web "} {
		runInBubble(t, strings.Fields(flag)[0], func(t *testing.T, h host) {
			const address = "127.0.0.1:7000"
			listen := h.ListenPublic
			h.ListenPublic = func(ctx context.Context, network, at string) (net.Listener, error) {
				listener, err := listen(ctx, network, at)
				if at == address && err == nil {
					listener = &exhaustedListener{Listener: listener}
				}
				return listener, err
			}
			h.ListenLocal = func(ctx context.Context, at string) (net.Listener, error) {
				return h.ListenPublic(ctx, "tcp", strings.TrimPrefix(at, "tcp://"))
			}
			t.Setenv(adminVariable, "tcp://127.0.0.1:0")
			agent := h.begin(t, strings.Fields("agent -id a -log json "+flag+address)...)
			agent.await(t, `"level":"ERROR","msg":"http: Accept error: accept tcp `+address)
		})
	}
}
