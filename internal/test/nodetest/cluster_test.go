package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
)

// clusterTest is a test that runs on every transport.
type clusterTest struct {
	name string
	run  func(t *testing.T, open func(id string) transport.Opener)
}

// eventTests only wait for events, so they also run in real time.
var eventTests = []clusterTest{
	{"five nodes join through one seed", testJoin},
	{"the announcement of a leave arrives", testAnnouncement},
	{"all members detect a closed node as dead", testCrash},
	{"a restart has a greater generation", testRestart},
	{"all members read the state of a member", testState},
	{"an unhealthy member stays up", testHealth},
	{"false state of a member is replaced by its owner", testFalseState},
	{"members call each other with messages of all sizes", testCalls},
	{"a burst of calls loses none", testCallBurst},
	{"calls to a crashed member end with its death", testCrashDuringCalls},
}

// timedTests need answers in time: a leave is confirmed, and nobody suspects a running member.
var timedTests = []clusterTest{
	{"all members see a leave, and no suspicion", testLeave},
	{"a second process with the same node ID is refused", testSecondProcess},
	{"views built from events equal the snapshots", testEvents},
	{"all members forget a member", testForget},
	{"an observer sees all members and is not seen", testObserver},
	{"a member in quarantine is hidden until its release", testQuarantine},
	{"WaitConverged returns when all members have seen a change", testConverged},
}

func TestClusterOnEveryTransport(t *testing.T) {
	testenv.Slow(t)
	for _, test := range slices.Concat(eventTests, timedTests) {
		t.Run(test.name, func(t *testing.T) { onEveryTransport(t, test.run) })
	}
}

func TestClusterOnSocketsOfTheKernel(t *testing.T) {
	testenv.Long(t)
	for _, test := range eventTests {
		for _, m := range kernelTransports {
			t.Run(test.name+"/"+m.name, func(t *testing.T) {
				t.Parallel()
				test.run(t, m.open(t))
			})
		}
	}
}

func testJoin(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c", "d", "e")
	for _, n := range nodes {
		if self, _ := n.View().Get(n.ID()); self.Status != hearsay.StatusUp || n != nodes[0] && n.View().Len() < 2 { // the seed has joined alone
			t.Errorf("%s has joined, but sees\n%s", n.ID(), dump(n.View()))
		}
	}
	awaitAll(t, nodes...)
	for _, n := range nodes {
		self, ok := n.View().Get(n.ID())
		if !ok || n.View().Self != n.ID() || len(self.Endpoints) != 1 || self.Endpoints[0].Address != n.LocalAddr() {
			t.Errorf("%s sees itself as %+v, but listens on %v", n.ID(), self, n.LocalAddr())
		}
	}
}

func testAnnouncement(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	leaveInAnyTime(t, nodes[2])
	for _, n := range nodes[:2] {
		await(t, n, "the leave", hasStatus("c", hearsay.StatusRemoved))
	}
}

// leaveInAnyTime lets a node leave, and accepts a confirmation that comes too late. It is for tests
// in real time.
func leaveInAnyTime(t *testing.T, n *hearsay.Node) {
	t.Helper()
	if err := n.Leave(testenv.Context(t)); err != nil && !errors.Is(err, hearsay.ErrLeaveUnconfirmed) {
		t.Errorf("Leave: %v", err)
	}
}

func testLeave(t *testing.T, open func(string) transport.Opener) {
	// The leaving node does not send the announcement to this many members itself.
	nodes := startAll(t, open, "a", "b", "c", "d", "e", "f", "g", "h", "i")
	awaitAll(t, nodes...)
	leaver, rest := nodes[0], nodes[1:]
	var watchers, watching sync.WaitGroup
	for _, n := range rest {
		watching.Add(1)
		watchers.Go(func() { watchLeave(t, n, leaver.ID(), watching.Done) })
	}
	watching.Wait()
	if err := leaver.Leave(testenv.Context(t)); err != nil {
		t.Errorf("Leave: %v", err)
	}
	if err := leaver.Err(); !errors.Is(err, hearsay.ErrLeft) || !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("Err after Leave is %v", err)
	}
	watchers.Wait()
	for _, n := range rest {
		await(t, n, "the leave", hasStatus(leaver.ID(), hearsay.StatusRemoved))
	}
	awaitAll(t, rest...)
}

// watchLeave reads the events of a node until a member has left. It calls started after
// the first event.
func watchLeave(t *testing.T, n *hearsay.Node, leaver string, started func()) {
	begin := sync.OnceFunc(started)
	for event := range n.Events(testenv.Context(t), 0) {
		begin()
		e, ok := event.(hearsay.MemberStatusChanged)
		switch {
		case !ok || e.Member.ID != leaver:
		case e.Member.Status == hearsay.StatusRemoved:
			return
		case e.Member.Status == hearsay.StatusSuspect || e.Member.Status == hearsay.StatusDead:
			t.Errorf("%s: the leaving member is %v", n.ID(), e.Member.Status)
		}
	}
	t.Errorf("%s: no event for the leave of %s", n.ID(), leaver)
}

func testCrash(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c", "d")
	awaitAll(t, nodes...)
	if err := nodes[3].Close(); err != nil {
		t.Error(err)
	}
	for _, n := range nodes[:3] {
		await(t, n, "the crash", hasStatus("d", hearsay.StatusDead))
	}
	awaitAll(t, nodes[:3]...)
}

func testRestart(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	first := nodes[2].Generation()
	if err := nodes[2].Close(); err != nil {
		t.Error(err)
	}
	// It restarts at another address before a member has detected the crash.
	again := start(t, quick(hearsay.Config{
		NodeID: "c", Transport: open("c"), Seeds: []string{nodes[0].LocalAddr().String()},
	}))
	if err := again.WaitJoined(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	awaitAll(t, nodes[0], nodes[1], again)
	if second := again.Generation(); second.Counter() <= first.Counter() {
		t.Errorf("the restarted node has generation %v, before it had %v", second, first)
	}
}

func testForget(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	if err := nodes[0].Forget("b"); !errors.Is(err, hearsay.ErrNotDead) {
		t.Errorf("forgetting a live member: %v", err)
	}
	if err := nodes[0].Forget("x"); !errors.Is(err, hearsay.ErrNotDead) {
		t.Errorf("forgetting an unknown member: %v", err)
	}
	_ = nodes[2].Close()
	await(t, nodes[0], "the crash", hasStatus("c", hearsay.StatusDead))
	if err := nodes[0].Forget("c"); err != nil {
		t.Errorf("forgetting a dead member: %v", err)
	}
	await(t, nodes[1], "that c is forgotten", hasStatus("c", hearsay.StatusRemoved, hearsay.StatusUnknown))
}

func testSecondProcess(t *testing.T, open func(string) transport.Opener) {
	nodes := startAll(t, open, "a", "b", "c")
	awaitAll(t, nodes...)
	first := nodes[2]
	cfg := quick(hearsay.Config{NodeID: "c", Transport: open("c"), Seeds: []string{nodes[0].LocalAddr().String()}})
	second := start(t, cfg)
	err := second.WaitJoined(testenv.Context(t))
	if !errors.Is(err, hearsay.ErrNodeIDInUse) || !errors.Is(err, hearsay.ErrClosed) || !strings.Contains(err.Error(), first.LocalAddr().String()) {
		t.Errorf("WaitJoined returns %v", err)
	}
	if err := second.Leave(testenv.Context(t)); !errors.Is(err, hearsay.ErrNodeIDInUse) {
		t.Errorf("Leave returns %v", err)
	}
	awaitAll(t, nodes...)
	if err := first.Err(); err != nil {
		t.Errorf("the first process has ended with %v", err)
	}

	cfg.Transport, cfg.Takeover = open("c"), true
	third := start(t, cfg)
	testenv.Receive(t, "the end of the first process", first.Done())
	if err := first.Err(); !errors.Is(err, hearsay.ErrSuperseded) {
		t.Errorf("the first process has ended with %v", err)
	}
	awaitAll(t, nodes[0], nodes[1], third)
}

// testEvents builds the view of every node from its events, during joins, a leave and a
// crash.
func testEvents(t *testing.T, open func(string) transport.Opener) {
	first := startAll(t, open, "a")[0]
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var followers sync.WaitGroup
	nodes := []*hearsay.Node{first}
	for _, id := range []string{"b", "c", "d", "e"} {
		nodes = append(nodes, start(t, quick(hearsay.Config{
			NodeID: id, Transport: open(id), Seeds: []string{first.LocalAddr().String()},
		})))
	}
	for _, n := range nodes {
		followers.Go(func() { follow(ctx, t, n) })
	}
	awaitAll(t, nodes...)
	if err := nodes[4].Leave(testenv.Context(t)); err != nil {
		t.Error(err)
	}
	_ = nodes[3].Close()
	for _, n := range nodes[:3] {
		await(t, n, "the last changes", func(v *hearsay.View) bool {
			return sees(v, nodes[:3]...) && hasStatus("d", hearsay.StatusDead)(v) && hasStatus("e", hearsay.StatusRemoved)(v)
		})
	}
	for _, n := range nodes {
		_ = n.Close() // ends the loops over events after the last one
	}
	followers.Wait()
}

// follow compares the view that a ViewBuilder makes of a node's updates with the view
// in each update, and at the end with the view of the node.
func follow(ctx context.Context, t *testing.T, n *hearsay.Node) {
	var builder hearsay.ViewBuilder
	var last *hearsay.View
	version := uint64(0)
	for event := range n.Events(ctx, 0) {
		update, ok := event.(hearsay.TopologyUpdated)
		if !ok {
			if last == nil {
				t.Errorf("%s: the first event is a %T", n.ID(), event)
			}
			continue
		}
		if last == nil && !update.Full {
			t.Errorf("%s: the first update is not full", n.ID())
		}
		if last != nil && update.View.Version <= version {
			t.Errorf("%s: version %d follows %d", n.ID(), update.View.Version, version)
		}
		version = update.View.Version
		last = update.View
		if built := builder.Apply(update); built == nil || !built.Equal(update.View) {
			t.Errorf("%s: version %d built from events is\n%s\nwant\n%s", n.ID(), version, dump(built), dump(update.View))
		}
	}
	if last == nil || !last.Equal(n.View()) {
		t.Errorf("%s: the last event has\n%s\nand the node has\n%s", n.ID(), dump(last), dump(n.View()))
	}
}

// dump formats a view for error messages.
func dump(v *hearsay.View) string {
	if v == nil {
		return "no view"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s: version %d, hash %x", v.Self, v.Version, v.Hash)
	for m := range v.Members() {
		fmt.Fprintf(&text, "\n  %s %v %v incarnation %d version %d %v", m.ID, m.Status, m.Generation, m.Incarnation, m.Version, m.Accusers)
	}
	for m := range v.Gone() {
		fmt.Fprintf(&text, "\n  %s %v %v", m.ID, m.Status, m.Generation)
	}
	return text.String()
}
