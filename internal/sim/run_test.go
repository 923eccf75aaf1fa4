package sim

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
)

// run runs a cluster and returns it with its event log. It logs the seed.
func run(t *testing.T, o Options, length time.Duration, prepare func(*Cluster)) (*Cluster, string, error) {
	t.Helper()
	t.Logf("seed %d", o.Seed)
	var log bytes.Buffer
	o.Log, o.Packets = &log, true
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(c)
	}
	err = c.Run(length)
	return c, log.String(), err
}

func TestSeedDeterminesLog(t *testing.T) {
	o := Options{Nodes: 5, Seed: testenv.Seed(7), StartSpread: time.Second}
	_, first, err := run(t, o, 20*time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, second, _ := run(t, o, 20*time.Second, nil)
	if first != second {
		t.Fatal("two runs of one seed have different logs")
	}
	o.Seed++
	if _, third, _ := run(t, o, 20*time.Second, nil); first == third {
		t.Fatal("two seeds have the same log")
	}
}

func TestSeveralCallsOfRunEqualOne(t *testing.T) {
	o := Options{Nodes: 4, Seed: testenv.Seed(3)}
	whole, _, _ := run(t, o, 10*time.Second, nil)
	pieces, _, _ := run(t, o, time.Second, func(c *Cluster) {
		for i := range 100 {
			if err := c.Run(time.Duration(i) * 7 * time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
	})
	if err := pieces.Run(10 * time.Second); err != nil {
		t.Fatal(err)
	}
	if whole.Log().Hash() != pieces.Log().Hash() {
		t.Fatal("the logs differ")
	}
	if whole.Now() != 10*time.Second || pieces.Now() != whole.Now() {
		t.Fatalf("the runs end at %v and %v", whole.Now(), pieces.Now())
	}
}

func TestAllNodesJoin(t *testing.T) {
	for _, converged := range []bool{false, true} {
		c, _, err := run(t, Options{Nodes: 9, Seed: testenv.Seed(1), Converged: converged}, 10*time.Second, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !c.Monitor().TablesAgree() || c.Running() != 9 {
			t.Fatalf("Converged %v: %d nodes run, and TablesAgree is %v", converged, c.Running(), c.Monitor().TablesAgree())
		}
	}
}

// do returns a fault that calls a function.
func do(call func(c *Cluster) error) Fault { return Fault{"do", call} }

func TestMonitorMeasuresCrash(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 8, Seed: testenv.Seed(2)}, 30*time.Second, func(c *Cluster) {
		c.At(10*time.Second, do(func(c *Cluster) error { c.Nodes()[3].Crash(); return nil }))
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Monitor().Crashes) != 1 {
		t.Fatalf("%d crashes", len(c.Monitor().Crashes))
	}
	crash := c.Monitor().Crashes[0]
	if first := crash.FirstReportedAt.Sub(crash.At); first < 2*time.Second || first > 15*time.Second {
		t.Errorf("the first report came after %v", first)
	}
	if crash.ReportedByAllAt < crash.FirstReportedAt || crash.ReportedByAllAt == 0 {
		t.Errorf("the first report came at %v, the last at %v", time.Duration(crash.FirstReportedAt), time.Duration(crash.ReportedByAllAt))
	}
	if f := c.Monitor().FalseDeaths; f != (FalseDeaths{}) {
		t.Errorf("the report of a crash counts as false: %+v", f)
	}
}

func TestTimersRunDuringBlockAndNotDuringPause(t *testing.T) {
	steps := func(fault func(n *Node)) uint64 {
		c, _, err := run(t, Options{Nodes: 4, Seed: testenv.Seed(5)}, 10*time.Second, nil)
		if err != nil {
			t.Fatal(err)
		}
		fault(c.Nodes()[1])
		before := c.Nodes()[1].process.gossiper.Stats().Steps
		if err := c.Run(14 * time.Second); err != nil {
			t.Fatal(err)
		}
		return c.Nodes()[1].process.gossiper.Stats().Steps - before
	}
	paused := steps(func(n *Node) { n.Pause(5 * time.Second) })
	blocked := steps(func(n *Node) { n.Block() })
	if paused != 0 || blocked < 4 {
		t.Fatalf("in 4 s a paused node took %d steps and a blocked one %d", paused, blocked)
	}
}

func TestUnblockSendsHeldEnvelopes(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 2, Seed: testenv.Seed(5)}, 5*time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := c.Nodes()[1]
	n.Block()
	sent := n.sent.Packets
	if err := c.Run(8 * time.Second); err != nil {
		t.Fatal(err)
	}
	if n.sent.Packets != sent || len(n.process.transport.held) == 0 {
		t.Fatalf("the blocked node sent %d packets and holds %d", n.sent.Packets-sent, len(n.process.transport.held))
	}
	n.Unblock()
	if n.sent.Packets == sent || len(n.process.transport.held) != 0 {
		t.Fatalf("the unblocked node sent %d packets and holds %d", n.sent.Packets-sent, len(n.process.transport.held))
	}
}

func TestAllNodesLearnAddressOfMovedNode(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 5, Seed: testenv.Seed(4)}, 20*time.Second, func(c *Cluster) {
		c.At(8*time.Second, do(func(c *Cluster) error { return c.Nodes()[2].Move() }))
	})
	if err != nil {
		t.Fatal(err)
	}
	moved := c.Nodes()[2]
	for _, n := range c.Nodes() {
		m, ok := n.Coordinator().View().Get(moved.ID())
		if !ok || len(m.Endpoints) != 1 || m.Endpoints[0].Address != moved.Address() {
			t.Errorf("%s shows %s at %v, want %v", n.ID(), moved.ID(), m.Endpoints, moved.Address())
		}
	}
	if updates := c.Monitor().Updates; len(updates) != 1 || !updates[0].Complete() || len(updates[0].Delays) != 4 {
		t.Errorf("the monitor has the updates %+v", updates)
	}
}

// lateRule is a rule that is broken from an instant on.
type lateRule struct{ brokenAt time.Duration }

var errLate = errors.New("too late")

func (r lateRule) Node(c *Cluster, _ *Node) error {
	if c.Now() >= r.brokenAt {
		return errLate
	}
	return nil
}

func TestBrokenRuleEndsRun(t *testing.T) {
	o := Options{Nodes: 3, Seed: testenv.Seed(1), Checkers: func() []Checker { return []Checker{{"late", lateRule{3 * time.Second}}} }}
	c, log, err := run(t, o, 10*time.Second, nil)
	var failure *Failure
	if !errors.As(err, &failure) || !errors.Is(err, errLate) {
		t.Fatalf("got %v", err)
	}
	if failure.Checker != "late" || failure.Node == "" || failure.At < 3*time.Second || failure.At > 5*time.Second {
		t.Errorf("got %+v", failure)
	}
	if c.Now() != failure.At || !strings.Contains(log, "late") {
		t.Errorf("the run continued until %v, or the log does not name the rule", c.Now())
	}
}

func TestPanicIsFailure(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 3, Seed: testenv.Seed(1)}, 10*time.Second, func(c *Cluster) {
		c.At(time.Second, do(func(*Cluster) error { panic("ouch") }))
	})
	var failure *Failure
	if !errors.As(err, &failure) || failure.Checker != "panic" || !strings.Contains(err.Error(), "ouch") {
		t.Fatalf("got %v", err)
	}
	if c.Now() != time.Second {
		t.Errorf("the run continued until %v", c.Now())
	}
}

func TestQuietNodeSendsTwoPacketsPerSecond(t *testing.T) {
	c, _, err := run(t, Options{Nodes: 6, Seed: testenv.Seed(9)}, 40*time.Second, func(c *Cluster) {
		c.At(20*time.Second, do(func(c *Cluster) error { c.Traffic().Open("quiet"); return nil }))
	})
	if err != nil {
		t.Fatal(err)
	}
	window := c.Traffic().Windows()[0]
	packets, bytes := window.Traffic.PerNodeSecond()
	if packets < 1.99 || packets > 2.01 {
		t.Errorf("%.3f packets per node and second", packets)
	}
	var parts uint64
	for _, part := range window.Traffic.PartBytes {
		parts += part
	}
	if parts != window.Traffic.Bytes || bytes > 80 {
		t.Errorf("%.1f bytes per node and second; the parts have %d of %d bytes", bytes, parts, window.Traffic.Bytes)
	}
	if got := window.To.Sub(window.From); got != 20*time.Second || membership.Instant(20*time.Second) != window.From {
		t.Errorf("the window has a length of %v", got)
	}
}
