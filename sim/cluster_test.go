package sim_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// anyNode has the methods that simulated and real nodes share.
type anyNode interface {
	ID() string
	Generation() hearsay.Generation
	Joined() bool
	Isolated() bool
	Observer() bool
	View() *hearsay.View
	Members() iter.Seq[hearsay.Member]
	Metadata() *hearsay.MetadataReplica
	SetHealth(hearsay.Health) error
}

var _, _ anyNode = (*hearsay.Node)(nil), (*sim.Node)(nil)

// newCluster returns a cluster at the beginning of its run, and logs its seed.
func newCluster(t testing.TB, o sim.Options) *sim.Cluster {
	t.Helper()
	t.Logf("seed %d", o.Seed)
	c, err := sim.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// start returns a cluster whose nodes have joined and agree.
func start(t testing.TB, o sim.Options) *sim.Cluster {
	t.Helper()
	c := newCluster(t, o)
	until(t, c, func() bool { return c.Agreed() && joined(c) }, 20*time.Second)
	return c
}

func joined(c *sim.Cluster) bool {
	for _, n := range c.Nodes() {
		if !n.Joined() {
			return false
		}
	}
	return true
}

func run(t testing.TB, c *sim.Cluster, d time.Duration) {
	t.Helper()
	if err := c.Run(d); err != nil {
		t.Fatal(err)
	}
}

func until(t testing.TB, c *sim.Cluster, condition func() bool, timeout time.Duration) {
	t.Helper()
	if err := c.Until(condition, timeout); err != nil {
		t.Fatal(err)
	}
}

// statusAt returns the status of a member in the view of a node.
func statusAt(n *sim.Node, id string) hearsay.Status {
	m, _ := n.View().Get(id)
	return m.Status
}

// runWithFaults runs a service through several faults. It returns the event log with
// the entries of the service, and Cluster.Hash.
func runWithFaults(t *testing.T, o sim.Options) (log, hash string) {
	t.Helper()
	var text bytes.Buffer
	o.Log = &text
	o.Main = func(n *sim.Node) error {
		n.Every(5*time.Second, func() {
			err := n.Metadata().Update(func(m *hearsay.Metadata) {
				m.Version = fmt.Sprint(n.Rand().IntN(100))
				m.Labels = map[string]string{}
				for i := range 8 { // the order of the map must not matter
					m.Labels[fmt.Sprint(i)] = fmt.Sprint(n.Rand().IntN(3))
				}
			})
			if err != nil {
				t.Error(err)
			}
		})
		onEvent(n, func(e hearsay.Event) {
			if e, ok := e.(hearsay.MemberStatusChanged); ok && e.Member.Status == hearsay.StatusDead {
				fmt.Fprintln(&text, n, "reports", e.Member.ID, "dead")
			}
		})
		return nil
	}
	c := newCluster(t, o)
	nodes := c.Nodes()
	c.At(10*time.Second, func() { nodes[1].Crash() })
	c.At(12*time.Second, func() { nodes[2].Pause(5 * time.Second) })
	c.At(20*time.Second, func() { c.Split(nodes[:3]) })
	c.At(30*time.Second, c.Heal)
	c.At(31*time.Second, nodes[1].Start)
	c.At(32*time.Second, func() { c.SetLink(nil, nodes[0], sim.Link{Latency: 10 * time.Millisecond, Loss: 0.3, Duplicate: 0.1}) })
	run(t, c, 40*time.Second)
	nodes[3].Leave()
	c.Add("late")
	run(t, c, 20*time.Second)
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
	return text.String(), c.Hash()
}

func TestEqualSeedsGiveEqualRuns(t *testing.T) {
	testenv.Slow(t)
	o := sim.Options{Nodes: 5, Seed: testenv.Seed(11), StartSpread: 2 * time.Second}
	log, hash := runWithFaults(t, o)
	again, hashAgain := runWithFaults(t, o)
	if log != again || hash != hashAgain {
		t.Errorf("two runs of one seed differ: %d and %d bytes of log, %s and %s", len(log), len(again), hash, hashAgain)
	}
	for _, want := range []string{"fault crash n1", "fault pause n2 for 5s", "fault split n0 n1 n2", "fault heal", "fault start n1", "n0 reports n1 dead", "n3 ended by leave", "late joined"} {
		if !strings.Contains(log, want+"\n") && !strings.Contains(log, want+" ") {
			t.Errorf("the log lacks %q", want)
		}
	}
	o.Seed++
	if _, other := runWithFaults(t, o); other == hash {
		t.Error("different seeds give equal runs")
	}
}

// The number of calls of Run must not affect the run.
func TestShortRunsEqualOneLongRun(t *testing.T) {
	long, short := start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(3)}), start(t, sim.Options{Nodes: 4, Seed: testenv.Seed(3)})
	run(t, long, 7*time.Second)
	for range 70 {
		run(t, short, 100*time.Millisecond)
		short.Agreed()
	}
	if long.Hash() != short.Hash() || long.Now() != short.Now() {
		t.Errorf("the runs differ at %v and %v", long.Now(), short.Now())
	}
}

func TestNewRunsMainOnAllNodes(t *testing.T) {
	for _, converged := range []bool{false, true} {
		var started []string
		c := newCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(0), Converged: converged, Main: func(n *sim.Node) error {
			started = append(started, fmt.Sprint(n, " at ", n.Now().Format("2006-01-02 15:04:05")))
			return nil
		}})
		if want := "[n0 at 2000-01-01 00:00:00 n1 at 2000-01-01 00:00:00 n2 at 2000-01-01 00:00:00]"; fmt.Sprint(started) != want {
			t.Errorf("converged %v: started %v, want %s", converged, started, want)
		}
		if c.Agreed() != converged {
			t.Errorf("converged %v: the nodes agree at the beginning: %v", converged, c.Agreed())
		}
		until(t, c, func() bool { return c.Agreed() }, 10*time.Second)
	}
}

func TestErrorOfMainEndsRun(t *testing.T) {
	broken := errors.New("no database")
	failing := func(n *sim.Node) error {
		if n.ID() == "n1" {
			return broken
		}
		return nil
	}
	seed := testenv.Seed(5)
	_, err := sim.New(sim.Options{Nodes: 2, Seed: seed, Main: failing})
	if !errors.Is(err, broken) || !strings.Contains(err.Error(), fmt.Sprint("seed ", seed)) || !strings.Contains(err.Error(), "Main of n1") {
		t.Errorf("New returns %v", err)
	}
	c := newCluster(t, sim.Options{Nodes: 2, Seed: seed, StartSpread: time.Minute, Main: failing})
	if err := c.Run(time.Minute); !errors.Is(err, broken) {
		t.Errorf("Run returns %v", err)
	}
}

func TestAddedNodesJoin(t *testing.T) {
	c := start(t, sim.Options{Nodes: 2, Seed: testenv.Seed(0), Config: func(node int) hearsay.Config {
		return hearsay.Config{Zone: fmt.Sprint("z", node), Observer: node == 3}
	}})
	added, observer := c.Add("x"), c.Add("dashboard")
	if c.Node("x") != added || added.Index() != 2 || c.Node("unknown") != nil {
		t.Errorf("added %v with index %d", added, added.Index())
	}
	until(t, c, func() bool { return c.Agreed() }, 10*time.Second)
	if m, _ := c.Node("n0").View().Get("x"); m.Zone != "z2" {
		t.Errorf("the added node is in zone %q", m.Zone)
	}
	if !observer.Observer() || statusAt(observer, "x") != hearsay.StatusUp || statusAt(added, "dashboard") != hearsay.StatusUnknown {
		t.Errorf("the observer sees %v, and x sees %v", observer.View(), added.View())
	}
	if err := observer.SetHealth(hearsay.HealthDegraded); !errors.Is(err, hearsay.ErrObserver) {
		t.Errorf("SetHealth on an observer returns %v", err)
	}
	if packets, bytes := added.Sent(); packets == 0 || bytes < packets {
		t.Errorf("the added node has sent %d bytes in %d envelopes", bytes, packets)
	}
	all, _ := c.Sent()
	sum := uint64(0)
	for _, n := range c.Nodes() {
		packets, _ := n.Sent()
		sum += packets
	}
	if all != sum {
		t.Errorf("the cluster has sent %d envelopes, but the sum over the nodes is %d", all, sum)
	}
}

// After its second death in a row, a member stays out for half a minute, unless it has QuickReturn.
func TestQuickReturnEndsTheDelayAfterRepeatedDeaths(t *testing.T) {
	for _, isQuick := range []bool{false, true} {
		c := start(t, sim.Options{Nodes: 5, Seed: testenv.Seed(3), Config: func(int) hearsay.Config { return hearsay.Config{QuickReturn: isQuick} }})
		member, other := c.Node("n2"), c.Node("n1")
		isShown := func() bool { m, _ := other.View().Get("n2"); return m.Status.Live() }
		deaths, delays := 0, 0
		onEvent(member, func(e hearsay.Event) {
			switch e.(type) {
			case hearsay.Returned:
				deaths++
			case hearsay.ReturnDelayed:
				delays++
			}
		})
		for round := range 3 {
			member.Pause(15 * time.Second) // longer than the patience with a slow member
			until(t, c, func() bool { return !member.Paused() }, time.Minute)
			resumed := c.Now()
			until(t, c, func() bool { return deaths > round && isShown() }, 10*time.Minute)
			if out := c.Now() - resumed; (out < 30*time.Second) != (isQuick || round == 0) {
				t.Errorf("QuickReturn %v: after pause %d, the member is out for %v", isQuick, round+1, out)
			}
			until(t, c, func() bool { return c.Now() > resumed+30*time.Second }, time.Minute)
		}
		if isQuick != (delays == 0) {
			t.Errorf("QuickReturn %v: %d events ReturnDelayed", isQuick, delays)
		}
	}
}

func TestOneOfTwoProcessesWithOneIDEnds(t *testing.T) {
	for _, takeover := range []bool{false, true} {
		c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(2), Config: func(int) hearsay.Config { return hearsay.Config{Takeover: takeover} }})
		kept, ended := c.Node("n2"), c.Add("n2")
		if c.Agreed() {
			t.Error("the nodes agree while two processes have the same ID")
		}
		if takeover {
			kept, ended = ended, kept
		}
		isReported := false
		onEvent(ended, func(e hearsay.Event) {
			if _, ok := e.(hearsay.Superseded); ok {
				isReported = true
			}
		})
		until(t, c, func() bool { return !ended.Running() && c.Agreed() }, time.Minute)
		if !kept.Running() || !isReported {
			t.Errorf("takeover %v: the other process runs: %v; the one that ended got Superseded: %v", takeover, kept.Running(), isReported)
		}
	}
}
