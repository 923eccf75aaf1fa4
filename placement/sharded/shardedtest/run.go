package shardedtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Client performs an operation through one member, and may block. It returns the same as send in [History.Do].
type Client func(ctx context.Context, op Operation) (value string, err error)

// Options configure a run. Start is required.
type Options struct {
	// Seed determines the cluster, the operations and the faults. Equal options give equal runs, if the service
	// follows the rules of package sim.
	Seed uint64
	// Copies is the replication factor. 0 picks 1, 2 or 3 at random.
	Copies int
	// Keys are the keys of the operations. The first ones get the most. nil means 12 keys, among them the empty one, a long
	// one, and some with slashes or that are not UTF-8.
	Keys []string
	// Start starts the service in a new process with Member.Start, and returns a client for it. It must not block.
	Start func(*Member) (Client, error)
	// Log receives the event log of the simulation, with the faults and the operations. It may be nil.
	Log io.Writer
}

// oddKeys are the default of Options.Keys.
var oddKeys = []string{
	"a", "b", "", "\xff\xfe", "a/b/../c/", "c", strings.Repeat("long", 300), "\x00", "ü ?#%2F&=+", "d", "..", "line\r\nbreak",
}

// run is one simulation.
type run struct {
	Options
	// rand makes the random choices of the settings, the load and the faults.
	rand *rand.Rand
	// cluster is nil until the first nodes have started.
	cluster *sim.Cluster

	// The settings that the seed has drawn.

	// size is the number of members at the start.
	size   int
	shards int
	// link is the network between members or, if there are zones, between zones.
	link sim.Link
	// zones is the number of zones, or 0.
	zones int
	// isCache is true if shards go on without missing data.
	isCache bool
	// hasAccidents is false if members only start and stop as planned.
	hasAccidents bool

	// hosts has the machines, by the index of their nodes.
	hosts   []*host
	history History
	// referee decides when a shard may lose writes.
	referee *referee
	load    *load
	faults  *faults
	// timeline has the faults and the referee's conclusions, for the error of a failed run.
	timeline []timelineEntry
}

// host is the machine on which the successive processes of one member run.
type host struct {
	// member is the latest process.
	member *Member
	// disk is Member.Disk of all its processes.
	disk map[string][]byte
	// storeFault is the latest fault of its Store, which may be over.
	storeFault storeFault
	// downTime is the time between the end of the present process and the start of the next.
	downTime time.Duration
	duty     duty
}

// duty says whether a host gets a next process.
type duty int

const (
	serving  duty = iota // it does
	retiring             // only if the others turn out to need its volume
	retired              // it does not, and its disk is gone
)

// timelineEntry is a line of the timeline.
type timelineEntry struct {
	// shard is the shard that the line concerns, or allShards.
	shard int
	// text begins with the time.
	text string
}

const allShards = -1

// Run simulates a service under load and random faults, and returns an error if it breaks a promise of package sharded.
// The error has the seed, the settings, the faults, and the operations that show the problem.
func Run(options Options) (Summary, error) {
	if options.Start == nil {
		return Summary{}, errors.New("shardedtest: Options.Start is nil: set it to a function that starts the service")
	}
	r := newRun(options)
	return r.check(r.faults.beginRound)
}

// check runs the simulation with the rounds that a function plans, and judges the history.
func (r *run) check(beginRound func()) (Summary, error) {
	unserved, err := r.simulate(beginRound)
	summary, verdict := r.history.Check()
	summary.UnservedKeys = len(unserved)
	if err = errors.Join(verdict, err); err != nil {
		return summary, r.describe(err)
	}
	return summary, nil
}

func newRun(options Options) *run {
	r := &run{Options: options, rand: rand.New(rand.NewPCG(options.Seed, uint64(options.Copies)))}
	if r.Copies == 0 {
		r.Copies = 1 + r.rand.IntN(3)
	}
	if len(r.Keys) == 0 {
		r.Keys = oddKeys
	}
	r.size = max(draw.One(r.rand, 2, 3, 3, 3, 4, 4, 5, 5, 6), r.fewestMembers())
	r.shards = draw.One(r.rand, 1, 2, 4, 4, 8, 8, 16)
	latency := r.between(time.Millisecond, 100*time.Millisecond)
	r.link = sim.Link{Latency: latency, Spread: latency / draw.One[time.Duration](r.rand, 1, 4, 10)}
	r.isCache = r.oneIn(3)
	r.hasAccidents = !r.oneIn(10)
	r.drawZones()
	r.prepare()
	return r
}

// fewestMembers is the size of the smallest cluster that confirms writes during a restart: half of the replicas must run.
func (r *run) fewestMembers() int { return (r.Copies+1)/2 + 1 }

// drawZones puts the members of one run in four into zones, with a round trip of up to 250 ms between them.
func (r *run) drawZones() {
	if rng := rand.New(rand.NewPCG(^r.Seed, uint64(r.Copies))); rng.IntN(4) == 0 {
		latency := time.Duration(1+rng.IntN(4)) * 30 * time.Millisecond
		r.zones = 2 + rng.IntN(2)
		r.link = sim.Link{Latency: latency, Spread: latency / 24}
	}
}

// prepare creates the parts of a run with its settings.
func (r *run) prepare() { r.referee, r.load, r.faults = &referee{run: r}, newLoad(r), newFaults(r) }

const rounds = 3

func (r *run) open() (err error) {
	options := sim.Options{
		Nodes: r.size, SeedNodes: r.size, Seed: r.Seed, Link: r.link, Log: r.Log, Main: r.start, Config: r.nodeConfig,
	}
	if r.zones > 0 {
		options.Link = sim.Link{}
		options.ZoneLink = r.link
	}
	if r.cluster, err = sim.New(options); err == nil {
		r.history.clock = r.cluster.Now
		r.cluster.Always("one holder, with the data", r.referee.look)
	}
	return err
}

// simulate runs the load and the rounds of faults. If the service does not recover from one, it returns the keys that are not served.
func (r *run) simulate(beginRound func()) (unserved []string, err error) {
	if err := r.open(); err != nil {
		return nil, err
	}
	defer r.cluster.Close()
	if err := r.awaitRestored(restoringTime); err != nil {
		return nil, err
	}
	r.referee.beginRound()
	r.load.start()
	for range rounds {
		if err := r.cluster.Run(2 * time.Second); err != nil {
			return nil, err
		}
		beginRound()
		if err := r.cluster.Until(r.faults.areOver, time.Hour); err != nil {
			return nil, err
		}
		if unserved, err := r.recover(); err != nil {
			return unserved, err
		}
	}
	return r.load.finish()
}

func (r *run) nodeConfig(node int) hearsay.Config {
	config := hearsay.Config{DataDir: "data", Services: map[string]string{"http": ":80"}}
	if r.zones > 0 {
		config.Zone = fmt.Sprint("z", node%r.zones)
	}
	return config
}

// start is the Main of each process.
func (r *run) start(n *sim.Node) error {
	for n.Index() >= len(r.hosts) {
		r.hosts = append(r.hosts, &host{disk: map[string][]byte{}})
	}
	group, err := quorum.Start(n, quorum.Config{Expect: r.size})
	if err != nil {
		return err
	}
	h := r.hosts[n.Index()]
	m := &Member{Node: n, Disk: h.disk, run: r, host: h, Config: sharded.Config{
		Placement: placement.Config{Shards: r.shards, Copies: r.Copies, Quorum: group},
		Cache:     r.isCache,
	}}
	h.member = m
	h.downTime = time.Second
	if m.client, err = r.Start(m); err != nil {
		return err
	}
	if m.service == nil || m.client == nil {
		return errors.New("shardedtest: Options.Start must call Member.Start, and return a Client")
	}
	r.referee.holders.Add(n, m.service.Shards())
	return nil
}

// now returns the virtual time. It also works while the first nodes start, before cluster is set.
func (r *run) now() time.Duration {
	if r.cluster == nil {
		return 0
	}
	return r.cluster.Now()
}

func (r *run) after(d time.Duration, do func()) { r.cluster.At(r.now()+d, do) }

// members returns the running processes that meet a condition.
func (r *run) members(condition func(*Member) bool) (members []*Member) {
	for _, h := range r.hosts {
		if m := h.member; !m.hasEnded && m.Node.Running() && condition(m) {
			members = append(members, m)
		}
	}
	return members
}

func anyMember(*Member) bool { return true }

func (r *run) shardOf(key string) int { return placement.ShardOf([]byte(key), r.shards) }

func (r *run) note(format string, args ...any) { r.noteFor(allShards, format, args...) }

func (r *run) noteFor(shard int, format string, args ...any) {
	text := fmt.Sprintf("%8s %s", seconds(r.now()), fmt.Sprintf(format, args...))
	r.timeline = append(r.timeline, timelineEntry{shard, text})
	r.log(text)
}

func (r *run) log(line string) {
	if r.Log != nil {
		_, _ = fmt.Fprintln(r.Log, "shardedtest:", line) // the simulation reports errors of the writer
	}
}

// describe adds the settings and the timeline to an error.
func (r *run) describe(err error) error {
	var isCache, isDurable bool
	if len(r.hosts) > 0 {
		isCache, isDurable = r.hosts[0].member.isCache(), r.hosts[0].member.isDurable
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%d members, %d zones, %d shards, %d copies, latency %v, cache %t, durable %t",
		r.size, max(r.zones, 1), r.shards, r.Copies, r.link.Latency.Round(time.Millisecond), isCache, isDurable)
	shard := allShards
	if v, ok := errors.AsType[*violation](err); ok {
		shard = r.shardOf(v.key)
		fmt.Fprintf(&text, "; the key is in shard %d", shard)
	}
	for _, e := range r.timeline {
		if e.shard == allShards || e.shard == shard {
			text.WriteString("\n  " + e.text)
		}
	}
	return fmt.Errorf("shardedtest: seed %d: %w\n%s", r.Seed, err, &text)
}

func (r *run) oneIn(n int) bool { return draw.OneIn(r.rand, n) }

// between draws a duration. A short one is as likely as one ten times as long.
func (r *run) between(least, most time.Duration) time.Duration {
	return draw.Between(r.rand, least, most).Round(time.Microsecond)
}
