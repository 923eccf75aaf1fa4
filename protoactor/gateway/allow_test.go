package gateway

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/protoactor/internal/system"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestGatewayConnectsOnlyWithinItsNetworks(t *testing.T) {
	testenv.Kernel(t)
	w := newWorld(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	defer listener.Close()
	var connections atomic.Int32
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			connections.Add(1)
			_ = conn.Close()
		}
	}()
	state, member, cfg := w.member(1), w.member(2).node, w.config()
	for _, cfg.Allow = range []string{" ", "127.0.0.1", "127.0.0.0/8,", "::ffff:127.0.0.0/104"} {
		if _, err := Start(state, cfg); err == nil || !strings.Contains(err.Error(), "Config.Allow has") {
			t.Fatalf("Allow %q: %v", cfg.Allow, err)
		}
	}
	cfg.Allow = "127.9.0.0/16"
	g, err := Start(state, cfg)
	w.must(err)
	w.must(member.WaitJoined(t.Context()))
	connect := hearsay.NewMethod[wire.StringValue, wire.Empty]("hearsay.protoactor.v1/Connect")
	if _, err := connect.Call(t.Context(), member, "n1", &wire.StringValue{Value: listener.Addr().String()}); !errors.Is(err, hearsay.ErrNoHandler) {
		t.Errorf("a request to try an address gives %v", err)
	}
	w.must(system.Publish(member, system.System{Cluster: "test", ID: "s", Address: listener.Addr().String()}))
	w.await("the log has the refusal", func() bool { return len(w.log.with("127.0.0.1 is outside Config.Allow")) > 0 })
	if count := connections.Load(); count > 0 {
		t.Errorf("%d connections", count)
	}

	w.must(g.Close())
	cfg.Allow += ", 127.0.0.1/32"
	g, err = Start(state, cfg)
	w.must(err)
	defer g.Close()
	w.await("the gateway connects", func() bool { return connections.Load() > 0 })
}
