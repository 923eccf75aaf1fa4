package hosts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	// servingFlags make an agent give all the answers that a client asks for. backendFlags put it into these answers.
	servingFlags = " -kv -set agent.kv_ephemeral=true -dns 8600 -metrics 127.0.0.1:9746 -placement shards=1,role=web" +
		" -on-event 'service=http,available,input=lines: ./count'"
	backendFlags = " -set roles=web -set services=http=8080"
	// countScript is the event handler. It notes the number of backends in each run.
	countScript = "#!/bin/sh\ngrep -c ^member >>counts || true\n"
)

// answer is what an agent says about something that exists.
type answer string

const (
	// notYet also stands for a request that has failed, which misleads no client.
	notYet  answer = "not yet"
	absent  answer = "there is none"
	present answer = "present"
)

// answers are the results of one round of questions.
type answers struct {
	isReady                  bool
	key, dns, handler, owner answer
}

var complete = answers{true, present, present, present, present}

// client is a service on the host of an agent with servingFlags.
type client struct{ *agent }

// ask asks for readiness first, so that the other answers are those of a ready agent.
func (c client) ask() answers {
	ctx, cancel := context.WithTimeout(context.Background(), testenv.Hung)
	defer cancel()
	return answers{c.isReady(ctx), c.askKey(ctx), c.askDNS(ctx), c.askHandler(), c.askOwner(ctx)}
}

func (c client) isReady(ctx context.Context) bool {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:9746/readyz", nil) // the URL is valid
	response, err := (&http.Transport{DialContext: c.host.dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (c client) askKey(ctx context.Context) answer {
	_, err := c.admin.GetKV(ctx, "flag")
	return answerOf(err, hasCode(err, admin.CodeUnknownKey))
}

func (c client) askOwner(ctx context.Context) answer {
	o, err := c.admin.Owners(ctx, "", nil)
	return answerOf(err, hasCode(err, admin.CodeUnknownPlacement) || err == nil && len(o.Owners) == 0)
}

func (c client) askDNS(ctx context.Context) answer {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return c.host.dial(ctx, network, "127.0.0.1:8600")
	}}
	_, _, err := resolver.LookupSRV(ctx, "http", "tcp", "hearsay.internal.")
	failure, ok := errors.AsType[*net.DNSError](err)
	return answerOf(err, ok && failure.IsNotFound)
}

// askHandler returns the worst input of the event handler since the start of the agent.
func (c client) askHandler() answer {
	text, _ := os.ReadFile(filepath.Join(c.host.dir, home, "counts")) // without the file, it has not run
	counts := strings.Fields(string(text))
	if len(counts) == 0 {
		return notYet
	}
	return answerOf(nil, slices.Contains(counts, "0"))
}

func answerOf(err error, isEmpty bool) answer {
	switch {
	case isEmpty:
		return absent
	case err != nil:
		return notYet
	}
	return present
}

func hasCode(err error, code admin.Code) bool {
	failure, ok := errors.AsType[*admin.Error](err)
	return ok && failure.Code == code
}

// mislead reports whether the answers deny something, or come from an agent that is ready without its data.
func (a answers) mislead() bool {
	return slices.Contains([]answer{a.key, a.dns, a.handler, a.owner}, absent) || a.isReady && (a.key == notYet || a.dns == notYet)
}

// watch asks until stop is called, most often at the beginning. It fails the test if answers mislead.
func (c client) watch() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var asking sync.WaitGroup
	asking.Go(func() {
		for pause := 10 * time.Millisecond; ctx.Err() == nil; pause = min(pause*5/4, 500*time.Millisecond) {
			if got := c.ask(); got.mislead() {
				c.t.Errorf("%s answers %+v at %s\n%s", c.id, got, time.Now().Format(time.StampMilli), c.lastLines())
				return
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
	stop = func() { cancel(); asking.Wait() }
	c.t.Cleanup(stop)
	return stop
}

// awaitAnswers asks until the answers are accepted.
func (c client) awaitAnswers(accept func(answers) bool) {
	c.t.Helper()
	deadline := time.Now().Add(testenv.Hung)
	for got := c.ask(); !accept(got); got = c.ask() {
		if c.t.Failed() {
			c.t.FailNow() // a watch has given the reason
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("%s still answers %+v\n%s\n%s", c.id, got, c.host.run("hearsay status"), c.lastLines())
		}
		<-time.After(200 * time.Millisecond)
	}
}

// dial connects to an IP address from the network of the host.
func (h *host) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.inNetwork(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// inNetwork calls open, whose sockets then belong to the network of the host.
func (h *host) inNetwork(open func() error) error {
	namespace, err := os.Open("/var/run/netns/" + h.namespace)
	if err != nil {
		return err
	}
	defer namespace.Close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer own.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	defer func() {
		if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Sprintf("a thread cannot leave the network of %s: %v", h.name, err))
		}
	}()
	return open()
}
