package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seeds = flag.Int("seeds", 3, "number of seeds of each long simulation")

const simulatedShards = 64

// simulation is a simulated cluster of caches, with a client.
type simulation struct {
	*sim.Cluster
	t        *testing.T
	client   *sim.Node
	services map[string]*sharded.Service // of the latest process, by node ID
	owners   placementtest.OneOwner
	holders  placementtest.OneHolder
	// values has the last value of each key that was stored, and misses the keys that the
	// cache has lost.
	values map[string]string
	misses map[string]bool
	// slowest is the longest time of a request.
	slowest time.Duration
}

// simulate starts a cluster, and a client that sends requests all the time.
func simulate(t *testing.T, seed uint64) *simulation {
	s := simulateIdle(t, seed)
	s.client.Go(s.sendRequests)
	s.run(10 * time.Second) // all keys have values then
	return s
}

// simulateIdle starts a cluster and its client.
func simulateIdle(t *testing.T, seed uint64) *simulation {
	s := &simulation{t: t, services: map[string]*sharded.Service{}, values: map[string]string{}, misses: map[string]bool{}}
	var err error
	s.Cluster, err = sim.New(sim.Options{Nodes: 5, Seed: seed, Main: s.start, Config: withHTTP})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.client = s.Add("client")
	s.Always("one owner in each epoch", s.owners.Check)
	s.Always("one holder", s.holders.Check)
	s.until(s.isSettled)
	return s
}

// start starts a member as the program does, and adds it to the rules.
func (s *simulation) start(n *sim.Node) error {
	if n.ID() == "client" {
		return nil
	}
	member, err := start(n, n.Client(), placement.Config{Shards: simulatedShards}, leaseConfig{})
	if err != nil {
		return err
	}
	n.Handle(member)
	s.services[n.ID()] = member.service
	shards := member.service.Shards()
	s.owners.Add(shards)
	s.holders.Add(n, shards)
	return nil
}

// sendRequests sends random requests to random available members, as a load balancer does. Most of them
// read a key.
func (s *simulation) sendRequests() {
	for {
		key, method, value := fmt.Sprint("key-", s.Rand().IntN(100)), http.MethodGet, fmt.Sprint(s.Rand().Uint64())
		if s.values[key] == "" || s.Rand().IntN(10) == 0 {
			method = http.MethodPut
		}
		begin := s.Now()
		status, result := s.request(method, key, value)
		for status == 0 || status == http.StatusServiceUnavailable {
			status, result = s.request(method, key, value)
		}
		switch {
		case status == http.StatusNoContent:
			s.values[key] = value
		case status == http.StatusNotFound:
			s.misses[key] = true
		case status != http.StatusOK || result != s.values[key]:
			s.t.Errorf("%v: %s is %d %s, want %s", s.Now(), key, status, result, s.values[key])
		}
		s.slowest = max(s.slowest, s.Now()-begin)
		if s.client.Await(s.client.Context(10*time.Millisecond), func() bool { return false }) == nil {
			return
		}
	}
}

// request sends a request to a random available member. The status is 0 without an answer.
func (s *simulation) request(method, key, value string) (status int, result string) {
	var ids []string
	for m := range s.client.Members() {
		if m.ID != "client" && m.Available() {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) == 0 {
		return 0, ""
	}
	url := fmt.Sprintf("http://%s/keys/%s", ids[s.Rand().IntN(len(ids))], key)
	ctx, cancel := s.client.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(value))
	if err != nil {
		s.t.Error(err)
		return 0, ""
	}
	response, err := s.client.Client().Do(request)
	if err != nil {
		return 0, ""
	}
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

// isSettled reports whether each shard has a holder, and does not move.
func (s *simulation) isSettled() bool {
	held := 0
	for _, n := range s.Nodes() {
		service := s.services[n.ID()]
		if service == nil {
			continue
		}
		if !service.Shards().Table().Settled() {
			return false
		}
		for shard := range simulatedShards {
			if service.Shards().HoldsShard(shard) {
				held++
			}
		}
	}
	return held == simulatedShards
}

// owned returns the keys of which a node is the first or next owner.
func (s *simulation) owned(n *sim.Node) (keys []string) {
	for key := range s.values {
		if slices.Contains(s.services[n.ID()].Shards().Owners([]byte(key)), n.ID()) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (s *simulation) until(condition func() bool) {
	s.t.Helper()
	if err := s.Until(condition, time.Minute); err != nil {
		s.t.Fatal(err)
	}
}

func (s *simulation) run(d time.Duration) {
	s.t.Helper()
	if err := s.Run(d); err != nil {
		s.t.Fatal(err)
	}
}

// restart stops a member as the program does, and starts it again.
func (s *simulation) restart(n *sim.Node) {
	n.Go(func() {
		if err := n.Drain(n.Context(time.Minute)); err != nil {
			s.t.Error(err)
		}
		_ = n.LeaveAndWait(context.Background())
	})
	s.until(func() bool { return !n.Running() })
	n.Start()
	s.until(n.Joined)
}

func TestSimulatedRollingRestartLosesNothing(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, rollingRestart)
}

func rollingRestart(t *testing.T, seed uint64) {
	s := simulate(t, seed)
	for _, n := range s.Nodes()[:5] {
		s.restart(n)
	}
	s.until(s.isSettled)
	s.run(time.Second)
	if len(s.misses) > 0 || s.slowest > time.Second {
		t.Errorf("lost keys: %v, slowest request: %v", s.misses, s.slowest)
	}
}

func TestSimulatedValueHasUpToOneMebibyte(t *testing.T) {
	s := simulateIdle(t, testenv.Seed(1))
	var largest, larger int
	s.client.Go(func() {
		largest, _ = s.request(http.MethodPut, "key", strings.Repeat("x", 1<<20))
		larger, _ = s.request(http.MethodPut, "key", strings.Repeat("x", 1<<20+1))
	})
	if s.run(time.Minute); largest != http.StatusNoContent || larger != http.StatusRequestEntityTooLarge {
		t.Errorf("1 MiB gets the status %d, and one byte more %d", largest, larger)
	}
}

func TestSimulatedCrashLosesOnlyShardsOfMember(t *testing.T) { sim.Seeds(t, 1, crash) }

func crash(t *testing.T, seed uint64) {
	s := simulate(t, seed)
	crashed := s.Nodes()[2]
	owned := s.owned(crashed)
	crashed.Crash()
	s.run(20 * time.Second)
	for key := range s.misses {
		if !slices.Contains(owned, key) {
			s.t.Errorf("%s is lost, but another member had it", key)
		}
	}
	if len(s.misses) == 0 || s.slowest > 10*time.Second {
		s.t.Errorf("%d lost keys, slowest request: %v", len(s.misses), s.slowest)
	}
}

// While a member is paused, the others store new values for its keys. It must not bring back the old ones.
func TestSimulatedPauseLosesNoNewValue(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) { pause(t, seed, time.Duration(6+14*(seed%2))*time.Second) })
}

func pause(t *testing.T, seed uint64, d time.Duration) {
	s := simulate(t, seed)
	paused := s.Nodes()[seed%5]
	before := s.owned(paused)
	paused.Pause(d)
	s.run(40 * time.Second)
	s.until(s.isSettled)
	clear(s.misses)
	s.run(10 * time.Second) // sendRequests compares all values
	if len(before) == 0 || len(s.misses) > 0 {
		t.Errorf("of %d keys of the paused member, %v are lost", len(before), s.misses)
	}
}

// Random pauses and cuts overlap, and a rolling restart follows. Most keys are written only a few times, so
// that few losses are hidden by a later write.
func TestSimulatedFaultsLoseNoAcknowledgedWrite(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 1, randomFaults)
}

func randomFaults(t *testing.T, seed uint64) {
	s := simulateIdle(t, seed)
	var writes placementtest.Writes
	isWriting, writers, acknowledged := true, 0, 0
	for i := range 5 {
		writers++
		s.client.Go(func() {
			for n := 0; isWriting; n++ {
				key, value := fmt.Sprintf("key-%d-%d", i, s.Rand().IntN(20)), fmt.Sprint(n)
				end := writes.Begin(key, value)
				status, _ := s.request(http.MethodPut, key, value)
				if end(status == http.StatusNoContent); status == http.StatusNoContent {
					acknowledged++
				}
				_ = s.client.Await(s.client.Context(time.Second), func() bool { return false })
			}
			writers--
		})
	}
	s.Disturb(time.Minute, s.ofMember((*sim.Node).Pause), s.ofMember((*sim.Node).CutOff))
	s.run(70 * time.Second)
	if err := s.Until(func() bool { return s.Agreed() }, 9*time.Minute); err != nil { // a member that dies again and again stays out for up to 8 minutes
		t.Fatal(err)
	}
	s.until(func() bool { return s.Agreed() && s.isSettled() })
	for _, n := range s.Nodes()[:5] {
		s.restart(n)
	}
	isWriting = false
	s.until(func() bool { return writers == 0 && s.isSettled() })
	isRead := false
	s.client.Go(func() {
		for _, key := range writes.Keys() {
			_, value := s.request(http.MethodGet, key, "")
			if err := writes.Read(key, value); err != nil {
				t.Error(err)
			}
		}
		isRead = true
	})
	s.until(func() bool { return isRead })
	if acknowledged == 0 {
		t.Error("no write was acknowledged")
	}
}

func TestSimulatedWithManySeeds(t *testing.T) {
	testenv.Long(t)
	t.Run("rolling restart", func(t *testing.T) { sim.Seeds(t, *seeds, rollingRestart) })
	t.Run("crash", func(t *testing.T) { sim.Seeds(t, *seeds, crash) })
	t.Run("pause", func(t *testing.T) {
		sim.Seeds(t, max(5, *seeds), func(t *testing.T, seed uint64) { pause(t, seed, time.Duration(5+4*(seed%5))*time.Second) })
	})
	t.Run("random faults", func(t *testing.T) { sim.Seeds(t, *seeds, randomFaults) })
}

// ofMember makes a fault spare the client.
func (s *simulation) ofMember(fault func(*sim.Node, time.Duration)) func(*sim.Node, time.Duration) {
	return func(n *sim.Node, d time.Duration) {
		if n != s.client {
			fault(n, d)
		}
	}
}
