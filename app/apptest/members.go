package apptest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// Members is a cluster of real members in one process. Its methods are for the test's own goroutine, except that any may call Do.
type Members struct {
	t       *testing.T
	start   startFunc
	network *memory.Network
	folder  string
	ids     []string
	// processes has the latest process of each member, in the order of ids.
	processes []process
}

// process is one run of a member.
type process struct {
	node *hearsay.Node
	own  *member.Member
	// handler is nil if the start function has returned none.
	handler http.Handler
}

// Run starts a number of members, which are named n0, n1 and so on, and calls test when all are ready. Unlike [Simulate], it lets the
// service use ordinary goroutines, timers, contexts and mutexes.
//
// The members are real nodes on the memory transport, with their files in a temporary directory. All runs in a bubble of package
// testing/synctest, so time.Sleep lets virtual time pass. A run cannot be repeated exactly, and has no faults of the network.
func Run(t *testing.T, members int, start func(*app.App) (http.Handler, error), test func(*testing.T, *Members)) {
	t.Helper()
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = memory.Drive(t.Context(), network, time.Millisecond) }() // until the test ends
		c := &Members{t: t, start: start, network: network, folder: t.TempDir(), processes: make([]process, members)}
		for i := range members {
			c.ids = append(c.ids, fmt.Sprint("n", i))
		}
		defer func() {
			for _, id := range c.ids {
				c.Crash(id)
			}
		}()
		c.Start(c.ids...)
		test(t, c)
	})
}

func (c *Members) indexOf(id string) int {
	i := slices.Index(c.ids, id)
	if i < 0 {
		panic(fmt.Sprintf("apptest: %q is no member: give one of %q", id, c.ids))
	}
	return i
}

// Start starts members that have crashed, and waits until they are ready.
func (c *Members) Start(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		if err := c.launch(c.indexOf(id)); err != nil {
			c.t.Fatalf("%s has not started: %v", id, err)
		}
	}
	end := time.Now().Add(patience)
	for _, id := range ids {
		for node := c.processes[c.indexOf(id)].node; hearsay.Ready(node) != nil; time.Sleep(100 * time.Millisecond) {
			if time.Now().After(end) {
				c.t.Fatalf("%s has not become ready: %v", id, hearsay.Ready(node))
			}
		}
	}
}

func addressOf(member int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte((member + 1) >> 8), byte(member + 1)}), 7946)
}

func (c *Members) launch(i int) (err error) {
	config := hearsay.Config{
		NodeID: c.ids[i], Cluster: "test", Transport: memory.Config{Network: c.network, Address: addressOf(i)},
		DataDir: filepath.Join(c.folder, c.ids[i]), Services: map[string]string{member.HTTPService: member.HTTPPort},
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for other := range c.ids {
		config.Seeds = append(config.Seeds, addressOf(other).String())
	}
	node, err := hearsay.Start(context.Background(), config)
	if err != nil {
		return err
	}
	p := &c.processes[i]
	*p = process{node: node}
	a, err := newApp(node, len(c.ids))
	if err != nil {
		return err
	}
	p.own = member.New(node, a.State)
	handler, err := c.start(a)
	if err != nil {
		return err
	}
	if handler != nil {
		p.handler = p.own.Routes(handler)
	}
	p.own.NoteStarted(nil)
	return nil
}

// Crash ends a member without a word to the others. It runs the steps of OnStop, because the service's own goroutines must end too.
// The member keeps its files.
func (c *Members) Crash(id string) {
	c.t.Helper()
	p := c.processes[c.indexOf(id)]
	if p.node == nil {
		return
	}
	err := p.node.Close()
	if p.own != nil {
		ctx, cancel := context.WithTimeout(context.Background(), member.LeaveTimeout)
		defer cancel()
		p.own.RunRemainingSteps(ctx)
		err = errors.Join(err, p.own.CloseStores())
	}
	c.processes[c.indexOf(id)] = process{}
	synctest.Wait() // the parts close their files
	if err != nil {
		c.t.Errorf("the end of %s: %v", id, err)
	}
}

// Do gives a request to the handler of a member, and returns when that has returned. If the member is down, the status is 502.
func (c *Members) Do(id string, request *http.Request) *httptest.ResponseRecorder {
	handler := c.processes[c.indexOf(id)].handler
	if handler == nil {
		return badGateway(id)
	}
	recorder := httptest.NewRecorder()
	handler.ServeHTTP(recorder, request.WithContext(context.WithValue(request.Context(), http.ServerContextKey, &http.Server{Handler: handler})))
	return recorder
}
