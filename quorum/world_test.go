package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
	"github.com/hearsay-gossip/hearsay/sim"
)

// world is a simulated cluster in which each process asks for one leadership and for some shards. It checks at every instant
// that no lock has two holders, and that tokens rise.
type world struct {
	*sim.Cluster
	t *testing.T
	setup
	// processes has the latest one of each node, once it has started its group.
	processes map[*sim.Node]*process
	// holders is by slot. The leadership comes last.
	holders [watchedShards + 1]holder
	// promisedBy is the last term with a long lease, which lasts at least until promisedUntil.
	promisedBy    *tenure
	promisedUntil time.Duration
}

type setup struct {
	nodes int
	seed  uint64
	link  sim.Link
	// shards is watchedShards if it is 0.
	shards   int
	isMemory bool
	// actsLarge: the members follow the rules for large groups.
	actsLarge bool
	// isUnwatched: two holders are expected.
	isUnwatched bool
	// config is Expect: nodes if it is nil.
	config func(*sim.Node) Config
	zone   func(node int) string
	// prepare runs at the start of a process, and can wait. With false, the process has no group.
	prepare func(*sim.Node) bool
	// interval replaces the probe interval of a process.
	interval func(*sim.Node) time.Duration
	// ttl returns the TTL with which a process asks for the leadership.
	ttl func() time.Duration
	// isOld makes a process publish a version that is too old, and accept others that do.
	isOld func(*sim.Node) bool
	log   io.Writer
}

const (
	watchedShards = 8
	job           = watchedShards
	dataDir       = "data"
	// repairLimit is the time in which all locks must be held after a repair.
	repairLimit = 15 * time.Second
)

type process struct {
	*Group
	node   *sim.Node
	shards locks.Set
	// term is nil unless the function of Lead runs.
	tenure *tenure
}

func (p *process) runs() bool { return p != nil && p.err() == nil }

// token ignores the context of a leader, whose function counts as working until it returns or the lease ends.
func (p *process) token(slot int) uint64 {
	switch {
	case slot != job:
		return p.shards.Token(slot)
	case p.tenure == nil || p.tenure.Remaining() == 0:
		return 0
	}
	return p.tenure.token
}

type holder struct {
	process *process
	token   uint64
	isHeld  bool
	// freeSince is the start of the present gap, and longestGap the longest one that has ended.
	freeSince, longestGap time.Duration
}

func newWorld(t *testing.T, s setup) *world {
	t.Helper()
	s.shards = cmp.Or(s.shards, watchedShards)
	w := &world{t: t, setup: s, processes: map[*sim.Node]*process{}}
	options := sim.Options{Nodes: s.nodes, SeedNodes: min(s.nodes, 9), Seed: s.seed, Link: s.link, Converged: s.nodes > 32}
	if !options.Converged {
		options.StartSpread = time.Second
	}
	options.Config = func(node int) (c hearsay.Config) {
		if !s.isMemory {
			c.DataDir = dataDir
		}
		if s.zone != nil {
			c.Zone = s.zone(node)
		}
		return c
	}
	options.Main = func(n *sim.Node) error {
		n.Go(func() { w.serve(n) })
		return nil
	}
	options.Log = s.log
	if s.log == nil && os.Getenv("TEST_LOG") != "" {
		options.Log = t.Output()
	}
	var err error
	if w.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	w.Always("one holder with a rising token", w.check)
	return w
}

// readyWorld returns a world in which all locks are held, and nothing changes any more.
func readyWorld(t *testing.T, s setup) *world {
	t.Helper()
	w := newWorld(t, s)
	w.until("the first grants", w.isAllHeld, 30*time.Second)
	w.run(5*time.Second + w.upTo(time.Second))
	w.forgetGaps()
	return w
}

func (w *world) serve(n *sim.Node) {
	if w.prepare != nil && !w.prepare(n) {
		return
	}
	config, interval := Config{Expect: w.nodes}, hearsay.RuntimeOf(n).ProbeInterval()
	if w.config != nil {
		config = w.config(n)
	}
	if w.interval != nil {
		interval = w.interval(n)
	}
	g, err := start(n, config, interval)
	if err != nil {
		if !errors.Is(err, hearsay.ErrClosed) {
			w.t.Errorf("%v: %v", n, err)
		}
		return
	}
	if w.actsLarge {
		g.largeAbove = 0
	}
	if w.isOld != nil && w.isOld(n) {
		g.do(func() {
			g.adverts.version--
			g.adverts.index()
			g.publishAdvert()
		})
	}
	p := &process{Group: g, node: n}
	if p.shards, err = locks.Of(g).Open("shards", w.shards); err != nil {
		w.t.Error(err)
		return
	}
	w.processes[n] = p
	n.Go(func() {
		for range n.Views(context.Background()) {
			p.shards.Want(w.shareOf(p))
		}
	})
	work := func(ctx context.Context, _ uint64) error {
		p.tenure = ctx.(*tenure)
		defer func() { p.tenure = nil }()
		return n.WaitSignal(context.Background(), ctx.Done())
	}
	var options LeadOptions
	if w.ttl != nil {
		options.TTL = w.ttl()
	}
	_ = g.LeadWith(context.Background(), "job", options, work)
}

// shareOf deals the shards to the members that a process sees, so each side of a partition wants all.
func (w *world) shareOf(p *process) locks.Bitmap {
	share, rank, count := locks.NewBitmap(w.shards), -1, 0
	if w.nodes > 32 {
		rank, count = p.node.Index(), w.nodes
	} else {
		for m := range p.node.Members() {
			state := p.adverts.states.Shared(m.ID, uint64(m.Generation))
			if state == nil || state.Presence == nil || state.Presence.Charter == nil && !w.actsLarge || m.Health == hearsay.HealthUnhealthy {
				continue
			}
			if m.ID == p.node.ID() {
				rank = count
			}
			count++
		}
	}
	for slot := rank; rank >= 0 && slot < w.shards; slot += count {
		share.Add(slot)
	}
	return share
}

// check also counts paused processes, which may go on at any instant.
func (w *world) check() error {
	var found [len(w.holders)]*process
	for _, n := range w.Nodes()[:min(len(w.Nodes()), 32)] {
		p := w.processes[n]
		if w.isUnwatched || !p.runs() || p.remaining() == 0 && p.tenure == nil {
			continue
		}
		for slot := range found {
			token, last := p.token(slot), &w.holders[slot]
			switch {
			case token == 0:
				continue
			case found[slot] != nil:
				return fmt.Errorf("%v and %v hold lock %d", found[slot].node, n, slot)
			case token < last.token || token == last.token && p != last.process:
				return fmt.Errorf("%v holds lock %d with token %d, after %v with %d", n, slot, token, last.process.node, last.token)
			}
			if slot == job && token != last.token && w.isPromised(p) {
				return fmt.Errorf("%v leads %v before the end of the lease of %v", n, w.promisedUntil-w.Now(), last.process.node)
			}
			if slot == job && p.tenure.long != nil {
				w.promisedBy, w.promisedUntil = p.tenure, w.Now()+p.tenure.Remaining()*10/11 // its clock may be fast
			}
			found[slot], last.process, last.token = p, p, token
		}
	}
	for slot, p := range found {
		h := &w.holders[slot]
		if p == nil && h.isHeld {
			h.freeSince = w.Now()
		} else if p != nil && !h.isHeld {
			h.longestGap = max(h.longestGap, w.Now()-h.freeSince)
		}
		h.isHeld = p != nil
	}
	return nil
}

// isPromised reports whether a process has crashed with a long lease that still lasts. A program under "hearsay lock" relies on it.
func (w *world) isPromised(next *process) bool {
	if w.Now() >= w.promisedUntil || w.promisedBy.long.stage >= stageReleasing {
		return false
	}
	isForgotten := w.isMemory && next.id() != w.promisedBy.long.group // without files, a power cut leaves nobody who knows of it
	return !isForgotten
}

func (w *world) isAllHeld() bool {
	return !slices.ContainsFunc(w.holders[:], func(h holder) bool { return !h.isHeld || !h.process.runs() })
}

func (w *world) isNoneHeld() bool {
	return !slices.ContainsFunc(w.holders[:], func(h holder) bool { return h.isHeld })
}

func (w *world) forgetGaps() {
	for i := range w.holders {
		w.holders[i].longestGap = 0
	}
}

func (w *world) longestGap() (longest time.Duration) {
	for _, h := range w.holders {
		if longest = max(longest, h.longestGap); !h.isHeld {
			longest = max(longest, w.Now()-h.freeSince)
		}
	}
	return longest
}

func (w *world) upTo(d time.Duration) time.Duration { return draw.Below(w.Rand(), d) }

func (w *world) run(d time.Duration) {
	w.t.Helper()
	if err := w.Run(d); err != nil {
		w.t.Fatalf("%v\n%s", err, w.describe())
	}
}

func (w *world) until(what string, condition func() bool, limit time.Duration) {
	w.t.Helper()
	if err := w.Until(condition, limit); err != nil {
		w.t.Fatalf("waiting for %s: %v\n%s", what, err, w.describe())
	}
}

// on runs a function that waits on a node, and returns its result.
func (w *world) on(n *sim.Node, f func(context.Context) error) (err error) {
	w.t.Helper()
	isDone := false
	n.Go(func() { err, isDone = f(context.Background()), true })
	w.until("a function", func() bool { return isDone }, time.Minute)
	return err
}

func stopCleanly(n *sim.Node) {
	n.Go(func() {
		_ = n.Drain(n.Context(10 * time.Second))
		_ = n.LeaveAndWait(n.Context(20 * time.Second))
	})
}

// stop drains and stops nodes at the same time.
func (w *world) stop(nodes ...*sim.Node) {
	w.t.Helper()
	for _, n := range nodes {
		stopCleanly(n)
	}
	w.until("a clean stop", func() bool { return !slices.ContainsFunc(nodes, (*sim.Node).Running) }, 10*time.Second)
}

func (w *world) running() (all []*process) {
	for _, n := range w.Nodes() {
		if p := w.processes[n]; p.runs() {
			all = append(all, p)
		}
	}
	return all
}

// leader returns the Raft leader, or nil.
func (w *world) leader() *process {
	for _, p := range w.running() {
		if p.replica != nil && p.replica.leader.isCurrent() {
			return p
		}
	}
	return nil
}

func (w *world) others(but ...*sim.Node) []*sim.Node {
	return slices.DeleteFunc(slices.Clone(w.Nodes()), func(n *sim.Node) bool { return slices.Contains(but, n) })
}

func diskOf(n *sim.Node) *logfile.Disk {
	return nodeapi.Of(n).SimulatedDisk
}

func fileOf(n *sim.Node) *logfile.Memory { return diskOf(n).File(filepath.Join(dataDir, raftlog.Name)) }

func (w *world) describe() string {
	var b strings.Builder
	for _, p := range w.running() {
		s := p.session
		fmt.Fprintf(&b, "%v: group %04x, replica %04x, period %v, lease %v, %d locks, follows %q, joined %v", p.node, uint16(p.id()),
			uint16(p.candidateID()), p.interval, p.remaining(), p.holdings.count, s.leader, p.node.Joined())
		if r := p.replica; r != nil {
			status := r.raft.BasicStatus()
			fmt.Fprintf(&b, ", %v in term %d, applied %d of %d, %v, %d outgoing, voters", status.RaftState, status.GetTerm(), r.applied,
				p.log.Last(), r.table.Phase, len(r.conf.GetVotersOutgoing()))
			for _, v := range r.voters() {
				fmt.Fprintf(&b, " %s/%04x", v.Member, uint16(v.Replica))
			}
		}
		fmt.Fprintln(&b, "", p.reporter.discarded)
	}
	return b.String()
}

func (w *world) status(n *sim.Node) (s Status) {
	w.t.Helper()
	w.must(w.on(n, func(ctx context.Context) (err error) {
		s, err = w.processes[n].Status(ctx)
		return err
	}))
	return s
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v\n%s", err, w.describe())
	}
}

// wantError fails unless an error contains a text.
func (w *world) wantError(err error, text string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		w.t.Fatalf("got %v, want an error with %q\n%s", err, text, w.describe())
	}
}

// wantFinding fails unless a node has a finding of a kind with some texts.
func (w *world) wantFinding(n *sim.Node, kind string, texts ...string) {
	w.t.Helper()
	all, _ := n.Findings()
	for _, f := range all {
		if f.Kind == kind && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(f.String(), text) }) {
			return
		}
	}
	w.t.Fatalf("%v has the findings %v, want %s with %q\n%s", n, all, kind, texts, w.describe())
}

// wantVoters waits until the group has a number of voters, all of which run and know that, and all locks are held.
func (w *world) wantVoters(count int) {
	w.t.Helper()
	w.until(fmt.Sprint(count, " voters"), func() bool {
		p := w.leader()
		if p == nil || len(p.replica.conf.GetVotersOutgoing()) > 0 {
			return false
		}
		running := slices.DeleteFunc(w.running(), func(other *process) bool {
			return other.replica == nil || !p.replica.isVoter(other.replica.id) || other.replica.conf.Equivalent(p.replica.conf) != nil
		})
		return len(running) == count && len(p.replica.conf.GetVoters()) == count && w.isAllHeld()
	}, repairLimit)
}

func each(nodes []*sim.Node, do func(*sim.Node)) {
	for _, n := range nodes {
		do(n)
	}
}

func expecting(count int) func(*sim.Node) Config {
	return func(*sim.Node) Config { return Config{Expect: count} }
}

// scenario runs a test in a ready world, with some seeds.
func scenario(t *testing.T, s setup, test func(w *world)) {
	sim.Seeds(t, max(*samples/5, 1), func(t *testing.T, seed uint64) {
		s.seed = seed
		test(readyWorld(t, s))
	})
}
