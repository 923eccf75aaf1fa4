package hearsaymemberlist

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// plain is the step of a node that runs only the original.
const plain Mode = "plain"

// patience ends a wait in virtual time for which the protocols promise no limit.
const patience = 2 * time.Minute

var secret = []byte("0123456789abcdef")

// list has the methods that the original and the bridge share.
type list interface {
	Join([]string) (int, error)
	Members() []*memberlist.Node
	NumMembers() int
	LocalNode() *memberlist.Node
	UpdateNode(time.Duration) error
	SendReliable(*memberlist.Node, []byte) error
	SendBestEffort(*memberlist.Node, []byte) error
	Leave(time.Duration) error
	Shutdown() error
}

// cluster runs programs in virtual time.
type cluster struct {
	*testing.T
	network
	random  *rand.Rand
	running []*program
	// configure changes the configuration of each program that starts.
	configure func(*program)
	// isUncompressed turns off compression, which takes most of the time of a test.
	isUncompressed bool
}

// simulate runs a test in virtual time. It fails if a goroutine remains at the end.
func simulate(t *testing.T, test func(*cluster)) {
	testenv.Virtual(t, func(t *testing.T) {
		c := &cluster{T: t, random: rand.New(rand.NewPCG(testenv.Seed(1), 0))}
		defer func() {
			for _, p := range slices.Clone(c.running) {
				if c.kill(p); t.Failed() {
					t.Logf("log of %s:\n%s", p.conf.Name, strings.Join(p.lines(""), ""))
				}
			}
			time.Sleep(time.Minute) // for the original's probes and streams
		}()
		test(c)
	})
}

// inModes runs a test in virtual time once for each mode.
func inModes(t *testing.T, test func(*cluster, Mode)) {
	for _, mode := range []Mode{Both, Alone} {
		t.Run(string(mode), func(t *testing.T) { simulate(t, func(c *cluster) { test(c, mode) }) })
	}
}

// withBothEnds is inModes for a test with kills. It runs once with machines that vanish, and once with closed ports.
func withBothEnds(t *testing.T, test func(*cluster, Mode)) {
	for name, refuses := range map[string]bool{"silent": false, "refusing": true} {
		t.Run(name, func(t *testing.T) { inModes(t, func(c *cluster, mode Mode) { c.refuses = refuses; test(c, mode) }) })
	}
}

func addressAt(host int) string { return fmt.Sprintf("192.0.2.%d:7946", host) }

// create starts a program that has not joined.
func (c *cluster) create(name string, host int, mode Mode) *program {
	c.Helper()
	p := newProgram(name, mode)
	p.host, p.conf.Transport, p.conf.BindAddr = host, c.listen(addressAt(host)), fmt.Sprint("192.0.2.", host)
	p.conf.EnableCompression = !c.isUncompressed
	if c.configure != nil {
		c.configure(p)
	}
	if err := p.create(); err != nil {
		c.Fatal(err)
	}
	c.running = append(c.running, p)
	return p
}

// start starts a program, and joins it with a random one that runs.
func (c *cluster) start(name string, host int, mode Mode) *program {
	c.Helper()
	others := len(c.running)
	p := c.create(name, host, mode)
	if others > 0 {
		c.join(p, c.running[c.random.IntN(others)])
	}
	return p
}

func (c *cluster) join(p, seed *program) {
	c.Helper()
	if n, err := p.Join([]string{seed.conf.Name + "/" + addressAt(seed.host)}); n != 1 || err != nil {
		c.Fatalf("%s joins %s: %d, %v", p.conf.Name, seed.conf.Name, n, err)
	}
}

// form starts the programs n1, n2, … on the hosts 1, 2, …, and waits until they have settled.
func (c *cluster) form(modes ...Mode) []*program {
	c.Helper()
	for i, mode := range modes {
		c.start(fmt.Sprint("n", i+1), i+1, mode)
	}
	c.awaitComplete()
	c.awaitCensus()
	time.Sleep(15 * time.Second)
	return slices.Clone(c.running)
}

func times(n int, mode Mode) []Mode { return slices.Repeat([]Mode{mode}, n) }

func (c *cluster) kill(p *program) {
	if err := p.Shutdown(); err != nil {
		c.Error(err)
	}
	c.running = slices.DeleteFunc(c.running, func(other *program) bool { return other == p })
}

// await waits until something holds for each running program.
func (c *cluster) await(limit time.Duration, what string, holds func(*program) bool) {
	c.Helper()
	for end := time.Now().Add(limit); ; time.Sleep(10 * time.Millisecond) {
		i := slices.IndexFunc(c.running, func(p *program) bool { return !holds(p) })
		if i < 0 {
			return
		} else if p := c.running[i]; time.Now().After(end) {
			c.Fatalf("after %v, %s (%s) lacks %s; it shows %v", limit, p.conf.Name, p.mode, what, p.shows())
		}
	}
}

// isComplete reports whether a program shows the running ones, at their addresses and with their Meta.
func (c *cluster) isComplete(p *program) bool {
	want := map[string]string{}
	for _, other := range c.running {
		want[other.conf.Name] = addressAt(other.host) + " " + string(other.NodeMeta(0))
	}
	return maps.Equal(p.shows(), want)
}

func (c *cluster) awaitComplete() {
	c.Helper()
	c.await(patience, "the running members", c.isComplete)
}

// awaitCensus waits for the check that the manual asks for after each step.
func (c *cluster) awaitCensus() {
	c.Helper()
	count := map[Mode]int{}
	for _, p := range c.running {
		count[p.mode]++
	}
	want := fmt.Sprintf("[INFO] memberlist: hearsay: members: %d plain, %d both, %d alone, 0 without memberlist; 0 unknown to memberlist\n",
		count[plain], count[Both], count[Alone])
	c.await(patience, want, func(p *program) bool {
		lines := p.lines("hearsay: members:")
		return p.mode == plain || len(lines) > 0 && strings.HasSuffix(lines[len(lines)-1], want)
	})
}

// expectNone fails if a running program has an event or a line of the log with a text.
func (c *cluster) expectNone(text string) {
	c.Helper()
	for _, p := range c.running {
		if found := p.lines(text); len(found) > 0 {
			c.Errorf("%s (%s) has %q", p.conf.Name, p.mode, found)
		}
	}
}

// program is a user of memberlist. It passes each new message on, and its state is the set of its facts.
type program struct {
	list
	conf    *memberlist.Config
	options Options
	mode    Mode
	host    int
	queue   memberlist.TransmitLimitedQueue
	created chan struct{}

	mu       sync.Mutex
	meta     string
	facts    []string
	messages []string
	journal  []string // the log, and the calls of the delegates
}

func newProgram(name string, mode Mode) *program {
	p := &program{conf: memberlist.DefaultLANConfig(), mode: mode, meta: "meta of " + name, created: make(chan struct{})}
	p.conf.Name, p.conf.SecretKey, p.conf.LogOutput = name, secret, lineWriter(func(line string) { p.note("%s", line) })
	p.conf.Delegate, p.conf.Events, p.conf.Conflict, p.conf.Ping = p, p, p, p
	// Gossip reaches a member only probably, and the original takes no seed. With this many sends, a miss has a chance
	// below 10⁻¹² among 8 members.
	p.conf.RetransmitMult, p.queue.RetransmitMult = 30, 30
	p.queue.NumNodes = func() int { <-p.created; return p.NumMembers() }
	return p
}

func (p *program) create() (err error) {
	defer close(p.created)
	if p.options.Mode = p.mode; p.mode == plain {
		p.list, err = memberlist.Create(p.conf)
	} else {
		p.list, err = p.options.Create(p.conf)
	}
	return err
}

func (p *program) bridge() *Memberlist { return p.list.(*Memberlist) }

func (p *program) shows() map[string]string {
	nodes := p.Members()
	if p.mode == plain {
		synctest.Wait() // the original changes the nodes that it has returned
		defer p.Members()
	}
	shown := map[string]string{}
	for _, n := range nodes {
		shown[n.Name] = n.Address() + " " + string(n.Meta)
	}
	return shown
}

func (p *program) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *program) note(format string, args ...any) {
	p.locked(func() { p.journal = append(p.journal, fmt.Sprintf(format, args...)) })
}

// lines returns the entries of the journal that contain a text.
func (p *program) lines(text string) (found []string) {
	p.locked(func() {
		found = slices.DeleteFunc(slices.Clone(p.journal), func(line string) bool { return !strings.Contains(line, text) })
	})
	return found
}

func (p *program) has(text string) bool { return len(p.lines(text)) > 0 }

func (p *program) received() (messages []string) {
	p.locked(func() { messages = slices.Clone(p.messages) })
	return messages
}

func (p *program) NotifyJoin(n *memberlist.Node)   { p.note("event: join %s %s\n", n.Name, n.Meta) }
func (p *program) NotifyLeave(n *memberlist.Node)  { p.note("event: leave %s\n", n.Name) }
func (p *program) NotifyUpdate(n *memberlist.Node) { p.note("event: update %s %s\n", n.Name, n.Meta) }
func (p *program) AckPayload() []byte              { return []byte("payload of " + p.conf.Name) }

func (p *program) NotifyConflict(existing, other *memberlist.Node) {
	p.note("event: conflict %s %s\n", existing.Address(), other.Address())
}

func (p *program) NotifyPingComplete(other *memberlist.Node, _ time.Duration, payload []byte) {
	if line := fmt.Sprintf("event: ping %s: %s\n", other.Name, payload); !p.has(line) {
		p.note("%s", line)
	}
}

func (p *program) NodeMeta(int) (meta []byte) {
	p.locked(func() { meta = []byte(p.meta) })
	return meta
}

func (p *program) NotifyMsg(message []byte) {
	text, isNew := string(message), false
	p.locked(func() {
		if isNew = !slices.Contains(p.messages, text); isNew {
			p.messages = append(p.messages, text)
		}
	})
	if isNew && strings.HasPrefix(text, "all:") {
		p.queue.QueueBroadcast(broadcast(text))
	}
}

func (p *program) GetBroadcasts(overhead, limit int) [][]byte {
	return p.queue.GetBroadcasts(overhead, limit)
}

func (p *program) LocalState(bool) (state []byte) {
	p.locked(func() { state = []byte(strings.Join(append([]string{"state"}, p.facts...), " ")) })
	return state
}

func (p *program) MergeRemoteState(state []byte, isJoin bool) {
	if isJoin {
		p.note("event: state of a join\n")
	}
	p.learn(strings.Fields(string(state))[1:]...)
}

func (p *program) learn(facts ...string) {
	p.locked(func() { p.facts = slices.Compact(slices.Sorted(slices.Values(append(p.facts, facts...)))) })
}

type broadcast string

func (broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Message() []byte                     { return []byte(b) }
func (broadcast) Finished()                             {}
