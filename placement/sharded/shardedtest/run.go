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

var oddKeys = []string{
	"a", "b", "", "\xff\xfe", "a/b/../c/", "c", strings.Repeat("long", 300), "\x00", "ü ?#%2F&=+", "d", "..", "line\r\nbreak",
}

// run is one simulation.
type run struct {
	Options
	rand    *rand.Rand
	cluster *sim.Cluster
	// The settings that the seed has drawn. Without hasAccidents, members only start and stop as planned.
	size, shards int
	link         sim.Link
	// zones is 0 if the members have none. Otherwise link is that between zones.
	zones                                   int
	waitForData, hasStateFile, hasAccidents bool

	// hosts has the places of the members, by the index of their nodes.
	hosts   []*host
	history History
	witness *witness
	load    *load
	faults  *faults
	// diary has the faults, and what the witness has concluded.
	diary []entry
}

// host is the place of the successive processes of a member.
type host struct {
	// member is the latest process.
	member        *Member
	addedAt       time.Duration
	disk          map[string][]byte
	storeFault    storeFault
	badLinksUntil time.Duration
	// downTime is the time between the end of this process and the start of the next one, which isRetired prevents.
	downTime  time.Duration
	isRetired bool
}

// entry is a line of the diary. shard is the one that it concerns, or allShards.
type entry struct {
	shard int
	text  string
}

const allShards = -1

// Run simulates a service under load and random faults, and returns an error if it breaks a promise of package sharded.
// The error has the seed, the settings, the faults, and the operations that show the problem.
func Run(options Options) (Summary, error) {
	if options.Start == nil {
		return Summary{}, errors.New("shardedtest: Options.Start is nil: set it to a function that starts the service")
	}
	r := newRun(options)
	unserved, err := r.simulate()
	summary, verdict := r.history.Check()
	summary.UnservedKeys = unserved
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
	r.size, r.shards = draw.One(r.rand, 2, 3, 3, 3, 4, 4, 5, 5, 6), draw.One(r.rand, 1, 2, 4, 4, 8, 8, 16)
	latency := r.between(time.Millisecond, 100*time.Millisecond)
	r.link = sim.Link{Latency: latency, Spread: latency / draw.One[time.Duration](r.rand, 1, 4, 10)}
	r.waitForData, r.hasStateFile, r.hasAccidents = r.oneIn(3), r.oneIn(2), !r.oneIn(10)
	r.drawZones()
	r.prepare()
	return r
}

// drawZones puts the members of one run in four into zones, with a round trip of up to 250 ms between them.
func (r *run) drawZones() {
	if rng := rand.New(rand.NewPCG(^r.Seed, uint64(r.Copies))); rng.IntN(4) == 0 {
		latency := time.Duration(1+rng.IntN(4)) * 30 * time.Millisecond
		r.zones, r.link = 2+rng.IntN(2), sim.Link{Latency: latency, Spread: latency / 24}
	}
}

// prepare creates the parts of a run with its settings.
func (r *run) prepare() { r.witness, r.load, r.faults = newWitness(r), newLoad(r), newFaults(r) }

const (
	// rounds is the number of rounds of faults. There is no further one if the cluster has not recovered within recoveryTime.
	rounds       = 3
	recoveryTime = 20 * time.Second
	// finalTime is the time after which each key must be served.
	finalTime = 90 * time.Second
)

// open starts the cluster.
func (r *run) open() (err error) {
	options := sim.Options{
		Nodes: r.size, SeedNodes: r.size, Seed: r.Seed, Link: r.link, Log: r.Log, Main: r.start, Config: r.nodeConfig,
	}
	if r.zones > 0 {
		options.Link, options.ZoneLink = sim.Link{}, r.link
	}
	if r.cluster, err = sim.New(options); err == nil {
		r.history.clock = r.cluster.Now
		r.cluster.Always("one holder", r.witness.look)
	}
	return err
}

// simulate returns the number of keys that are not served in the end.
func (r *run) simulate() (unserved int, err error) {
	if err := r.open(); err != nil {
		return 0, err
	}
	defer r.cluster.Close()
	defer r.witness.endExcuses()
	if err := r.cluster.Until(r.witness.isSettled, finalTime); err != nil {
		return 0, err
	}
	r.load.start()
	for round := 0; ; round++ {
		if err := r.await(r.witness.isRestored, recoveryTime); err != nil {
			return 0, err
		}
		if round == rounds || !r.witness.isRestored() {
			break
		}
		r.faults.beginRound()
		if err := r.cluster.Until(r.faults.areOver, time.Hour); err != nil {
			return 0, err
		}
	}
	return r.load.finish()
}

// await lets time pass until a condition holds, or for a limit.
func (r *run) await(condition func() bool, limit time.Duration) error {
	end := r.cluster.Now() + limit
	r.cluster.At(end, func() {})
	return r.cluster.Until(func() bool { return condition() || r.cluster.Now() >= end }, 2*limit)
}

func (r *run) nodeConfig(node int) hearsay.Config {
	config := hearsay.Config{Services: map[string]string{"http": ":80"}}
	if r.zones > 0 {
		config.Zone = fmt.Sprint("z", node%r.zones)
	}
	if r.hasStateFile {
		config.StateFile = "state"
	}
	return config
}

// start is the Main of each process.
func (r *run) start(n *sim.Node) (err error) {
	for n.Index() >= len(r.hosts) {
		r.hosts = append(r.hosts, &host{addedAt: r.now(), disk: map[string][]byte{}})
	}
	h := r.hosts[n.Index()]
	m := &Member{Node: n, Disk: h.disk, run: r, host: h, Config: sharded.Config{
		Placement: placement.Config{Shards: r.shards, Copies: r.Copies}, Service: "http", Client: n.Client(),
		WaitForData: r.waitForData,
	}}
	h.member, h.downTime = m, time.Second
	if m.client, err = r.Start(m); err != nil {
		return err
	}
	if m.service == nil || m.client == nil {
		return errors.New("shardedtest: Options.Start must call Member.Start, and return a Client")
	}
	r.witness.holders.Add(n, m.service.Shards())
	return nil
}

// now also works while the first nodes start.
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

// note adds a line to the diary.
func (r *run) note(format string, args ...any) { r.noteFor(allShards, format, args...) }

func (r *run) noteFor(shard int, format string, args ...any) {
	text := fmt.Sprintf("%8s %s", seconds(r.now()), fmt.Sprintf(format, args...))
	r.diary = append(r.diary, entry{shard, text})
	r.log(text)
}

func (r *run) log(line string) {
	if r.Log != nil {
		_, _ = fmt.Fprintln(r.Log, "shardedtest:", line) // the simulation reports errors of the writer
	}
}

// describe adds the settings and the diary to an error.
func (r *run) describe(err error) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%d members, %d zones, %d shards, %d copies, latency %v, WaitForData %t, durable %t, state file %t",
		r.size, max(r.zones, 1), r.shards, r.Copies, r.link.Latency.Round(time.Millisecond), r.waitForData, len(r.hosts) > 0 && r.hosts[0].member.isDurable, r.hasStateFile)
	shard := allShards
	if v, ok := errors.AsType[*violation](err); ok {
		shard = r.shardOf(v.key)
		fmt.Fprintf(&text, "; the key is in shard %d", shard)
	}
	for _, e := range r.diary {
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
