//go:build unix

package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	actors = 60
	// requestInterval is the time between two requests to one member for one actor.
	requestInterval = 500 * time.Millisecond
)

var showLogs = flag.Bool("logs", false, "show the logs of the members, also of a test that passes")

// world is a cluster of processes under load.
type world struct {
	*testing.T
	// members are the processes that have not been ended.
	members []*instance
	faults  []fault
	timing  timing

	mu     sync.Mutex
	events []event
	log    []string
}

// timing has ProbeInterval and PauseTolerance of the members. Zero is the default.
type timing struct{ probe, tolerance time.Duration }

// instance is a member. The mutex of its world guards the last three fields.
type instance struct {
	*process.Process
	id, url, gossip string
	stopLoad        func()

	// address is that of the actor system.
	address string
	view    event
	answers [actors][]answer
}

// answer is the result of a request that has succeeded.
type answer struct {
	counter
	asked, answered time.Time
}

// newWorld starts three members, and waits until all actors answer.
func newWorld(t *testing.T, timing timing) *world {
	w := &world{T: t, timing: timing}
	t.Cleanup(func() {
		if t.Failed() || *showLogs {
			t.Log("logs:\n" + strings.Join(w.log, "\n"))
		}
	})
	w.fault("start", func() {
		for _, id := range []string{"a", "b", "c"} {
			w.start(id)
		}
	})
	return w
}

// start starts a member at new ports, and its load.
func (w *world) start(id string) *instance {
	var seeds []string
	for _, p := range w.members {
		seeds = append(seeds, p.gossip)
	}
	p := w.launch(id, seeds)
	defer context.AfterFunc(testenv.Context(w), p.Kill)()
	if _, err := fmt.Fscanln(p.Output, &p.url, &p.gossip); err != nil {
		w.Fatalf("%s has not started: %v", id, err)
	}
	w.await(id+" is in its own topology", func() bool {
		for _, address := range p.view.Members {
			if !slices.ContainsFunc(w.members, func(other *instance) bool { return other.address == address }) {
				p.address = address
			}
		}
		return p.address != ""
	})
	w.members = append(w.members, p)
	w.load(p)
	return p
}

func (w *world) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

// launch holds the mutex, so that the first line of the log finds the process.
func (w *world) launch(id string, seeds []string) *instance {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &instance{id: id}
	cmd := process.Self(role+"=member", w.timing.probe.String(), w.timing.tolerance.String(), "-id", id, "-seeds", strings.Join(seeds, ","))
	cmd.Stderr = process.Lines(func(line string) { w.read(p, line) })
	p.Process = process.StartPipedIn(w, id, cmd)
	return p
}

// read collects a line of the log of a process.
func (w *world) read(p *instance, line string) {
	var e event
	_ = json.Unmarshal([]byte(line), &e) // the lines of protoactor-go are text
	w.mu.Lock()
	defer w.mu.Unlock()
	e.process = p.PID()
	if e.Msg == topologyChanged {
		p.view = e
	}
	if e.Msg == topologyChanged || e.Msg == stalled || e.Name != "" {
		w.events = append(w.events, e)
	}
	if e.Name == "" {
		w.log = append(w.log, p.id+": "+strings.TrimSuffix(line, "\n"))
	}
}

// load asks a member for each actor again and again. A request that hangs delays no other actor.
func (w *world) load(p *instance) {
	ctx, cancel := context.WithCancel(w.Context())
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: actors}}
	var clients sync.WaitGroup
	p.stopLoad = func() { cancel(); clients.Wait(); client.CloseIdleConnections() }
	w.Cleanup(p.stopLoad)
	for i := range actors {
		clients.Go(func() {
			for pause := requestInterval * time.Duration(i) / actors; ; pause = requestInterval {
				select {
				case <-ctx.Done():
					return
				case <-time.After(pause):
				}
				asked := time.Now()
				if c, err := count(ctx, client, fmt.Sprint(p.url, "/counters/actor-", i)); err == nil {
					w.mu.Lock()
					p.answers[i] = append(p.answers[i], answer{c, asked, time.Now()})
					w.mu.Unlock()
				}
			}
		})
	}
}

// count adds one to the counter at a URL.
func count(ctx context.Context, client *http.Client, url string) (c counter, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return c, err
	}
	response, err := client.Do(request)
	if err != nil {
		return c, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return c, fmt.Errorf("%s %s (%v)", response.Status, body, err)
	}
	return c, json.Unmarshal(body, &c)
}

// await waits until a condition holds, which it tests under the mutex.
func (w *world) await(what string, isSo func() bool) {
	w.Helper()
	testenv.Eventually(w, what, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return isSo()
	})
}

// awaitActors waits until some members have exactly each other in their topologies, and all actors have answered at
// each of them, a time after that agreement. It returns the time of the agreement.
func (w *world) awaitActors(side []*instance, after time.Duration) (agreed time.Time) {
	w.Helper()
	var addresses []string
	for _, p := range side {
		addresses = append(addresses, p.address)
	}
	slices.Sort(addresses)
	w.await(fmt.Sprint("all actors answer at ", addresses), func() bool {
		for _, p := range side {
			if !slices.Equal(p.view.Members, addresses) {
				return false
			}
			agreed = later(agreed, p.view.Time)
		}
		return !slices.ContainsFunc(side, func(p *instance) bool { return !p.hasAnswers(agreed.Add(after)) })
	})
	return agreed
}

// hasAnswers reports whether all actors have answered at a member, to requests after a time.
func (p *instance) hasAnswers(after time.Time) bool {
	for i := range actors {
		if p.last(i).asked.Before(after) {
			return false
		}
	}
	return true
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// last returns the last answer of an actor at this member.
func (p *instance) last(actor int) answer {
	if answers := p.answers[actor]; len(answers) > 0 {
		return answers[len(answers)-1]
	}
	return answer{}
}

// busiest returns the member with the most actors, and the others.
func (w *world) busiest() (*instance, []*instance) {
	w.mu.Lock()
	defer w.mu.Unlock()
	owned := map[string]int{}
	for i := range actors {
		owned[w.members[0].last(i).Member]++
	}
	sorted := slices.SortedFunc(slices.Values(w.members), func(a, b *instance) int { return owned[b.id] - owned[a.id] })
	return sorted[0], sorted[1:]
}

func (w *world) record(p *instance, message string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event{Time: time.Now(), Msg: message, process: p.PID()})
}

func (w *world) remove(p *instance) {
	p.stopLoad()
	w.members = slices.DeleteFunc(w.members, func(other *instance) bool { return other == p })
}

func (w *world) kill(p *instance) {
	p.Send(w, os.Kill)
	_ = p.AwaitEnd(w) // the error is the signal
	w.record(p, ended)
	w.remove(p)
}

// leave ends members with SIGTERM. Each must stop all its actors, and exit with 0.
func (w *world) leave(members ...*instance) {
	for _, p := range members {
		w.record(p, leaving)
		p.Send(w, syscall.SIGTERM)
	}
	for _, p := range members {
		if err := p.AwaitEnd(w); err != nil {
			w.Errorf("%s after SIGTERM: %v", p.id, err)
		}
		w.record(p, ended)
		w.remove(p)
		logged := map[string]int{}
		w.mu.Lock()
		for _, e := range w.events {
			if e.process == p.PID() {
				logged[e.Msg]++
			}
		}
		w.mu.Unlock()
		if logged[activated] != logged[stopped] {
			w.Errorf("%s has stopped %d of %d actors", p.id, logged[stopped], logged[activated])
		}
	}
}

// cutOff replaces the members that a process cannot reach.
func (w *world) cutOff(p *instance, others ...*instance) {
	var line string
	for _, other := range others {
		line += " udp/" + other.gossip + " tcp/" + other.address
	}
	w.setCut(p, line)
}

func (w *world) setCut(p *instance, addresses string) {
	_, err := fmt.Fprintln(p.Input, addresses)
	w.must(err)
}
