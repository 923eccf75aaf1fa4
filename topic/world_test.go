package topic_test

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
)

var showsLog = flag.Bool("log", false, "print the event log of simulations")

var topics = [...]topic.Topic[[]byte]{topic.Bytes("first"), topic.Bytes("second")}

// settleTime covers the retries of a message (10 s), or the detection of a crash, and the gossip afterwards.
const settleTime = 30 * time.Second

// world is a simulated cluster that checks the guarantee for all its subscriptions.
type world struct {
	*sim.Cluster
	t         *testing.T
	processes map[*sim.Node]*process
	readers   []*reader
	// published has all messages in their order. A message contains its index.
	published []publication
	// downgraded uses no topics when it starts again.
	downgraded *sim.Node
	// hasStateFiles is set if the nodes keep state files.
	hasStateFiles bool
	// opensAtStart makes each process open a publisher when it starts, and not for its first message.
	opensAtStart bool
}

// process is one run of a node. It subscribes to all topics from its start.
type process struct {
	node       *sim.Node
	publishers [len(topics)]*topic.Publisher[[]byte]
	readers    [len(topics)]*reader
	// isKnown is set once another process has listed this one.
	isKnown bool
	// witnesses has the other processes that have listed this one as a publisher before its death, or got a message from it.
	witnesses []*process
	// generation outlasts the end of the process.
	generation hearsay.Generation
	// hasLeft is set once another process has heard of this one's leave.
	hasLeft bool
}

type publication struct {
	sender *process
	topic  int
	at     time.Duration
}

// reader is a subscription.
type reader struct {
	process *process
	topic   int
	stop    context.CancelFunc
	// stalledUntil makes it slow.
	stalledUntil time.Duration
	// covered is the number of messages that were published before the subscription, or before its last notice.
	covered int
	// next has the index after that of the last message of each sender.
	next              map[*sim.Node]int
	messages, notices int
	worstDelay        time.Duration
	hasEnded          bool
}

// newWorld starts a cluster, and lets it settle. A node whose ID begins with "plain" uses no topics.
func newWorld(t *testing.T, options sim.Options) *world {
	w := &world{t: t, processes: map[*sim.Node]*process{}}
	w.hasStateFiles = options.Config != nil && options.Config(0).StateFile != ""
	options.Main = func(n *sim.Node) error {
		if !strings.HasPrefix(n.ID(), "plain") && n != w.downgraded {
			w.start(n)
		}
		return nil
	}
	if *showsLog {
		options.Log = os.Stdout
	}
	var err error
	w.Cluster, err = sim.New(options)
	must(t, err)
	t.Cleanup(w.Close)
	w.run(10 * time.Second)
	w.agree()
	w.resetCounts()
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) start(n *sim.Node) {
	p := &process{node: n}
	w.processes[n] = p
	for i := range topics {
		p.readers[i] = w.subscribe(n, i)
	}
	if w.opensAtStart {
		w.openPublisher(n)
	}
	n.Go(func() { w.noteListed(n) })
	n.Go(func() { w.noteAdverts(p) })
}

func (w *world) openPublisher(n *sim.Node) {
	_, err := topics[0].Publisher(n)
	must(w.t, err)
}

// noteAdverts makes a process the witness of each publisher that its view shows.
func (w *world) noteAdverts(witness *process) {
	machine := nodeapi.Of(witness.node).Host
	for view := range witness.node.Views(context.Background()) {
		for n, p := range w.processes { // the order does not matter
			m, _ := view.Get(n.ID())
			if n.Running() {
				p.generation = n.Generation()
			}
			if p == witness || m.Generation != p.generation {
				continue
			}
			p.hasLeft = p.hasLeft || m.Status == hearsay.StatusRemoved
			if m.Version > 0 && m.Status != hearsay.StatusDead && !machine.IsQuiet(view, m.ID) {
				p.addWitness(witness)
			}
		}
	}
}

func (p *process) addWitness(witness *process) {
	if witness != p && !slices.Contains(p.witnesses, witness) {
		p.witnesses = append(p.witnesses, witness)
	}
}

// noteListed marks the processes that a node lists.
func (w *world) noteListed(n *sim.Node) {
	for event := range n.Events(context.Background(), 256) {
		if e, ok := event.(hearsay.MemberStatusChanged); ok && e.Member.ID != n.ID() {
			if other := w.processes[w.Node(e.Member.ID)]; other != nil && other.node.Generation() == e.Member.Generation {
				other.isKnown = true
			}
		}
	}
}

func (w *world) run(d time.Duration) {
	w.t.Helper()
	must(w.t, w.Run(d))
}

// agree waits until all nodes that run list each other.
func (w *world) agree() {
	w.t.Helper()
	must(w.t, w.Until(func() bool { return w.Agreed() }, 6*time.Hour))
}

func (w *world) leave(n *sim.Node) {
	n.Leave()
	must(w.t, w.Until(func() bool { return !n.Running() }, time.Hour))
}

func (w *world) subscribe(n *sim.Node, index int) *reader {
	ctx, stop := context.WithCancel(context.Background())
	r := &reader{process: w.processes[n], topic: index, stop: stop, covered: len(w.published), next: map[*sim.Node]int{}}
	messages, err := topics[index].Subscribe(ctx, n)
	if errors.Is(err, hearsay.ErrClosed) {
		return r
	}
	must(w.t, err)
	w.readers = append(w.readers, r)
	n.Go(func() {
		for m := range messages {
			w.receive(r, m)
			_ = n.Await(ctx, func() bool { return w.Now() >= r.stalledUntil })
		}
		r.hasEnded = ctx.Err() != nil
	})
	return r
}

// publish publishes a small message to the first topic.
func (w *world) publish(n *sim.Node) { w.publishTo(n, 0, 100) }

func (w *world) publishTo(n *sim.Node, index, size int) {
	p := w.processes[n]
	if p == nil || !n.Running() || n.Paused() {
		return
	}
	var err error
	if p.publishers[index] == nil {
		p.publishers[index], err = topics[index].Publisher(n)
	}
	if err == nil {
		value := make([]byte, size)
		binary.BigEndian.PutUint32(value, uint32(len(w.published)))
		err = p.publishers[index].Publish(&value)
	}
	if !errors.Is(err, hearsay.ErrClosed) {
		must(w.t, err)
		w.published = append(w.published, publication{p, index, w.Now()})
	}
}

func (w *world) receive(r *reader, m topic.Message[[]byte]) {
	if m.Missed {
		r.process.node.Logger().Info("notice", "topic", r.topic)
		r.covered = len(w.published)
		r.notices++
		return
	}
	index := int(binary.BigEndian.Uint32(*m.Value))
	p := w.published[index]
	sender := p.sender.node
	if m.Sender != sender.ID() || p.topic != r.topic {
		w.t.Fatalf("%v: message %d has the wrong sender or topic", w.Now(), index)
	}
	if index < r.next[sender] {
		w.t.Fatalf("%v: %v got message %d of %v twice or out of order", w.Now(), r.process.node, index, sender)
	}
	p.sender.addWitness(r.process)
	w.checkNoGap(r, sender, index)
	r.next[sender] = index + 1
	r.messages++
	r.worstDelay = max(r.worstDelay, w.Now()-p.at)
}

// checkNoGap fails if a reader lacks a sender's message before an index, and has had no notice since it was published.
func (w *world) checkNoGap(r *reader, sender *sim.Node, end int) {
	for i := max(r.covered, r.next[sender]); i < end; i++ {
		p := w.published[i]
		if p.sender.node == sender && p.topic == r.topic && w.isCovered(p.sender) {
			w.t.Fatalf("%v: %v has neither message %d, which %v published at %v, nor a later notice", w.Now(), r.process.node, i, sender, p.at)
		}
	}
}

// isCovered reports whether the guarantee applies to a sender. For one that has ended, it is enough that another has listed it, if
// it was a publisher from its start or its node is back with its state file. Any other needs a witness that has not vanished: the
// witness still runs, has been heard to leave, or is a publisher with a running witness of its own.
func (w *world) isCovered(sender *process) bool {
	if w.isRunning(sender) {
		return true
	}
	isBack := w.hasStateFiles && sender.node.Running()
	needsNoWitness := w.opensAtStart || isBack
	if sender.isKnown && needsNoWitness {
		return true
	}
	return slices.ContainsFunc(sender.witnesses, func(witness *process) bool {
		return w.isRunning(witness) || witness.hasLeft || slices.ContainsFunc(witness.witnesses, w.isRunning)
	})
}

func (w *world) isRunning(p *process) bool { return p.node.Running() && w.processes[p.node] == p }

// verify lets the cluster settle, and checks that no open subscription lacks a message without a notice.
func (w *world) verify() {
	w.t.Helper()
	w.run(settleTime)
	w.readers = slices.DeleteFunc(w.readers, func(r *reader) bool { return r.hasEnded || !w.isRunning(r.process) })
	for _, r := range w.readers {
		for _, sender := range w.Nodes() {
			w.checkNoGap(r, sender, len(w.published))
		}
	}
}

func (w *world) resetCounts() {
	for _, r := range w.readers {
		r.messages, r.notices, r.worstDelay = 0, 0, 0
	}
}

// reader returns a node's subscription to the first topic.
func (w *world) reader(n *sim.Node) *reader { return w.processes[n].readers[0] }

func (w *world) expectNoNotices(nodes ...*sim.Node) {
	w.t.Helper()
	for _, r := range w.readers {
		if r.notices > 0 && slices.Contains(nodes, r.process.node) {
			w.t.Fatalf("%v: %v has had %d needless notices", w.Now(), r.process.node, r.notices)
		}
	}
}

func (w *world) hasFinding(n *sim.Node, kind string) bool {
	findings, err := n.Findings()
	must(w.t, err)
	return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return f.Kind == kind })
}

// await runs a function that waits on a node.
func (w *world) await(n *sim.Node, f func(context.Context) error) (err error) {
	isDone := false
	n.Go(func() {
		err = f(n.Context(time.Minute))
		isDone = true
	})
	must(w.t, w.Until(func() bool { return isDone }, time.Hour))
	return err
}

func (w *world) flush(n *sim.Node) error { return w.await(n, w.processes[n].publishers[0].Flush) }
