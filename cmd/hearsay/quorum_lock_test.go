package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func (h host) clientOf(t *testing.T, address string) *admin.Client {
	t.Helper()
	client, err := h.newClient(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// holder is a client with the lock "job".
type holder struct {
	client *admin.Client
	token  uint64
	// The margin of the last lease lasts from stopAt to until.
	grantedAt, stopAt, until time.Time
}

func acquire(t *testing.T, client *admin.Client) *holder {
	t.Helper()
	return acquireWith(t, client, 0)
}

func acquireWith(t *testing.T, client *admin.Client, ttl time.Duration) *holder {
	t.Helper()
	token, err := client.AcquireLock(t.Context(), "job", admin.LockOptions{Timeout: time.Minute, TTL: ttl})
	l := &holder{client: client, token: token, grantedAt: time.Now()}
	if err := errors.Join(err, l.renew(t)); err != nil {
		t.Error(err)
	}
	return l
}

func acquireLater(t *testing.T, client *admin.Client) <-chan *holder {
	next := make(chan *holder, 1)
	go func() { next <- acquire(t, client) }()
	return next
}

func (l *holder) renew(t *testing.T) error {
	asked := time.Now()
	valid, margin, err := l.client.RenewLock(t.Context(), "job", l.token)
	if err == nil {
		l.stopAt, l.until = asked.Add(valid-margin), asked.Add(valid)
	}
	return err
}

// keep renews for a time, in which a program would get no signal.
func (l *holder) keep(t *testing.T, d time.Duration) {
	t.Helper()
	for began := time.Now(); time.Since(began) < d; {
		stopAt := l.stopAt
		if err := l.renew(t); err != nil || time.Now().After(stopAt) {
			t.Fatalf("%v after the start of the margin: %v", time.Since(stopAt), err)
		}
	}
}

func requireRefusal(t *testing.T, err error, code admin.Code, text string) {
	t.Helper()
	if refusal, ok := errors.AsType[*admin.Error](err); !ok || refusal.Code != code || !strings.Contains(refusal.Message, text) {
		t.Errorf("got %v, want %s with %q", err, code, text)
	}
}

func (h host) behind(t *testing.T, firewall *memnet.Firewall) host {
	h.Start = func(ctx context.Context, cfg gossip.Config) (*gossip.Node, error) {
		c := cfg.Transport.(udp.Config)
		socket, err := testnode.Network(t).ListenPacket(c.Listen)
		if err != nil {
			return nil, err
		}
		c.Conn, c.Listen = firewall.Guard(socket), netip.AddrPort{}
		cfg.Transport, cfg.Seed = c, testnode.Seed(t)
		return gossip.Start(ctx, cfg)
	}
	return h
}

func TestLeasesOfClientsOutlastWhatHappensToTheAgent(t *testing.T) {
	testenv.Slow(t)
	for _, event := range []string{"leave", "hasty leave", "crash", "restart", "cut"} {
		runInBubble(t, event, func(t *testing.T, h host) {
			const shards = "-placement=shards=32"
			a := h.startAgent(t, "a", shards, "-set=probe_interval=1s", "-expect=1", "-set=agent.quorum.ephemeral=true")
			h.startAgent(t, "witness", "-set=probe_interval=1s", "-join", a.bound)
			args := []string{"-set=probe_interval=1s", "-set=agent.quorum.client=true", "-join", a.bound}
			var firewall memnet.Firewall
			b := h.behind(t, &firewall).startAgent(t, "b", append(args, shards, "-leave-timeout", choose(event == "leave", "5s", "50ms"))...)
			first, other := acquire(t, h.clientOf(t, b.address)), h.clientOf(t, a.address)
			next := acquireLater(t, other)
			first.keep(t, 10*time.Second)
			checked := watchKey(t, first.client, other)
			switch event {
			case "leave", "hasty leave":
				b.signal(syscall.SIGTERM)
			case "crash":
				b.kill(t)
			case "restart":
				b.kill(t)
				h.startAgent(t, "b", append(args, "-listen", b.bound)...)
			case "cut":
				firewall.Shut()
			}
			testenv.Eventually(t, "the loss", func() bool { return first.renew(t) != nil })
			if second := <-next; second.grantedAt.Before(first.until) || second.token <= first.token {
				t.Errorf("%+v follows %+v", second, first)
			}
			<-checked
		})
	}
}

// watchKey picks a key that one agent holds, and checks that the other gets it, but only after the last lease.
func watchKey(t *testing.T, from, to *admin.Client) <-chan struct{} {
	var key []byte
	var until time.Time
	var fence uint64
	ask := func() bool {
		asked := time.Now()
		o, _ := from.Owners(t.Context(), "", key) // the agent may have ended
		if o.Holds {
			until, fence = asked.Add(time.Duration(o.ValidSeconds*float64(time.Second))), o.Fence
		}
		return o.Holds
	}
	testenv.Eventually(t, "a held key", func() bool {
		key = append(key, 'k')
		return ask()
	})
	checked := make(chan struct{})
	go func() {
		defer close(checked)
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(50 * time.Millisecond) {
			ask()
			if o, _ := to.Owners(t.Context(), "", key); o.Holds {
				if time.Now().Before(until) || o.Fence <= fence {
					t.Errorf("the token %d comes %v after the end of %d", o.Fence, time.Since(until), fence)
				}
				return
			}
		}
		t.Error("the key has not moved")
	}()
	return checked
}

func TestLockOutlastsAnElection(t *testing.T) {
	testenv.Slow(t)
	for delay := time.Duration(0); delay < time.Second; delay += 330 * time.Millisecond {
		runInBubble(t, delay.String(), func(t *testing.T, h host) {
			agents := h.startQuorum(t, t.TempDir())
			leader := h.awaitQuorum(t, agents["a"].address).Leader
			l := acquire(t, h.clientOf(t, agents[choose(leader == "a", "b", "a")].address))
			time.AfterFunc(2*time.Second+delay, func() { agents[leader].signal(syscall.SIGKILL) })
			l.keep(t, 15*time.Second)
		})
	}
}

// The network of the test has no delay, so any timer in a handover would show.
func TestLockIsHandedOverWithoutAWait(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		agents := h.startQuorum(t, t.TempDir())
		l := acquire(t, h.clientOf(t, agents["a"].address))
		for _, id := range []string{"a", "b", "c"} {
			next := acquireLater(t, h.clientOf(t, agents[id].address))
			l.keep(t, 5*time.Second)
			began := time.Now()
			if id == "c" {
				time.AfterFunc(time.Millisecond, func() { agents["b"].signal(syscall.SIGTERM) })
				requireRefusal(t, l.renew(t), admin.CodeLockLost, "draining")
			}
			if err := l.client.ReleaseLock(t.Context(), "job", l.token); err != nil {
				t.Fatal(err)
			}
			last := l
			if l = <-next; l.grantedAt.Before(began) || time.Since(began) > 20*time.Millisecond || l.token <= last.token {
				t.Errorf("%s has the token %d, %v after %d", id, l.token, l.grantedAt.Sub(began), last.token)
			}
		}
		l.keep(t, 5*time.Second) // b may still have to hand over Raft's leadership
		_, out, _ := h.invoke(t, "quorum", "status", "-admin", agents["c"].address)
		requireAll(t, unaligned(out), fmt.Sprint("job c ", l.token))
	})
}

func TestAgentKeepsTheLockOfASilentClientForItsLease(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-expect=1", "-set=agent.quorum.ephemeral=true", "-set=probe_interval=1s")
		client, ctx := h.clientOf(t, a.address), t.Context()
		_, err := client.AcquireLock(ctx, "job", admin.LockOptions{Timeout: time.Second})
		requireRefusal(t, err, admin.CodeTimeout, "about to start")
		if _, err := client.AcquireLock(ctx, "job", admin.LockOptions{}); err != nil { // and never renew it
			t.Fatal(err)
		}
		first := acquire(t, client)
		_, err = client.AcquireLock(ctx, "job", admin.LockOptions{Timeout: time.Second})
		requireRefusal(t, err, admin.CodeTimeout, "to see its holder")
		first.keep(t, 5*time.Second)
		drift := time.Until(first.until) / 9
		second := acquire(t, client)
		if late := second.grantedAt.Sub(first.until); late < drift || late > time.Second {
			t.Errorf("the lock passes on %v after the lease", late)
		}
		requireRefusal(t, first.renew(t), admin.CodeLockLost, "not renewed in time")
		var warning string
		client.OnWarning = func(text string) { warning = text }
		if err := client.ReleaseLock(ctx, "job", first.token); err != nil || warning == "" {
			t.Errorf("the release of a lost lock: error %v, warning %q; want only a warning", err, warning)
		}
		second.keep(t, time.Second)

		requireRefusal(t, client.ReleaseLock(ctx, "job", 0), admin.CodeBadRequest, "token is missing")
		_, err = client.AcquireLock(ctx, strings.Repeat("n", maxLockNameBytes+1), admin.LockOptions{})
		requireRefusal(t, err, admin.CodeRefused, "1 to 128 bytes")
	})
}

// The holder never stops by itself, and is killed when the supervisor would do that.
func TestStoppingAgentSendsClientsOfLocksElsewhere(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		agents := h.startQuorum(t, t.TempDir())
		client := h.clientOf(t, agents["a"].address)
		l := acquire(t, client) // the stop waits for this holder
		time.AfterFunc(time.Millisecond, func() { agents["a"].signal(syscall.SIGTERM) })
		for _, name := range []string{"job", "other"} { // the first request is waiting when the stop begins
			_, err := client.AcquireLock(t.Context(), name, admin.LockOptions{})
			requireRefusal(t, err, admin.CodeStopping, "ask another node")
		}
		if err := client.ReleaseLock(t.Context(), "job", l.token); err != nil {
			t.Error(err)
		}
	})
}

func TestPlannedStopGivesAHolderTheWholeLeaveTimeout(t *testing.T) {
	testenv.Slow(t)
	const timeout = 20 * time.Second
	for _, ttl := range []time.Duration{0, time.Hour} {
		runInBubble(t, ttl.String(), func(t *testing.T, h host) {
			agents := h.startQuorum(t, t.TempDir(), "-leave-timeout", timeout.String())
			client := h.clientOf(t, agents["a"].address)
			l := lock{node: client, name: "job", token: acquireWith(t, client, ttl).token}
			next := acquireLater(t, h.clientOf(t, agents["b"].address))
			began := time.Now()
			agents["a"].signal(syscall.SIGTERM)
			for killAt := began.Add(time.Second); time.Now().Before(killAt); {
				asked := time.Now()
				lease, err := l.renew(t.Context())
				if err != nil {
					break
				}
				if lease.Stop == "" {
					t.Fatal("the holder is not told to stop")
				}
				if lease.Valid > 0 {
					killAt = asked.Add(lease.Valid - lease.Margin/3)
				}
			}
			if grace := time.Since(began); grace < timeout || grace > timeout+time.Second || len(next) > 0 {
				t.Errorf("the holder has had %v, and has %d successors", grace, len(next))
			}
			l.release()
			if wait := (<-next).grantedAt.Sub(began); wait > timeout+2*time.Second {
				t.Errorf("the lock passes on after %v", wait)
			}
			agents["a"].requireEnd(t, exitDone)
		})
	}
}

func TestClientWithALongLeaseOutlastsAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		var firewall memnet.Firewall
		agents := h.behind(t, &firewall).startQuorum(t, t.TempDir())
		l := acquireWith(t, h.clientOf(t, agents["a"].address), 30*time.Second)
		other := h.clientOf(t, agents["b"].address)
		_, err := other.AcquireLock(t.Context(), "job", admin.LockOptions{Try: true})
		requireRefusal(t, err, admin.CodeLockHeld, "held by a")
		firewall.Shut()
		time.AfterFunc(20*time.Second, firewall.Open)
		_, err = other.AcquireLock(t.Context(), "job", admin.LockOptions{Try: true})
		requireRefusal(t, err, admin.CodeTimeout, "has not decided")
		l.keep(t, 40*time.Second)
	})
}

func TestWaitingLockSaysThatItsAgentHasEnded(t *testing.T) {
	testenv.Kernel(t)
	agent := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer agent.Close()
	client, err := admin.NewClient("tcp://" + agent.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	l, c := lock{node: client, name: "job"}, new(cobra.Command)
	c.SetContext(t.Context())
	err = l.acquire(c)
	if err == nil || !strings.Contains(err.Error(), "the agent has ended during the wait for job") {
		t.Errorf("got %v", err)
	}
}

func TestLockRefusesMistakesBeforeItWaits(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Setenv(adminVariable, "tcp://127.0.0.1:1")
		for _, line := range []string{"lock", "lock job work", "lock job --", "lock -- work", "lock a b -- work"} {
			h.requireFailure(t, exitUsage, "hearsay lock billing -- ./worker", strings.Fields(line)...)
		}
		h.requireFailure(t, exitUsage, "1 to 128 bytes", "lock", "", "--", "work")
		h.requireFailure(t, exitUsage, "positive", "lock", "job", "-timeout=-1s", "--", "work")
		h.requireFailure(t, exitUsage, "up to 1h", "lock", "job", "-ttl=2h", "--", "work")
		h.requireFailure(t, exitNoProgram, "was not found", "lock", "job", "--", "./missing", "-x")
	})
}
