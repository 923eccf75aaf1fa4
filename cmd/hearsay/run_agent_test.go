package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

func TestAgentFailsUnlessStoppedOnRequest(t *testing.T) {
	for _, test := range []struct {
		name  string
		seeds []string
		end   func(node *gossip.Node, listener net.Listener, interrupt context.CancelFunc)
		// want is nil for the exit code 0.
		want error
		text string
	}{
		{"an interrupt", nil, func(_ *gossip.Node, _ net.Listener, interrupt context.CancelFunc) { interrupt() }, nil, ""},
		{"an interrupt before it has joined", []string{"127.0.0.1:1"},
			func(_ *gossip.Node, _ net.Listener, interrupt context.CancelFunc) { interrupt() }, nil, ""},
		{"an interrupt after a leave", nil, func(node *gossip.Node, _ net.Listener, interrupt context.CancelFunc) {
			_ = node.Leave(context.Background())
			interrupt()
		}, nil, ""},
		{"the node is closed", nil, func(node *gossip.Node, _ net.Listener, _ context.CancelFunc) { _ = node.Close() }, gossip.ErrClosed, "closed"},
		{"the admin API fails", nil, func(_ *gossip.Node, listener net.Listener, _ context.CancelFunc) { _ = listener.Close() },
			net.ErrClosed, "the admin API has failed"},
	} {
		runInBubble(t, test.name, func(t *testing.T, h host) {
			var node *gossip.Node
			listener, machine := testnode.Listener(t), h.Host
			machine.ListenLocal = func(context.Context, string) (net.Listener, error) { return listener, nil }
			machine.Start = func(ctx context.Context, cfg gossip.Config) (_ *gossip.Node, err error) {
				node, err = h.Start(ctx, cfg)
				return node, err
			}
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			ended := make(chan error, 1)
			go func() {
				ended <- agent.Run(ctx, daemon.Options{Host: machine, Seeds: test.seeds, Log: io.Discard, Settings: []string{"agent.admin=tcp://127.0.0.1:0"}})
			}()
			synctest.Wait()
			test.end(node, listener, interrupt)
			err := <-ended
			if !errors.Is(err, test.want) || test.want != nil && !strings.Contains(err.Error(), test.text) || node.Err() == nil {
				t.Errorf("run returns %v, the node has ended with %v", err, node.Err())
			}
			if _, err := h.Dial(t.Context(), "tcp", listener.Addr().String()); err == nil {
				t.Error("the admin API is still served")
			}
		})
	}
}

// awaitStatus reads the events of an agent until a member has a status.
func (h host) awaitStatus(t *testing.T, address, id string, status gossip.Status) {
	t.Helper()
	client, err := h.newClient(address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for e, err := range client.Events(testenv.Context(t)) {
		if err != nil {
			t.Fatal(err)
		}
		if update, ok := e.Event.(gossip.TopologyUpdated); ok {
			if m, _ := update.View.Get(id); m.Status == status {
				return
			}
		}
	}
	t.Fatalf("%s never has the status %v", id, status)
}

// TestCommandsOperateClusterOfAgents uses all commands on a cluster, from its
// start to its end.
func TestCommandsOperateClusterOfAgents(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		first := h.startAgent(t, "a")
		second := h.startAgent(t, "b", "-set", "seeds="+first.bound)
		third := h.startAgent(t, "c", "-set", "seeds="+first.bound)
		for _, p := range []agentUnderTest{second, third} {
			p.await(t, "agent joined")
		}
		watched := h.begin(t, "watch", "-admin", first.address)
		watched.await(t, `live members: a`)
		requireAll(t, h.mustRun(t, "members", "-admin", second.address), "\na ", "\nb ", "\nc ", "3 live, 0 gone", "the same on all members")
		requireAll(t, h.mustRun(t, "members", "-rtt", "-admin", second.address), "  RTT\n", " 0.0ms\n")
		requireAll(t, h.mustRun(t, "members", "-rtt", "-json", "-admin", second.address), `"round_trips": {`, `"b": 0`)
		requireAll(t, h.mustRun(t, "status", "-admin", third.address), "c of cluster test", "joined", "3 up", "udp/"+third.bound)
		requireAll(t, h.mustRun(t, "status", "-admin", first.address, "-metrics"), `hearsay_members{status="up"} 3`)

		if out := h.mustRun(t, "health", "unhealthy", "-admin", second.address, "-timeout", "1m"); out != "health is unhealthy; confirmed by all 3 members\n" {
			t.Errorf("health prints %q", out)
		}
		watched.await(t, `member b: health unhealthy, was unreported`)
		h.mustRun(t, "state", "set", "-admin", second.address, "-timeout", "1m", "labels.shard=7", "version=1.2")
		t.Setenv(adminVariable, first.address)
		requireAll(t, h.mustRun(t, "state", "get", "b"), "b   unhealthy  1.2", "shard=7")

		if code, _, errs := h.invoke(t, "forget", "c"); code != exitFailure || !strings.Contains(errs, "not a dead member") {
			t.Errorf("forgetting a live member: %d, %s", code, errs)
		}
		third.kill(t)
		h.awaitStatus(t, first.address, "c", gossip.StatusDead)
		if out := h.mustRun(t, "forget", "c", "-timeout", "1m"); out != "removed c; confirmed by all 2 members\n" {
			t.Errorf("forget prints %q", out)
		}
		h.awaitStatus(t, second.address, "c", gossip.StatusRemoved)

		h.mustRun(t, "leave", "-admin", second.address)
		second.requireEnd(t, exitDone)
		h.awaitStatus(t, first.address, "b", gossip.StatusRemoved)

		// SIGHUP does not end the agent. SIGTERM makes the agent leave.
		first.signal(syscall.SIGHUP)
		first.await(t, "configuration reloaded")
		first.signal(syscall.SIGTERM)
		watched.await(t, `the node has stopped: the node has left`)
		first.requireEnd(t, exitDone)
		if code, _, errs := h.invoke(t, "status"); code != exitFailure || !strings.Contains(errs, "no agent is running here") {
			t.Errorf("without an agent: %d, %s", code, errs)
		}
	})
}

// requireStatus checks the status of the answer to a GET request.
func requireStatus(t *testing.T, client *http.Client, url string, want int) {
	t.Helper()
	request, err := http.NewRequestWithContext(testenv.Context(t), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	if _ = answer.Body.Close(); answer.StatusCode != want {
		t.Errorf("%s: %s, want %d", url, answer.Status, want)
	}
}

func TestAgentServesOnlyReadingAtMetricsAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		p := h.startAgent(t, "a", "-metrics", "127.0.0.1:0")
		p.await(t, "agent joined")
		for path, want := range map[string]int{"/metrics": http.StatusOK, "/healthz": http.StatusOK, "/readyz": http.StatusOK, "/v1/leave": http.StatusNotFound} {
			requireStatus(t, testnode.Client(t), "http://"+p.metrics+path, want)
		}
	})
}

func TestSecondAgentWithOneNodeIDExitsWithCode3(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		seed := h.startAgent(t, "s")
		first := h.startAgent(t, "x", "-set", "seeds="+seed.bound)
		first.await(t, "agent joined")
		second := h.startAgent(t, "x", "-set", "seeds="+seed.bound)
		second.requireEnd(t, daemon.ExitSuperseded)
		requireAll(t, second.errs.String(), "hearsay agent: another process uses this node ID: it answers at "+first.bound)
		requireAll(t, h.mustRun(t, "status", "-admin", first.address), "x of cluster test", "joined", "2 up")

		third := h.startAgent(t, "x", "-set", "seeds="+seed.bound, "-set", "takeover=true")
		third.await(t, "agent joined")
		first.requireEnd(t, daemon.ExitSuperseded)
	})
}

// The leave cannot end by itself, because the only other member is silent and not yet probed.
func TestSecondSignalCountsAfterOneSecond(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		other := h.startAgent(t, "s", rarelyProbing()...)
		x := h.startAgent(t, "x", rarelyProbing("-join", other.bound)...)
		x.await(t, "agent joined")
		time.Sleep(2 * daemon.SecondSignalDelay) // the delay begins with the first signal
		other.kill(t)
		x.signal(syscall.SIGTERM)
		time.Sleep(time.Second - time.Nanosecond)
		x.signal(syscall.SIGTERM)
		if synctest.Wait(); x.hasEnded() {
			t.Fatal("a signal within a second has ended the agent")
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		x.signal(syscall.SIGTERM)
		x.requireEnd(t, exitSignaled)
	})
}

// The leave takes between 0.4 s and 0.8 s, half a gossip interval to a whole one.
func TestRepeatedSignalDoesNotInterruptLeave(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		other := h.startAgent(t, "s")
		x := h.startAgent(t, "x", "-join", other.bound, "-set", "probe_interval=1s", "-set", "gossip_interval=800ms")
		x.await(t, "agent joined")
		x.signal(syscall.SIGTERM)
		x.await(t, "agent leaving")
		if x.hasEnded() {
			t.Fatal("the agent has ended before the second signal")
		}
		x.signal(syscall.SIGTERM)
		x.requireEnd(t, exitDone)
	})
}
