package sharded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// mixedSite is a deployment whose hosts can run different programs, each with a map of the same name.
type mixedSite struct {
	*deployment
	// program is for the next starts. maps and startErrs have the results.
	program   program
	maps      map[*sim.Node]any
	startErrs map[*sim.Node]error
}

type program func(*sim.Node, Config, Store) (any, *Service, error)

func programOf[T any, P hearsay.Message[T]](n *sim.Node, config Config, data Store) (any, *Service, error) {
	m, err := StartMap[T, P](n, config, data)
	if err != nil {
		return nil, nil, err
	}
	return m, m.s, nil
}

// newMixedSite starts three hosts with a map of words.
func newMixedSite(t *testing.T, kind storeKind) *mixedSite {
	s := &mixedSite{program: programOf[word], maps: map[*sim.Node]any{}, startErrs: map[*sim.Node]error{}}
	s.deployment = newDeployment(t, kind, setup{shards: 8})
	var err error
	s.Cluster, err = sim.New(sim.Options{
		Nodes: 3, SeedNodes: 3, Seed: testenv.Seed(1), Link: sim.Link{Latency: time.Millisecond}, Main: s.main,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.hosts = slices.Clone(s.Nodes())
	s.run(0)
	return s
}

func (s *mixedSite) main(n *sim.Node) error {
	if s.program == nil {
		return nil
	}
	config := Config{Placement: placement.Config{Name: "words", Shards: s.shards}, Cache: s.kind == inMemory}
	_, data, err := s.prepare(n, &config)
	s.maps[n], s.services[n.ID()], s.startErrs[n] = s.program(n, config, data)
	return err
}

func (s *mixedSite) addFour(p program) (added []*sim.Node) {
	s.program = p
	for _, id := range []string{"a", "b", "c", "d"} {
		added = append(added, s.Add(id))
	}
	s.run(0)
	return added
}

func (s *mixedSite) write(n *sim.Node, value string) {
	s.t.Helper()
	var err error
	s.in(n, func() {
		for i := 0; i < deployedKeys && err == nil; i++ {
			err = s.maps[n].(*wordMap).Put(context.Background(), fmt.Sprint("k", i), &word{Value: value}, 0)
		}
	})
	if err != nil {
		s.t.Fatalf("%v: %v", n, err)
	}
}

func (s *mixedSite) read(n *sim.Node, want string) {
	s.t.Helper()
	for i := range deployedKeys {
		var got *word
		var err error
		s.in(n, func() { got, err = s.maps[n].(*wordMap).Get(context.Background(), fmt.Sprint("k", i)) })
		if err != nil || got.Value != want {
			s.t.Fatalf("%v reads k%d as %v, %v, want %q", n, i, got, err, want)
		}
	}
}

// wantRefused checks that a host with a map of numbers can neither read nor write, and has no data.
func (s *mixedSite) wantRefused(n *sim.Node, text string) {
	s.t.Helper()
	counts := s.maps[n].(*Map[wire.Int64Value])
	var errs [2]error
	s.in(n, func() { _, errs[0] = counts.Get(context.Background(), "k0") })
	s.in(n, func() { errs[1] = counts.Put(context.Background(), "k0", &wire.Int64Value{Value: 7}, 0) })
	for _, err := range errs {
		if !errors.Is(err, hearsay.ErrNotCalled) || !strings.Contains(err.Error(), text) {
			s.t.Fatalf("%v: got %v, want a refusal with %q", n, err, text)
		}
	}
	if len(s.disks[n.ID()].store) > 0 {
		s.t.Fatalf("%v has got replicas", n)
	}
}

func inMemoryAndOnDisk(t *testing.T, test func(*testing.T, *mixedSite)) {
	for _, kind := range []storeKind{inMemory, batched} {
		t.Run(string(kind), func(t *testing.T) { test(t, newMixedSite(t, kind)) })
	}
}

func TestTwoGroupsKeepTheirDataAndTheRemedyKeepsTheOlder(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	inMemoryAndOnDisk(t, func(t *testing.T, s *mixedSite) {
		s.write(s.hosts[0], "old")
		young := s.addFour(nil)
		s.run(3 * time.Second)
		s.Split(young)
		s.run(30 * time.Second)
		s.program = programOf[word]
		for _, n := range young {
			if err := s.main(n); err != nil {
				t.Fatal(err)
			}
		}
		s.run(5 * time.Second)
		s.in(young[0], func() { // they know of the first group, so only an operator gives them a second one
			if err := s.groups[young[0].ID()].Recover(young[0].Context(time.Minute)); err != nil {
				t.Error(err)
			}
		})
		s.write(young[0], "young")
		s.Heal()
		s.until(func() bool { return s.Agreed() })
		s.run(15 * time.Second)
		s.read(s.hosts[1], "old")
		s.read(young[1], "young")
		s.write(s.hosts[0], "older")
		s.write(young[0], "younger")

		s.expectFinding("quorum_conflict", "stop a, b, c, d, delete quorum.db in their data directories, move their sharded stores aside")
		for _, n := range young {
			s.stop(n)
			clear(nodeapi.Of(n).SimulatedDisk.Files)
			delete(s.disks, n.ID())
		}
		forAll(young, (*sim.Node).Start)
		s.hosts = append(s.hosts, young...)
		s.settle()
		s.read(young[0], "older")
	})
}

// A message can be faster than the state that shows the identity of its sender.
func TestMessagesOfAnotherIdentityAreRefused(t *testing.T) {
	s := newMixedSite(t, inMemory)
	s.write(s.hosts[0], "old")
	stranger := s.addFour(programOf[wire.Int64Value])[0]
	s.run(5 * time.Second)
	wants := map[*sim.Node]string{s.hosts[0]: "is in the quorum", stranger: "refuses the type"}
	for _, n := range []*sim.Node{s.hosts[0], stranger} {
		want := wants[n]
		from := s.services[n.ID()]
		to, lineage := from.topology.Load().member("n1"), from.binding.groupLineage.Load()
		if n != stranger {
			lineage++
		}
		var errs [3]error
		s.in(n, func() {
			from.binding.groupLineage.Store(lineage)
			_, errs[0] = from.calls.sendSync(n.Context(time.Second), to, &shardedv1.Sync{HasSet: true})
			from.binding.groupLineage.Store(lineage)
			errs[1] = from.newKeyRequest(&shardedv1.KeyCall{Method: deleteMethod}).send(n.Context(time.Second), to, &shardedv1.Operation{})
			from.binding.groupLineage.Store(lineage)
			errs[2] = sendEmptyHTTPCall(n.Context(time.Second), from, to)
		})
		for _, err := range errs {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %q", n, err, want)
			}
		}
	}
}

func TestMapOfAnotherTypeStaysOut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inMemoryAndOnDisk(t, func(t *testing.T, s *mixedSite) {
		s.write(s.hosts[0], "old")
		wrong := s.addFour(programOf[wire.Int64Value])
		for _, n := range wrong {
			s.wantRefused(n, "field 1 as string instead of int64")
			s.read(s.hosts[0], "old")
			s.run(3 * time.Second)
		}
		if found := s.finding(wrong[0], kindMismatch); !strings.Contains(found, `"words" has values of another type on n0, n1, n2`) {
			t.Errorf("the finding is %q", found)
		}
		s.hosts[2].Crash()
		s.write(s.hosts[0], "new")
		s.stop(wrong[1])
	})
}

func TestOneOfTwoTypesThatStartTogetherGetsTheMap(t *testing.T) {
	s := newMixedSite(t, batched)
	s.program = programOf[wire.Int64Value]
	wrong := s.Add("a")
	s.write(s.hosts[0], "old")
	s.wantRefused(wrong, "another type")
}

func TestMapOfAnotherTypeBeginsNothingWhileTheDisksAreAway(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for kind, refusal := range map[storeKind]string{inMemory: "another type", batched: "waits for the data"} {
		s := newMixedSite(t, batched)
		s.write(s.hosts[0], "old")
		s.kind = kind
		wrong := s.addFour(programOf[wire.Int64Value])
		s.run(5 * time.Second)
		for _, n := range s.hosts {
			s.services[n.ID()].shards.Close()
		}
		s.run(10 * time.Second)
		s.wantRefused(wrong[0], refusal)
		s.kind, s.program = batched, programOf[word]
		forAll(s.hosts, (*sim.Node).Restart)
		s.run(10 * time.Second)
		s.read(s.hosts[0], "old")
	}
}

func TestStoreKnowsItsType(t *testing.T) {
	s := newMixedSite(t, batched)
	n := s.hosts[0]
	s.write(n, "old")
	restartWith := func(p program) error {
		s.program = p
		n.Restart()
		s.run(10 * time.Second)
		return s.startErrs[n]
	}
	err := restartWith(programOf[wire.Int64Value])
	if err == nil || !strings.Contains(err.Error(), "the Store has values of another type") {
		t.Fatalf("got %v", err)
	}

	// A Store without a type does not take that of a program which the others refuse.
	var note shardedv1.MemberNote
	notes := s.disks[n.ID()].notes
	err = note.Unmarshal(notes[memberNoteName])
	note.ValueType = nil
	notes[memberNoteName] = note.AppendTo(nil)
	err = cmp.Or(err, restartWith(programOf[wire.Int64Value]))
	s.expectFinding(kindMismatch, "another type")

	// This type has other names, and one more field.
	if err = cmp.Or(err, restartWith(programOf[wire.Any])); err != nil {
		t.Fatal(err)
	}
	s.settle()
	s.read(s.hosts[1], "old")
}
