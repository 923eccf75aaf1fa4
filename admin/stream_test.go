package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

func TestLastEventIsEnded(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		client := clientOf(t, nodes[0])
		var last hearsay.Event
		updates := 0
		for e, err := range client.Events(testenv.Context(t)) {
			if err != nil {
				t.Fatal(err)
			}
			last = e.Event
			update, ok := e.Event.(hearsay.TopologyUpdated)
			if !ok {
				continue
			}
			if updates++; updates == 1 {
				if !update.Full || update.View.Len() != 2 {
					t.Errorf("the first update is %+v", update)
				}
				if err := nodes[1].Leave(testenv.Context(t)); err != nil {
					t.Fatal(err)
				}
			}
			if m, _ := update.View.Get("b"); m.Status == hearsay.StatusRemoved && nodes[0].Err() == nil {
				if m, _ := update.View.Get("a"); m.Status != hearsay.StatusUp {
					t.Errorf("the view is incomplete:\n%v", update.View)
				}
				if err := client.Leave(testenv.Context(t), 0); err != nil {
					t.Fatal(err)
				}
			}
		}
		if ended, ok := last.(Ended); !ok || ended.Reason != nodes[0].Err().Error() || updates < 2 {
			t.Errorf("the last event is %#v", last)
		}
	})
}

func TestStreamEndsWhenClientDisconnects(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		client := served(t, Handler(node, Config{MaxStreams: 1}))
		for range 3 {
			synctest.Wait() // the server notices the disconnect
			for e, err := range client.Events(testenv.Context(t)) {
				if err != nil || e.Event == nil {
					t.Fatal(e, err)
				}
				second, err := first(client.Events(testenv.Context(t)))
				if !isCode(err, CodeBusy) {
					t.Errorf("a second reader got %+v, %v", second, err)
				}
				if _, err := client.WaitConverged(testenv.Context(t)); err != nil {
					t.Errorf("converge beside a reader: %v", err)
				}
				break
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, err := range clientOf(t, node).Events(ctx) {
			if cancel(); err != nil {
				t.Errorf("error after the client has stopped: %v", err)
			}
		}
	})
}

func TestLeaveNeedsNoFreeReader(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		client := served(t, Handler(node, Config{MaxStreams: 1}))
		isFirst := true
		for _, err := range client.Events(testenv.Context(t)) {
			if err != nil {
				t.Fatal(err)
			}
			if !isFirst {
				continue
			}
			isFirst = false
			if err := client.Leave(testenv.Context(t), 0); err != nil {
				t.Fatalf("leave while all streams are in use: %v", err)
			}
		}
	})
}

func first(events func(func(Event, error) bool)) (event Event, err error) {
	for event, err = range events {
		break
	}
	return event, err
}

// simulated starts a node on the memory transport, for use in synctest.
func simulated(t *testing.T, wrap func(memory.Config) transport.Opener) *hearsay.Node {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return start(t, hearsay.Config{NodeID: "a", Transport: wrap(memory.Config{Network: network})})
}

func plain(c memory.Config) transport.Opener { return c }

// piped serves a handler over pipes without buffers and returns a client.
func piped(t *testing.T, handler http.Handler) *Client {
	conns := make(chan net.Conn)
	listener := &pipes{conns: conns, closed: make(chan struct{})}
	ctx, stop := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := Serve(ctx, listener, handler); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { stop(); serving.Wait() })
	return dialing(t, Address(listener), func(ctx context.Context, _, _ string) (net.Conn, error) {
		near, far := net.Pipe()
		select {
		case conns <- far:
			return near, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
}

// pipes is a listener for pipes. Its address is that of a socket.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

// overflow makes a node publish more events than the buffer of a reader holds.
func overflow(t *testing.T, node *hearsay.Node) {
	for i := range 200 {
		if err := node.SetHealth([]hearsay.Health{hearsay.HealthDegraded, hearsay.HealthUnhealthy}[i%2]); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
	}
}

func TestSlowReaderReceivesLagged(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := simulated(t, plain)
		client := piped(t, Handler(node, Config{EventBuffer: 8, RequestTimeout: time.Hour}))
		var missed uint64
		var wasFull bool
		isFirst := true
		for e, err := range client.Events(t.Context()) {
			if err != nil {
				t.Fatal(err)
			}
			if isFirst {
				isFirst = false
				overflow(t, node)
				continue
			}
			switch e := e.Event.(type) {
			case hearsay.Lagged:
				missed += e.Missed
			case hearsay.TopologyUpdated:
				wasFull = wasFull || missed > 0 && e.Full
				if wasFull && e.View.Version == node.View().Version {
					if !e.View.Equal(node.View()) {
						t.Errorf("after %d missed events the view is\n%v, want\n%v", missed, e.View, node.View())
					}
					return
				}
			}
		}
		t.Errorf("the stream ended; %d events were missed", missed)
	})
}

func TestBlockedReaderIsDisconnected(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := simulated(t, plain)
		h := Handler(node, Config{EventBuffer: 8, RequestTimeout: 5 * time.Second}).(*handler)
		client := piped(t, h)
		var failed error
		isFirst := true
		for _, err := range client.Events(t.Context()) {
			if failed = err; isFirst {
				isFirst = false
				overflow(t, node)
				synctest.Wait()
				if len(h.streams) != 0 {
					t.Error("the stream still counts")
				}
			}
		}
		if !errors.Is(failed, ErrDisconnected) {
			t.Errorf("the stream ended with %v", failed)
		}
	})
}

// blockable is a transport whose Poll blocks while turn is full. The node's
// loop then hangs.
type blockable struct {
	memory.Config
	turn chan struct{}
}

func (s blockable) Open(local transport.LocalNode) (transport.Transport, error) {
	opened, err := s.Config.Open(local)
	return blocked{opened, s.turn}, err
}

type blocked struct {
	transport.Transport
	turn chan struct{}
}

func (s blocked) Poll(dst []transport.Inbound) (int, error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	return s.Transport.Poll(dst)
}

func TestRequestsTimeOutIfLoopHangs(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		turn := make(chan struct{}, 1)
		node := simulated(t, func(c memory.Config) transport.Opener { return blockable{c, turn} })
		handler := Handler(node, Config{RequestTimeout: 3 * time.Second})
		turn <- struct{}{}
		began := time.Now()
		var requests sync.WaitGroup
		for _, post := range []string{`/v1/health {"health":"healthy"}`, `/v1/forget {"id":"x"}`, `/v1/metadata {"version":"1"}`,
			`/v1/quarantine {"id":"x","for":"1m"}`, `/v1/release {"id":"x"}`} {
			requests.Go(func() {
				path, body, _ := strings.Cut(post, " ")
				if code := codeOf(t, request(t, handler, http.MethodPost, path, "application/json", body)); code != CodeTimeout {
					t.Errorf("%s: %q", post, code)
				}
			})
		}
		requests.Wait()
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the requests took %v", took)
		}
		answer := request(t, handler, http.MethodGet, "/v1/members", "", "")
		var view hearsay.View
		text, _ := io.ReadAll(answer.Body)
		if err := json.Unmarshal(text, &view); err != nil || view.Len() != 1 {
			t.Errorf("the view of the hanging node: %s, %v", text, err)
		}
		<-turn
		if code := codeOf(t, request(t, handler, http.MethodPost, "/v1/health", "application/json", `{"health":"degraded"}`)); code != "" {
			t.Errorf("after the loop runs again: %q", code)
		}
	})
}

// The server of an agent stops together with its node. The stream must still
// end with Ended.
func TestEndedIsSentByStoppingServer(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		handler := Handler(node, Config{})
		client := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			handler.ServeHTTP(w, r.WithContext(ctx)) // the context of a stopping server
		}))
		var last hearsay.Event
		for e, err := range client.Events(testenv.Context(t)) {
			if err != nil {
				t.Fatal(err)
			}
			if last = e.Event; node.Err() == nil {
				if err := node.Leave(testenv.Context(t)); err != nil {
					t.Fatal(err)
				}
				stop()
			}
		}
		if _, told := last.(Ended); !told {
			t.Errorf("the last event is %#v", last)
		}
	})
}
