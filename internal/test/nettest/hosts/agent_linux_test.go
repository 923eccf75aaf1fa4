package hosts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// agent is a "hearsay agent" that runs on a host.
type agent struct {
	t       *testing.T
	id      string
	host    *host
	process *process.Process
	admin   *admin.Client
	ended   chan struct{}

	mu      sync.Mutex
	changed chan struct{} // closed and replaced at each line of the log and each event
	log     []string      // the lines
	changes []change
	view    *hearsay.View
	// The numbers of the events Returned and ReturnDelayed.
	returns, returnDelays int
}

// change is an event of an agent, with the time at which the test has received it.
type change struct {
	hearsay.MemberStatusChanged
	at time.Time
}

func (c change) String() string { return fmt.Sprint(c.Member.ID, " ", c.Member.Status) }

// agent starts "hearsay agent" with flags that are separated by spaces. Its node ID is
// the name of the host.
func (h *host) agent(flags string) *agent {
	h.lab.t.Helper()
	return h.start(append([]string{cmp.Or(h.program, "hearsay"), "agent"}, strings.Fields(flags)...)...)
}

// start starts a command that runs an agent.
func (h *host) start(command ...string) *agent {
	h.lab.t.Helper()
	return h.launch(h.command(command...))
}

// launch is start for a prepared command.
func (h *host) launch(command *exec.Cmd) *agent {
	t := h.lab.t
	t.Helper()
	for _, other := range append(h.lab.hosts, h) {
		other.writeNames()
	}
	client, err := admin.NewClient("unix://" + filepath.Join(h.dir, "run/hearsay/admin.sock"))
	if err != nil {
		t.Fatal(err)
	}
	a := &agent{
		t: t, id: h.name, host: h, admin: client,
		ended: make(chan struct{}), changed: make(chan struct{}), view: new(hearsay.View),
	}
	var events sync.WaitGroup
	command.Stderr = process.Lines(func(line string) {
		a.update(func() { a.log = append(a.log, strings.TrimSuffix(line, "\n")) })
		if strings.Contains(line, "agent started") { // it now accepts requests
			events.Go(a.readEvents)
		}
	})
	a.process = process.StartIn(t, a.id, command)
	go func() {
		defer close(a.ended)
		_ = a.process.Wait() // an error if the process was killed
		events.Wait()
		a.admin.Close()
	}()
	t.Cleanup(a.kill)
	return a
}

// update changes what is known about the agent.
func (a *agent) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	close(a.changed)
	a.changed = make(chan struct{})
}

// readEvents stores the events of the agent until it ends.
func (a *agent) readEvents() {
	for e, err := range a.admin.Events(context.Background()) {
		if err != nil {
			return // the agent was killed
		}
		a.update(func() {
			switch e := e.Event.(type) {
			case hearsay.TopologyUpdated:
				a.view = e.View
			case hearsay.MemberStatusChanged:
				a.changes = append(a.changes, change{e, time.Now()})
			case hearsay.Returned:
				a.returns++
			case hearsay.ReturnDelayed:
				a.returnDelays++
			}
		})
	}
}

// kill ends the process like a crash, and waits until it has ended.
func (a *agent) kill() {
	a.process.Kill()
	<-a.ended
}

// signal sends a signal to the process.
func (a *agent) signal(s syscall.Signal) {
	a.t.Helper()
	a.process.Send(a.t, s)
}

// leave makes the agent leave the cluster, and waits until the process has ended.
func (a *agent) leave() {
	a.t.Helper()
	a.signal(syscall.SIGTERM)
	a.awaitEnd()
}

// awaitEnd waits until the process has ended.
func (a *agent) awaitEnd() {
	a.t.Helper()
	select {
	case <-a.ended:
	case <-time.After(testenv.Hung):
		a.t.Fatalf("%s has not ended\n%s", a.id, a.lastLines())
	}
}

// await waits until condition reports true. It calls condition after each event and each
// line of the log, with a.mu held. description completes the sentence "the agent has not
// reported …".
func (a *agent) await(description string, condition func() bool) {
	a.t.Helper()
	if err := a.wait(description, condition, time.After(testenv.Hung)); err != nil {
		a.t.Fatal(err)
	}
}

// holds returns the result of a condition such as those of await.
func (a *agent) holds(condition func() bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return condition()
}

func (a *agent) wait(description string, condition func() bool, deadline <-chan time.Time) error {
	for {
		a.mu.Lock()
		done, changed := condition(), a.changed
		a.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-a.ended:
			return fmt.Errorf("%s ended before it reported %s\n%s", a.id, description, a.lastLines())
		case <-deadline:
			return fmt.Errorf("%s has not reported %s\n%s", a.id, description, a.lastLines())
		}
	}
}

// lastLines returns the end of the agent's log, for the message of a failed test.
func (a *agent) lastLines() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var members []string
	for m := range a.view.Members() {
		members = append(members, fmt.Sprint(m.ID, " ", m.Status))
	}
	return fmt.Sprintf("%s sees %v\n%s", a.id, members, strings.Join(a.log[max(0, len(a.log)-25):], "\n"))
}

// logCount returns the number of lines in the log that contain all the texts. Call it within
// await.
func (a *agent) logCount(texts ...string) int {
	count := 0
	for _, line := range a.log {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			count++
		}
	}
	return count
}

// logged is logCount outside of await.
func (a *agent) logged(texts ...string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.logCount(texts...)
}

// hasJoined reports whether the agent has joined a cluster. Call it within await.
func (a *agent) hasJoined() bool { return a.logCount("agent joined") > 0 }

// lastStatus returns the last status that the agent has reported for a member, which may
// no longer be in its view. Call it within await.
func (a *agent) lastStatus(id string) hearsay.Status {
	for _, e := range slices.Backward(a.changes) {
		if e.Member.ID == id {
			return e.Member.Status
		}
	}
	return hearsay.StatusUnknown
}

// sees reports whether the agent's view contains exactly these members, all with the
// status up. Call it within await.
func (a *agent) sees(ids ...string) bool {
	return a.view.Len() == len(ids) && !slices.ContainsFunc(ids, func(id string) bool {
		m, ok := a.view.Get(id)
		return !ok || m.Status != hearsay.StatusUp
	})
}

// statusChanges returns the changes of members to one of the statuses, without the first
// changes.
func (a *agent) statusChanges(skipped int, statuses ...hearsay.Status) []change {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.changes[skipped:]), func(c change) bool { return !slices.Contains(statuses, c.Member.Status) })
}

// doubts is statusChanges for suspicions and deaths, without those that a stall of the machine explains.
func (a *agent) doubts(skipped int, statuses ...hearsay.Status) []change {
	return slices.DeleteFunc(a.statusChanges(skipped, statuses...), func(c change) bool {
		isExplained := a.host.lab.stalls.explain(c.Member.Status, c.at)
		if isExplained {
			a.t.Logf("%s has reported %v after a stall of this machine", a.id, c)
		}
		return isExplained
	})
}

func (a *agent) changeCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.changes)
}

// socketCount returns the number of network sockets on the agent's host.
func (a *agent) socketCount() (count int) {
	a.t.Helper()
	for _, protocol := range []string{"udp", "udp6", "tcp", "tcp6"} {
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", a.process.PID(), protocol))
		if err != nil {
			a.t.Fatal(err)
		}
		count += strings.Count(string(table), "\n") - 1 // the first line has the titles
	}
	return count
}

// transportStats are some of the statistics in the status of an agent.
type transportStats struct {
	Dropped   map[string]uint64
	SentBytes *uint64 `json:"sent_bytes"`
}

func (a *agent) transportStats() transportStats {
	a.t.Helper()
	var stats struct{ Transport transportStats }
	status, err := a.admin.Status(a.t.Context())
	if err == nil {
		err = json.Unmarshal(status.Stats, &stats)
	}
	if err != nil || stats.Transport.SentBytes == nil {
		a.t.Fatalf("%s has no statistics of the transport: %v\n%s", a.id, err, a.lastLines())
	}
	return stats.Transport
}

// dropped returns the number of datagrams that the agent has dropped for a cause.
func (a *agent) dropped(cause transport.DropCause) uint64 {
	a.t.Helper()
	dropped := a.transportStats().Dropped
	count, ok := dropped[strings.ReplaceAll(cause.String(), " ", "_")]
	if !ok {
		a.t.Fatalf("the status of %s does not count %v: %v", a.id, cause, dropped)
	}
	return count
}

// agentsAgree waits until the view of each agent contains exactly these agents, all with the
// status up, and all views have the same hash.
func agentsAgree(t *testing.T, all ...*agent) {
	t.Helper()
	var ids []string
	for _, a := range all {
		ids = append(ids, a.id)
	}
	deadline := time.After(testenv.Hung)
	for _, a := range all {
		if err := a.wait(strings.Join(ids, " ")+" as up", func() bool { return a.sees(ids...) }, deadline); err != nil {
			t.Fatal(err)
		}
	}
	// A hash may change once more when an address changes.
	hashes := make(map[string]uint64)
	awaitAny(t, "the same hash as the others", all, func(a *agent) bool {
		hashes[a.id] = a.view.Hash
		isEqual := len(hashes) == len(all)
		for _, hash := range hashes {
			isEqual = isEqual && hash == a.view.Hash
		}
		return isEqual
	})
}

// awaitAny waits until condition reports true for one of several agents. It calls condition for
// each of them after each change, with the agent's mu held.
func awaitAny(t *testing.T, description string, all []*agent, condition func(*agent) bool) {
	t.Helper()
	for deadline := time.After(testenv.Hung); ; {
		var changed []chan struct{}
		for _, a := range all {
			a.mu.Lock()
			done := condition(a)
			changed = append(changed, a.changed)
			a.mu.Unlock()
			if done {
				return
			}
		}
		if !waitAny(changed, deadline) {
			t.Fatalf("no agent has reported %s\n%s", description, all[0].lastLines())
		}
	}
}

// waitAny waits for one of several channels. It reports false if deadline comes first.
func waitAny(channels []chan struct{}, deadline <-chan time.Time) bool {
	received, stop := make(chan struct{}, len(channels)), make(chan struct{})
	defer close(stop)
	for _, c := range channels {
		go func() {
			select {
			case <-c:
				received <- struct{}{}
			case <-stop:
			}
		}()
	}
	select {
	case <-received:
		return true
	case <-deadline:
		return false
	}
}
