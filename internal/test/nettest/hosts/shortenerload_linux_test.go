package hosts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// This file has the clients of TestShortener: a ledger that sends requests and remembers what the service has confirmed, and a
// load balancer that spreads such requests over the ready members.

const (
	// Each of linkClients pauses for linkPause after a request, which bounds the load.
	linkClients = 4
	linkPause   = 80 * time.Millisecond
	// readyPoll is the pause between two requests for /readyz.
	readyPoll = 200 * time.Millisecond
	// readyLife is how long an answer counts, after which a client asks again. It is below the second for which a stopping
	// member serves on, so that a stall of the test does not send requests to one that has gone.
	readyLife = 500 * time.Millisecond
)

// request sends a request without a body, and fails unless the answer has the status.
func (m *shortenerMember) request(method, target string, status int) (http.Header, error) {
	ctx, cancel := context.WithTimeout(m.host.lab.t.Context(), testenv.Hung)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+target, nil)
	if err != nil {
		return nil, err
	}
	response, err := m.connections.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, target, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != status {
		return nil, fmt.Errorf("%s %s: %w: %s", method, target, wrongStatus(response.StatusCode), body)
	}
	return response.Header, err
}

// wrongStatus is the status of an unwanted answer.
type wrongStatus int

func (s wrongStatus) Error() string { return fmt.Sprint("status ", int(s)) }

func (m *shortenerMember) isReady() bool {
	_, err := m.request(http.MethodGet, m.metrics+"/readyz", http.StatusOK)
	return err == nil
}

// linkLedger has the links that the service has confirmed. It is safe for concurrent use.
type linkLedger struct {
	t *testing.T
	// attempts numbers the codes, so that none is used twice.
	attempts atomic.Int64

	mu        sync.Mutex
	confirmed []*confirmedLink
}

type confirmedLink struct {
	code string
	url  string
	// title is empty if the first build took the request. Members with that build must keep the titles of the second.
	title string
	// clicks counts the confirmed redirects, and unsureClicks the failed ones, which may have been counted.
	clicks, unsureClicks atomic.Int64
}

// create adds a new link through a member.
func (l *linkLedger) create(m *shortenerMember) error {
	code := fmt.Sprint("c", l.attempts.Add(1))
	link := &confirmedLink{code: code, url: "https://example.test/" + code}
	if m.storesTitles.Load() {
		link.title = "about-" + code
	}
	_, err := m.request(http.MethodPut, m.address+"/l/"+code+"?url="+link.url+"&title="+link.title, http.StatusOK)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = append(l.confirmed, link)
	return nil
}

// follow reads a confirmed link through a member, which also counts a click. A wrong answer fails the test, whatever the faults.
func (l *linkLedger) follow(m *shortenerMember, random *rand.Rand) error {
	l.mu.Lock()
	link := l.confirmed[random.IntN(len(l.confirmed))]
	l.mu.Unlock()
	header, err := m.request(http.MethodGet, m.address+"/l/"+link.code, http.StatusFound)
	if errors.Is(err, wrongStatus(http.StatusNotFound)) {
		l.t.Errorf("a confirmed link is missing: %v", err)
	}
	if err != nil {
		link.unsureClicks.Add(1)
		return err
	}
	link.clicks.Add(1)
	if header.Get("Location") != link.url {
		l.t.Errorf("%s redirects %s to %q", m.address, link.code, header.Get("Location"))
	}
	return nil
}

// awaitWrites creates links through a member until a number of them in a row has succeeded.
func (l *linkLedger) awaitWrites(m *shortenerMember, count int) {
	l.t.Helper()
	testenv.Eventually(l.t, "writes through "+m.address, func() bool {
		if m.running.process.HasEnded() {
			l.t.Fatalf("%s has ended: %v", m.address, m.running.process.Wait())
		}
		for range count {
			if err := l.create(m); err != nil {
				return false
			}
		}
		return true
	})
}

// verify compares the ledger with an export on a host. No request may be running.
func (l *linkLedger) verify(h *host) {
	l.t.Helper()
	type storedLink struct {
		URL, Title string
		Clicks     int64 `json:",string"`
	}
	stored := map[string]storedLink{}
	for line := range strings.Lines(h.runPrinted("hearsay map export links")) {
		var entry struct {
			Key   string
			Value storedLink
		}
		if err := json.Unmarshal([]byte(line), &entry); err != nil {
			l.t.Fatalf("%v: %s", err, line)
		}
		stored[entry.Key] = entry.Value
	}
	for _, want := range l.confirmed {
		got := stored[want.code]
		least := want.clicks.Load()
		most := least + want.unsureClicks.Load()
		hasClicks := least <= got.Clicks && got.Clicks <= most
		if got.URL != want.url || got.Title != want.title || !hasClicks {
			l.t.Fatalf("%s is %+v, want %s with the title %q and %d to %d clicks", want.code, got, want.url, want.title, least, most)
		}
	}
	l.t.Logf("all %d confirmed links are stored", len(l.confirmed))
}

// linkLoad is a load balancer with clients. It knows the members only by /readyz, and does not repeat a failed request.
type linkLoad struct {
	links   *linkLedger
	members []*shortenerMember
	began   time.Time
	// cancel ends the goroutines of running, which first finish their requests.
	cancel  context.CancelFunc
	running sync.WaitGroup
	// creates and follows count the requests that have succeeded.
	creates, follows atomic.Int64

	mu       sync.Mutex
	failures []error
	// slowest is the longest time of a request.
	slowest time.Duration
}

func startLinkLoad(links *linkLedger, members []*shortenerMember) *linkLoad {
	ctx, cancel := context.WithCancel(links.t.Context())
	l := &linkLoad{links: links, members: members, began: time.Now(), cancel: cancel}
	links.t.Cleanup(l.running.Wait)
	repeat := func(pause time.Duration, step func()) {
		l.running.Go(func() {
			for ; ctx.Err() == nil; <-time.After(pause) {
				step()
			}
		})
	}
	for _, m := range members {
		m.poll()
		repeat(readyPoll, m.poll)
	}
	for client := range uint64(linkClients) {
		random := rand.New(rand.NewPCG(testenv.Seed(client), uint64(links.attempts.Load())))
		repeat(linkPause, func() {
			began := time.Now()
			l.record(began, l.send(random))
		})
	}
	return l
}

// poll is the load balancer's health check.
func (m *shortenerMember) poll() {
	asked := time.Now()
	if m.isReady() {
		m.readyAt.Store(&asked)
	} else {
		m.readyAt.Store(nil)
	}
}

// pick returns a ready member, or nil.
func (l *linkLoad) pick(random *rand.Rand) *shortenerMember {
	for _, i := range random.Perm(len(l.members)) {
		m := l.members[i]
		asked := m.readyAt.Load()
		if asked == nil {
			continue
		}
		if time.Since(*asked) < readyLife {
			return m
		}
		if m.isReady() {
			return m
		}
	}
	return nil
}

// send makes one request.
func (l *linkLoad) send(random *rand.Rand) (err error) {
	m := l.pick(random)
	if m == nil {
		return errors.New("no member is ready")
	}
	successes := &l.creates
	if random.IntN(2) == 0 {
		err = l.links.create(m)
	} else {
		successes = &l.follows
		err = l.links.follow(m, random)
	}
	if err == nil {
		successes.Add(1)
	}
	return err
}

func (l *linkLoad) record(began time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowest = max(l.slowest, time.Since(began))
	if err != nil {
		l.failures = append(l.failures, fmt.Errorf("%s: %w", began.Format(time.StampMilli), err))
	}
}

// awaitProgress waits until more requests of each kind have succeeded.
func (l *linkLoad) awaitProgress() {
	l.links.t.Helper()
	creates, follows := l.creates.Load()+20, l.follows.Load()+20
	testenv.Eventually(l.links.t, "successful requests", func() bool { return l.creates.Load() >= creates && l.follows.Load() >= follows })
}

// stop ends the load, logs its counts, and returns the errors of the failed requests.
func (l *linkLoad) stop(phase string) []error {
	l.links.t.Helper()
	l.cancel()
	l.running.Wait()
	l.links.t.Logf("%s: %d links created, %d followed and %d requests failed in %v; the slowest took %v", phase, l.creates.Load(),
		l.follows.Load(), len(l.failures), time.Since(l.began).Round(time.Second), l.slowest.Round(time.Millisecond))
	return l.failures
}
