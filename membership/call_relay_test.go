package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
)

const testMethod = 7

// callees is a cluster whose nodes answer calls of testMethod.
type callees struct {
	*cluster
	handled int
}

func formedCallees(t *testing.T, seed uint64, n int) *callees {
	c := &callees{cluster: formed(t, seed, n, nil)}
	for _, n := range c.nodes {
		n.HandleCalls(testMethod)
	}
	return c
}

// serve lets time pass, at most until done, and answers all calls.
func (c *callees) serve(limit time.Duration, done func() bool) time.Duration {
	began := c.now
	c.run(limit, func() bool {
		for _, n := range c.nodes {
			_, requests := n.TakeCalls()
			for _, r := range requests {
				c.handled++
				n.AnswerCall(c.now, r, nil, false)
				n.next = c.now
			}
		}
		return done != nil && done()
	})
	return c.now.Sub(began)
}

func (c *callees) call(from *testNode, size int, to ...*testNode) *Call {
	c.t.Helper()
	var ids []string
	for _, n := range to {
		ids = append(ids, n.cfg.ID)
	}
	call, err := from.StartCall(c.now, testMethod, make([]byte, size), Never, ids)
	if err != nil {
		c.t.Fatal(err)
	}
	from.next = c.now
	return call
}

func (c *callees) wantOutcome(call *Call, want calls.Outcome) {
	c.t.Helper()
	for _, r := range call.Results {
		if r.Outcome != want {
			c.t.Fatalf("%s has the outcome %d, want %d", r.Member, r.Outcome, want)
		}
	}
}

func TestSmallCallsShareDatagrams(t *testing.T) {
	c := formedCallees(t, 1, 3)
	datagrams := 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if len(out.Envelope.App) > 0 {
			datagrams++
		}
	}
	for range 200 {
		c.call(c.nodes[0], 100, c.nodes[1:]...)
	}
	if c.serve(time.Second, nil); c.handled != 400 || datagrams > 120 {
		t.Errorf("%d calls were handled, with %d datagrams", c.handled, datagrams)
	}
}

func TestOnlyTheDataOfALargeCallIsBulk(t *testing.T) {
	const size = 20_000
	for name, test := range map[string]struct {
		isReliable bool
		method     uint32
		wantBulk   int
	}{
		"fragments in datagrams":         {false, testMethod, size},
		"whole request":                  {true, testMethod, size},
		"fragments that pass whole ones": {true, urgentMethods()[0], 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := &callees{cluster: newCluster(t, 1)}
			if test.isReliable {
				c.useReliableNetwork()
			}
			nodes, bulk := c.grow(2), 0
			c.within(massStartTime, "all are Up", func() bool { return c.allSee(2, StatusUp) })
			nodes[1].HandleCalls(test.method)
			c.spy = func(_ *testNode, out Outbound, _ int) {
				for _, m := range out.Envelope.App {
					mustKeepOrder := m.Mark != 0
					switch {
					case out.Class == traffic.ClassBulk && len(m.Payload) > 0:
						bulk += len(m.Payload)
					case mustKeepOrder && out.Class != traffic.ClassBulk, !mustKeepOrder && out.Class != traffic.ClassCall:
						t.Errorf("class %d for %+v", out.Class, m)
					}
				}
			}
			call, err := nodes[0].StartCall(c.now, test.method, make([]byte, size), Never, []string{nodes[1].cfg.ID})
			if err != nil {
				t.Fatal(err)
			}
			nodes[0].next = c.now
			c.serve(time.Second, call.IsOver)
			c.wantOutcome(call, calls.Done)
			if bulk != test.wantBulk {
				t.Errorf("%d bytes are bulk, want %d", bulk, test.wantBulk)
			}
		})
	}
}

func TestCallsLeaveNoTraffic(t *testing.T) {
	c := formedCallees(t, 2, 4)
	call := c.call(c.nodes[0], 5000, c.nodes...)
	c.serve(time.Second, nil)
	c.wantOutcome(call, calls.Done)
	c.spy = func(_ *testNode, out Outbound, size int) {
		if size > 37 { // a probe
			t.Fatalf("a quiet cluster sends %+v", out.Envelope)
		}
	}
	c.serve(time.Minute, nil)
}

func TestNewMemberIsAnsweredInOneRoundTrip(t *testing.T) {
	c := formedCallees(t, 3, 30)
	old := slices.Clone(c.nodes)
	joiner := c.start(c.config(30), addressOf(0))
	c.within(exchangeTime, "joined", joiner.Joined)
	if !slices.ContainsFunc(old, func(n *testNode) bool { return n.table.Lookup(joiner.key) == nil }) {
		t.Fatal("all members know the new one already")
	}
	call := c.call(joiner, 100, old...)
	if took := c.serve(time.Second, call.IsOver); took > 4*c.latency {
		t.Errorf("the call took %v", took)
	}
	c.wantOutcome(call, calls.Done)
}

func TestInventedMemberGetsNoPayload(t *testing.T) {
	c := formedCallees(t, 4, 3)
	c.serve(15*time.Second, nil)
	invented := recordOf("invented", 200)
	c.hearsay(c.nodes[0], c.nodes[1], invented)
	to, _ := c.nodes[0].peers.route(c.nodes[0].table.LookupID(invented.ID))
	greetings := 0
	c.spy = func(_ *testNode, out Outbound, size int) {
		if out.Target == to.address && len(out.Envelope.App) > 0 {
			if greetings++; size > 45 {
				t.Errorf("%d bytes go to an address that has never answered", size)
			}
		}
	}
	call, _ := c.nodes[0].StartCall(c.now, testMethod, make([]byte, 900), Never, []string{invented.ID})
	if c.serve(time.Minute, call.IsOver); greetings == 0 || greetings > 50 || call.Results[0].MayHaveRun {
		t.Errorf("%d greetings, and the result %+v", greetings, call.Results[0])
	}
}

func TestAnswerGoesToTheRecordAndReplaysRunNoHandler(t *testing.T) {
	c := formedCallees(t, 5, 3)
	var recorded *hearsayv1.Envelope
	forged := netip.MustParseAddrPort("192.0.2.1:9")
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if app := out.Envelope.App; len(app) > 0 && app[0].Channel != 0 {
			recorded = out.Envelope.Clone()
		} else if len(app) > 0 && out.Target == forged {
			t.Error("an answer goes to the forged source")
		}
	}
	c.call(c.nodes[0], 100, c.nodes[1])
	replay := func(when string) {
		c.serve(15*time.Second, nil)
		for _, n := range c.up() {
			n.HandleCalls(testMethod)
			n.Handle(c.now, Inbound{Source: forged, Network: "udp", Version: 1, Envelope: recorded})
		}
		if c.serve(time.Second, nil); c.handled != 1 {
			t.Fatalf("%s: the call was handled %d times", when, c.handled)
		}
	}
	replay("after the answer is forgotten")
	for _, i := range []int{1, 0} {
		c.crash(c.nodes[i])
		cfg := c.config(i)
		cfg.Seed[0]++
		c.start(cfg, addressOf(2))
		replay("after the restart of " + cfg.ID)
	}
}

func TestCallIsNotRepeatedUnderANewGeneration(t *testing.T) {
	c := formedCallees(t, 6, 3)
	c.cut = func(from, _ netip.AddrPort) bool { return from == addressOf(1) }
	call := c.call(c.nodes[0], 100, c.nodes[1])
	c.serve(5*time.Millisecond, nil)
	c.cut = nil
	c.nodes[0].own.renewGeneration(0)
	c.serve(2*time.Second, nil)
	if c.wantOutcome(call, calls.Lost); c.handled != 1 {
		t.Errorf("the call was handled %d times", c.handled)
	}
}

func TestCallEndsWithTheVerdict(t *testing.T) {
	c := formedCallees(t, 7, 4)
	c.crash(c.nodes[1])
	call := c.call(c.nodes[0], 100, c.nodes[1])
	c.serve(time.Minute, func() bool { return c.nodes[0].livePeer(c.nodes[1].key) == nil })
	c.wantOutcome(call, calls.Gone)
}

// Over a connection, each greeting to a crashed member expires in the queue, and causes a notice.
func TestExpiredCallsVoidNoProbe(t *testing.T) {
	c := formedCallees(t, 8, 4)
	victim := c.nodes[3]
	c.crash(victim)
	for _, n := range c.nodes[:3] {
		c.call(n, 100, victim)
	}
	c.serve(300*time.Millisecond, nil)
	for range 600 {
		for _, n := range c.nodes[:3] {
			n.notices, n.next = append(n.notices, Inbound{Source: victim.at, Network: "udp", Notice: NoticeExpired}), c.now
		}
		c.serve(10*time.Millisecond, nil)
	}
	if c.nodes[0].livePeer(victim.key) != nil {
		t.Error("the crash is not detected after 6 s")
	}
}

// A greeting from another address than the caller's is answered at the caller's endpoint too. Without the flag in
// that ack, a caller of release 0.6 would take the member for one without calls.
func TestEachAckOfAGreetingSaysThatCallsAreSupported(t *testing.T) {
	c := formed(t, 1, 3, nil)
	caller, n := c.nodes[0], c.nodes[1]
	n.Handle(c.now, Inbound{Source: addressOf(99), Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: caller.key, Generation: caller.nonce, Digest: caller.table.Digest(), Probe: n.key, Sequence: 7, App: []hearsayv1.AppMessage{{}},
	}})
	acks := n.Outbound()
	if len(acks) != 2 {
		t.Fatalf("%d acks, want one to the source and one to the endpoint", len(acks))
	}
	for _, ack := range acks {
		if ack.Envelope.Flags&uint32(hearsayv1.EnvelopeFlagCalls) == 0 {
			t.Errorf("the ack to %v lacks the flag", ack.Target)
		}
	}
}
