//go:build unix

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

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
	members []*process
	faults  []fault
	timing  timing

	mu     sync.Mutex
	events []event
	log    []string
}

// timing has ProbeInterval and PauseTolerance of the members. Zero is the default.
type timing struct{ probe, tolerance time.Duration }

// process is a member. The mutex of its world guards the last three fields.
type process struct {
	*exec.Cmd
	id, url, gossip string
	cuts            io.Writer
	stopLoad        func()
	// wait returns when the process has ended, and the world has all its events.
	wait func() error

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

// command returns the test binary in a role.
func command(t *testing.T, name string, args ...string) *exec.Cmd {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), role+"="+name)
	return cmd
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
func (w *world) start(id string) *process {
	var seeds []string
	for _, p := range w.members {
		seeds = append(seeds, p.gossip)
	}
	p := &process{id: id}
	p.Cmd = command(w.T, "member", w.timing.probe.String(), w.timing.tolerance.String(), "-id", id, "-seeds", strings.Join(seeds, ","))
	var err error
	p.cuts, err = p.StdinPipe()
	w.must(err)
	ready, err := p.StdoutPipe()
	w.must(err)
	log, err := p.StderrPipe()
	w.must(err)
	w.must(p.Start())
	var reading sync.WaitGroup
	reading.Go(func() { w.read(p, log) })
	p.wait = sync.OnceValue(func() error { reading.Wait(); return p.Wait() })
	w.Cleanup(func() { _ = p.Process.Kill(); _ = p.wait() })
	defer context.AfterFunc(testenv.Context(w), func() { _ = p.Process.Kill() })()
	if _, err := fmt.Fscanln(ready, &p.url, &p.gossip); err != nil {
		w.Fatalf("%s has not started: %v", id, err)
	}
	w.await(id+" is in its own topology", func() bool {
		for _, address := range p.view.Members {
			if !slices.ContainsFunc(w.members, func(other *process) bool { return other.address == address }) {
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

// read collects the log of a process.
func (w *world) read(p *process, log io.Reader) {
	for lines := bufio.NewScanner(log); lines.Scan(); {
		e := event{process: p.Process.Pid}
		_ = json.Unmarshal(lines.Bytes(), &e) // the lines of protoactor-go are text
		w.mu.Lock()
		if e.Msg == topologyChanged {
			p.view = e
		}
		if e.Msg == topologyChanged || e.Msg == stalled || e.Name != "" {
			w.events = append(w.events, e)
		}
		if e.Name == "" {
			w.log = append(w.log, p.id+": "+lines.Text())
		}
		w.mu.Unlock()
	}
}

// load asks a member for each actor again and again. A request that hangs delays no other actor.
func (w *world) load(p *process) {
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
func (w *world) awaitActors(side []*process, after time.Duration) (agreed time.Time) {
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
		return !slices.ContainsFunc(side, func(p *process) bool { return !p.hasAnswers(agreed.Add(after)) })
	})
	return agreed
}

// hasAnswers reports whether all actors have answered at a member, to requests after a time.
func (p *process) hasAnswers(after time.Time) bool {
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
func (p *process) last(actor int) answer {
	if answers := p.answers[actor]; len(answers) > 0 {
		return answers[len(answers)-1]
	}
	return answer{}
}

// busiest returns the member with the most actors, and the others.
func (w *world) busiest() (*process, []*process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	owned := map[string]int{}
	for i := range actors {
		owned[w.members[0].last(i).Member]++
	}
	sorted := slices.SortedFunc(slices.Values(w.members), func(a, b *process) int { return owned[b.id] - owned[a.id] })
	return sorted[0], sorted[1:]
}

func (w *world) record(p *process, message string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event{Time: time.Now(), Msg: message, process: p.Process.Pid})
}

func (w *world) remove(p *process) {
	p.stopLoad()
	w.members = slices.DeleteFunc(w.members, func(other *process) bool { return other == p })
}

func (w *world) kill(p *process) {
	w.must(p.Process.Kill())
	_ = p.wait() // the error is the signal
	w.record(p, ended)
	w.remove(p)
}

// leave ends members with SIGTERM. Each must stop all its actors, and exit with 0.
func (w *world) leave(members ...*process) {
	for _, p := range members {
		w.record(p, leaving)
		w.must(p.Process.Signal(syscall.SIGTERM))
		defer context.AfterFunc(testenv.Context(w), func() { _ = p.Process.Kill() })()
	}
	for _, p := range members {
		if err := p.wait(); err != nil {
			w.Errorf("%s after SIGTERM: %v", p.id, err)
		}
		w.record(p, ended)
		w.remove(p)
		logged := map[string]int{}
		w.mu.Lock()
		for _, e := range w.events {
			if e.process == p.Process.Pid {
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
func (w *world) cutOff(p *process, others ...*process) {
	var line string
	for _, other := range others {
		line += " udp/" + other.gossip + " tcp/" + other.address
	}
	w.setCut(p, line)
}

func (w *world) setCut(p *process, addresses string) {
	_, err := fmt.Fprintln(p.cuts, addresses)
	w.must(err)
}
