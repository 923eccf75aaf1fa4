package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// loneSite begins as one member without seeds, with cluster state, a job, and a map on disk. Copies follows Expect.
type loneSite struct {
	*mapCluster
	first  *sim.Node
	states map[string]*clusterstate.Store
	// jobs counts the running functions of Lead.
	jobs   int
	output strings.Builder
}

func startLone(t *testing.T, seed uint64, shards int) *loneSite {
	s := &loneSite{states: map[string]*clusterstate.Store{}}
	s.mapCluster = &mapCluster{ctx: context.Background(), maps: map[string]*wordMap{}, deployment: newDeployment(t, batched, setup{shards: shards, candidates: 1})}
	var err error
	s.Cluster, err = sim.New(sim.Options{
		Nodes: 1, Seed: seed, Main: s.startMember, Log: &s.output,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.first, s.hosts = s.Nodes()[0], slices.Clone(s.Nodes())
	s.use(s.first)
	return s
}

// seededNode shows the cluster state a setting of seeds, which simulated nodes lack.
type seededNode struct{ hearsay.AnyNode }

func (n seededNode) Runtime() hearsay.Runtime {
	runtime := nodeapi.Of(n.AnyNode)
	runtime.Seeds = []string{"n0", "n1", "n2"}
	return hearsay.Runtime(runtime.Seal())
}

func (s *loneSite) startMember(n *sim.Node) (err error) {
	nodeapi.Of(n).SimulatedDisk.SyncTime = commitTime
	node := hearsay.AnyNode(n)
	if s.candidates > 1 {
		node = seededNode{n}
	}
	s.states[n.ID()], err = clusterstate.Open(node, clusterstate.Config{})
	if err != nil {
		return err
	}
	config := Config{Placement: placement.Config{Shards: s.shards, Copies: cmp.Or(s.copies, s.candidates)}}
	_, data, err := s.prepare(n, &config)
	if err != nil {
		return err
	}
	m, err := StartMap[word](n, config, data)
	if err != nil {
		return err
	}
	s.maps[n.ID()], s.services[n.ID()] = m, m.s
	n.Go(func() {
		_ = s.groups[n.ID()].Lead(s.ctx, "job", func(ctx context.Context, _ uint64) error { // it ends with the node
			s.jobs++
			defer func() { s.jobs-- }()
			return n.WaitSignal(s.ctx, ctx.Done())
		})
	})
	return nil
}

// use sends the next requests to a member.
func (s *loneSite) use(n *sim.Node) {
	s.run(0)
	s.client, s.words = n, s.maps[n.ID()]
}

func (s *loneSite) stateOf(n *sim.Node) *kvv1.KVState { return kvv1.NewKVState(s.states[n.ID()]) }

func TestLoneMemberStartsAndStopsWithinASecond(t *testing.T) {
	s := startLone(t, testenv.Seed(1), 256)
	within := func(what string, f func()) {
		began := s.Now()
		f()
		t.Log(what, s.Now()-began)
		if took := s.Now() - began; took > time.Second {
			t.Errorf("%s took %v", what, took)
		}
	}
	for i, pause := range []time.Duration{0, time.Minute, 0} {
		within("the start", func() {
			s.use(s.first)
			s.check(s.put(fmt.Sprint(i), "kept", 0))
			s.until(func() bool { return hearsay.Ready(s.first) == nil && s.states["n0"].IsLoaded() && s.jobs == 1 })
		})
		s.want("0", "kept")
		s.check(s.stateOf(s.first).Counters.Add("starts", 1))
		s.run(time.Duration(i) * 6 * time.Second)
		within("the stop", func() {
			s.check(s.try(func() error { return errors.Join(s.first.Drain(s.ctx), s.first.LeaveAndWait(s.ctx)) }))
		})
		s.run(pause)
		s.first.Start()
	}
	if warnings := regexp.MustCompile(`.*level=(WARN|ERROR).*`).FindAllString(s.output.String(), -1); len(warnings) > 0 {
		t.Errorf("the log has warnings: %q", warnings)
	}
}

// areAllReady asks every member, as its probes would, because a member that has once been ready stays so.
func (s *loneSite) areAllReady() bool {
	ready := 0
	for _, n := range s.running() {
		if hearsay.Ready(n) == nil {
			ready++
		}
	}
	return ready == len(s.hosts)
}

// grow restarts the first member with the settings for three, and adds the others. restartAt is the position of the restart
// among these three steps. If isHidden, nobody reaches the first member before its restart, as on loopback.
func (s *loneSite) grow(restartAt int, isHidden bool) {
	s.candidates = 3
	seeds := []int{0}
	for step := range 3 {
		if step == restartAt {
			s.stop(s.first)
			s.first.ChangeAddress()
			s.Heal()
			s.first.Start()
		} else {
			seeds = append(seeds, len(s.hosts))
			s.hosts = append(s.hosts, s.Add(fmt.Sprint("n", len(s.hosts))))
		}
		private.Of(s.Cluster).SetSeedNodes(seeds)
		if isHidden && step < restartAt {
			s.Split(s.hosts[:1], s.hosts[1:])
		}
		if step == 2 {
			return
		}
		longest := []time.Duration{time.Millisecond, 2 * time.Second, 10 * time.Second, time.Minute}[s.Rand().IntN(4)]
		for end := s.Now() + draw.Below(s.Rand(), longest); s.Now() < end; s.run(50 * time.Millisecond) {
			s.areAllReady()
		}
	}
}

func TestLoneMemberGrowsToThree(t *testing.T) {
	t.Parallel()
	for _, order := range []struct {
		restartAt int
		isHidden  bool
	}{{0, false}, {1, false}, {1, true}, {2, false}, {2, true}} {
		t.Run(fmt.Sprintf("%+v", order), func(t *testing.T) {
			sim.Seeds(t, testenv.Size(1, 16), func(t *testing.T, seed uint64) {
				s := startLone(t, seed, 8)
				s.fill()
				s.grow(order.restartAt, order.isHidden)
				s.loseFirst(seed%2 == 0)
			})
		})
	}
}

func TestLoneMemberJoinsMembersThatHaveStartedWithoutIt(t *testing.T) {
	s := startLone(t, testenv.Seed(1), 8)
	s.fill()
	s.joinLate("n1", "n2")
	s.loseFirst(false)
	s.wantCounter("early")
}

// The first member does not own the only shard, so it waits neither for a replica nor for a shard to serve.
func TestLoneMemberPassesOnAShardThatItDoesNotOwn(t *testing.T) {
	s := startLone(t, testenv.Seed(1), 1)
	s.fill()
	s.copies = 2
	s.joinLate("n2", "n3")
	s.until(s.areAllReady)
	if owners := s.maps[s.first.ID()].Shards().Table().OwnersOf(0); slices.Contains(owners, s.first.ID()) {
		t.Fatalf("the owners are %q", owners)
	}
	s.loseFirst(false)
}

// joinLate stops the first member, and starts it again when two new ones are ready, and have added to the counter "early".
func (s *loneSite) joinLate(second, third string) {
	s.stop(s.first)
	s.candidates = 3
	s.hosts = append(s.hosts, s.Add(second), s.Add(third))
	private.Of(s.Cluster).SetSeedNodes([]int{0, 1, 2})
	s.until(func() bool { return hearsay.Ready(s.hosts[1]) == nil && hearsay.Ready(s.hosts[2]) == nil })
	s.check(s.stateOf(s.hosts[2]).Counters.Add("early", 1))
	s.run(time.Second)
	s.first.Start()
}

func (s *loneSite) fill() {
	for i := range deployedKeys {
		s.check(s.put(fmt.Sprint(i), "kept", 0))
	}
	s.check(s.stateOf(s.first).Counters.Add("kept", 1))
}

// loseFirst destroys the first member's disk at the instant at which all are ready, and checks what fill has written.
func (s *loneSite) loseFirst(returnsEmpty bool) {
	s.until(s.areAllReady)
	s.first.Crash()
	delete(s.disks, "n0")
	clear(nodeapi.Of(s.first).SimulatedDisk.Files)
	if returnsEmpty {
		s.first.Start()
	}
	s.use(s.hosts[1])
	for i := range deployedKeys {
		s.want(fmt.Sprint(i), "kept")
	}
	s.check(s.put("new", "written", 0))
	s.wantCounter("kept")
}

func (s *loneSite) wantCounter(key string) {
	if got := s.stateOf(s.client).Counters.Get(key); got != 1 {
		s.t.Errorf("the counter %q in the cluster state is %d, want 1", key, got)
	}
}
