package sharded

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/replicacalls"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// simDisk is a DurableStore that outlives the processes of its host.
type simDisk struct {
	store
	notes store
	// epochDelay is added to each commit of a batched disk that has an epoch.
	epochDelay time.Duration
	// err fails all writes, and loads counts those of values.
	err   error
	loads int
	// capacity is the number of loads after which the disk is full, or 0.
	capacity int
	// delay is added to the time of each commit.
	delay time.Duration
	// noteTime is added to the time of a commit for each of its notes.
	noteTime time.Duration
	// mostNotes is the size of the largest commit.
	mostNotes int
	// Load of a plain disk refuses the key unwritable, and Save of a batched one the key unreadable.
	unwritable, unreadable string
	// damaged has the keys that Save refuses until they are written.
	damaged map[string]bool
	// volume is nil unless a batched disk can be measured.
	volume *simVolume
}

func (d *simDisk) Save(key string) ([]byte, error) {
	if d.damaged[key] {
		return nil, syscall.EIO
	}
	return d.store.Save(key)
}

func (d *simDisk) Load(key string, saved []byte) error {
	if d.capacity > 0 && d.loads >= d.capacity {
		d.err = syscall.ENOSPC
	}
	if d.err != nil {
		return d.err
	}
	if key == d.unwritable {
		return syscall.EINVAL
	}
	if saved != nil {
		d.loads++
	}
	delete(d.damaged, key)
	return d.store.Load(key, saved)
}

func (d *simDisk) Keys() ([]string, error)           { return slices.Collect(maps.Keys(d.store)), nil }
func (d *simDisk) Notes() (map[string][]byte, error) { return d.notes, nil }

func (d *simDisk) SetNote(name string, note []byte) error {
	if d.err != nil {
		return d.err
	}
	return d.notes.Load(name, note)
}

func (d *simDisk) clone() *simDisk {
	return &simDisk{store: maps.Clone(d.store), notes: maps.Clone(d.notes)}
}

// batchDisk is a BatchStore whose process has the data in memory. A commit takes time, and is lost in a crash meanwhile.
type batchDisk struct {
	*simDisk
	node   *sim.Node
	memory store
}

const commitTime = 5 * time.Millisecond

func (d batchDisk) Save(key string) ([]byte, error) {
	if d.unreadable != "" && key == d.unreadable {
		return nil, syscall.EIO
	}
	if d.damaged[key] {
		return nil, syscall.EIO
	}
	return d.memory.Save(key)
}

func (d batchDisk) Load(key string, saved []byte) error {
	delete(d.damaged, key)
	return d.memory.Load(key, saved)
}

func (d batchDisk) Commit(b Batch) error {
	d.mostNotes = max(d.mostNotes, len(b.Notes))
	isEpoch := func(name string) bool { return strings.HasPrefix(name, epochNotePrefix) }
	if d.epochDelay > 0 && slices.ContainsFunc(slices.Collect(maps.Keys(b.Notes)), isEpoch) {
		sleep(d.node, d.epochDelay)
	}
	if b.Data != nil { // Start cannot wait
		if sleep(d.node, commitTime+d.delay+time.Duration(len(b.Notes))*d.noteTime); !d.node.Running() {
			return hearsay.ErrClosed
		}
	}
	for key, saved := range b.Data {
		_ = d.simDisk.Load(key, saved)
	}
	for name, note := range b.Notes {
		_ = d.SetNote(name, note)
	}
	return d.err
}

// storeKind is the Store of a deployment.
type storeKind string

const (
	inMemory storeKind = "memory"
	plain    storeKind = "plain"
	batched  storeKind = "batched"
)

// deployment is a cluster with a quorum, three copies, and disks unless its kind is inMemory.
type deployment struct {
	*cluster
	kind  storeKind
	disks map[string]*simDisk
	hosts []*sim.Node
}

const deployedKeys = 48

// deploy returns a deployment whose keys have the value "old".
func deploy(t *testing.T, s setup, kind storeKind) *deployment {
	t.Helper()
	d := deployOn(t, s, kind, map[string]*simDisk{})
	d.run(5 * time.Second)
	d.settle()
	d.putAll("old")
	return d
}

// deployOn returns a deployment that has just started. A member that has none of the disks gets an empty one.
func deployOn(t *testing.T, s setup, kind storeKind, disks map[string]*simDisk) *deployment {
	t.Helper()
	d := &deployment{kind: kind, disks: disks}
	s.copies, s.prepare, s.link = cmp.Or(s.copies, 3), d.openStore, sim.Link{Latency: time.Millisecond}
	s.candidates = 3
	s.options = func(o *sim.Options) { o.SeedNodes = cmp.Or(s.seedNodes, s.nodes) }
	var err error
	if d.cluster, err = newCluster(t, s); err != nil {
		t.Fatal(err)
	}
	d.hosts = slices.Clone(d.Nodes()[:s.nodes])
	return d
}

// newDeployment returns a deployment without nodes, for a test that simulates and starts them itself.
func newDeployment(t *testing.T, kind storeKind, s setup) *deployment {
	s.candidates = cmp.Or(s.candidates, 3)
	return &deployment{
		kind: kind, disks: map[string]*simDisk{},
		cluster: &cluster{t: t, setup: s, services: map[string]*Service{}, groups: map[string]*quorum.Group{}},
	}
}

// onDisks runs a test with both kinds of disks.
func onDisks(t *testing.T, nodes int, test func(d *deployment)) {
	for _, kind := range []storeKind{plain, batched} {
		t.Run(string(kind), func(t *testing.T) {
			test(deploy(t, setup{seed: testenv.Seed(1), nodes: nodes}, kind))
		})
	}
}

// prepare starts the quorum and opens the Store, for a test that starts the service itself.
func (d *deployment) prepare(n *sim.Node, config *Config) (store, Store, error) {
	if err := d.startQuorum(n); err != nil {
		return nil, nil, err
	}
	config.Placement.Quorum = d.groups[n.ID()]
	return d.openStore(n, config)
}

func (d *deployment) openStore(n *sim.Node, _ *Config) (store, Store, error) {
	if d.disks[n.ID()] == nil || d.kind == inMemory {
		d.disks[n.ID()] = &simDisk{store: store{}, notes: store{}}
	}
	switch disk := d.disks[n.ID()]; d.kind {
	case inMemory:
		return disk.store, disk.store, nil
	case plain:
		return disk.store, disk, nil
	default:
		memory := maps.Clone(disk.store)
		return memory, batchDisk{disk, n, memory}.onVolume(), nil
	}
}

func (d *deployment) running() []*sim.Node {
	return slices.DeleteFunc(slices.Clone(d.hosts), func(n *sim.Node) bool { return !n.Running() })
}

// settle waits until all running members own their shards, and have them.
func (d *deployment) settle() {
	d.t.Helper()
	d.run(0)
	isSettled := func() bool {
		return !slices.ContainsFunc(d.running(), func(n *sim.Node) bool {
			return len(d.services[n.ID()].shards.Table().Members()) != len(d.running())
		}) && d.isSettled()
	}
	for end := d.Now() + 3*time.Minute; !isSettled(); d.run(100 * time.Millisecond) {
		if d.Now() > end {
			d.t.Fatalf("the shards do not settle\n%s", d.describe())
		}
	}
}

func (d *deployment) describe() string {
	var b strings.Builder
	for _, n := range d.running() {
		s := d.services[n.ID()]
		findings, _ := n.Findings()
		fmt.Fprintln(&b, n, s.topology.Load().eligible, findings)
		for _, sh := range s.all {
			if t := sh.tenure; t != nil {
				fmt.Fprintf(&b, "  shard %d of %v: phase %d, %d evicted", sh.number, s.shards.Table().OwnersOf(sh.number), t.phase, len(t.evicted))
				for _, f := range t.followers {
					fmt.Fprintf(&b, "; %s: role %d, session %v, %v", f.member.ID, f.role, f.session != 0, f.problem)
				}
				fmt.Fprintln(&b)
			}
		}
	}
	return b.String()
}

func (d *deployment) putAll(value string) {
	d.t.Helper()
	if ok := d.each(http.MethodPut, d.running()[0], deployedKeys, value); ok != deployedKeys {
		d.t.Fatalf("%d of %d writes have succeeded\n%s", ok, deployedKeys, d.describe())
	}
}

// expectAll checks that all keys have a value. "" stands for none.
func (d *deployment) expectAll(value string) {
	d.t.Helper()
	for i := range deployedKeys {
		status, body := d.do(http.MethodGet, d.running()[0], fmt.Sprint("k", i), "")
		if body != value || status != http.StatusOK && status != http.StatusNotFound {
			d.t.Fatalf("%v: k%d: %d %q, want %q\n%s", d.Now(), i, status, body, value, d.describe())
		}
	}
}

// stop drains and stops a member.
func (d *deployment) stop(n *sim.Node) {
	d.t.Helper()
	if err := d.drain(n, 20*time.Second); err != nil {
		d.t.Fatalf("%v: %v\n%s", n, err, d.describe())
	}
	n.Go(func() { _ = n.LeaveAndWait(n.Context(20 * time.Second)) })
	d.until(func() bool { return !n.Running() })
}

func (d *deployment) roll() {
	d.t.Helper()
	for _, n := range d.hosts {
		d.stop(n)
		d.run(3 * time.Second)
		n.Start()
		d.settle()
	}
}

func (d *deployment) loads() (sum int) {
	for _, disk := range d.disks {
		sum += disk.loads
	}
	return sum
}

// expectFinding returns the finding of a kind that a running member has, which must contain a text.
func (d *deployment) expectFinding(kind, text string) string {
	d.t.Helper()
	for _, n := range d.running() {
		if found := d.finding(n, kind); found != "" && strings.Contains(found, text) {
			return found
		}
	}
	d.t.Fatalf("no finding %s with %q\n%s", kind, text, d.describe())
	return ""
}

// paste runs the command at the end of a finding.
func (c *cluster) paste(finding string) {
	c.t.Helper()
	const prefix = "hearsay replicas "
	words := strings.Fields(strings.ReplaceAll(finding[strings.LastIndex(finding, prefix)+len(prefix):], "''", "/"))
	operation := replicacalls.Operation(strings.Replace(words[0], "accept-loss", string(replicacalls.Begin), 1))
	method := hearsay.NewMethod[wire.Empty, wire.Int64Value](operation.Of(strings.Trim(words[1], "/")))
	for _, n := range c.Nodes() {
		isNamed := len(words) < 3 || words[2] == n.ID()
		if !isNamed || !n.Running() || n == c.client {
			continue
		}
		c.in(n, func() {
			if _, err := method.Call(n.Context(time.Second), n, n.ID(), &wire.Empty{}); err != nil {
				c.t.Error(err)
			}
		})
	}
}

func forAll(nodes []*sim.Node, do func(*sim.Node)) {
	for _, n := range nodes {
		do(n)
	}
}
