package shardedtest

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

type emptyStore struct{}

func (emptyStore) Save(string) ([]byte, error) { return nil, nil }
func (emptyStore) Load(string, []byte) error   { return nil }

// scene is a run without load and random faults: five members, and one shard with two copies.
type scene struct {
	*run
	t *testing.T
}

func newScene(t *testing.T, isCache bool) scene {
	r := &run{size: 5, shards: 1, isCache: isCache, hasAccidents: true, Options: Options{Seed: testenv.Seed(0), Copies: 2, Keys: []string{"k"}}}
	r.Start = func(m *Member) (Client, error) {
		_, err := m.Start(emptyStore{})
		return func(context.Context, Operation) (string, error) { return "", nil }, err
	}
	r.rand = rand.New(rand.NewPCG(r.Seed, 0))
	r.prepare()
	r.link = sim.Link{Latency: time.Millisecond}
	if err := r.open(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.cluster.Close)
	s := scene{r, t}
	s.restore()
	return s
}

func (s scene) restore() {
	s.t.Helper()
	if _, err := s.recover(); err != nil {
		s.t.Fatal(s.describe(err))
	}
}

func (s scene) owner(i int) *Member { return s.referee.owners[0][i].member }

func (s scene) other() *Member {
	return s.members(func(m *Member) bool { return m != s.owner(0) && m != s.owner(1) })[0]
}

func (s scene) crash(members ...*Member) {
	for _, m := range members {
		s.faults.crash(m, time.Hour)
	}
}

func (s scene) accept() { s.referee.acceptedAt = s.now() }

func TestReportOfMissingDataIsExcusedOrFails(t *testing.T) {
	disturb := func(s scene, i int) { s.referee.noteHarm(s.owner(i).host, disturbed) }
	for _, c := range []struct {
		name               string
		play               func(scene)
		isCache, isExcused bool
	}{
		{"no fault", scene.accept, true, false},
		{"both owners of a cache are disturbed", func(s scene) { disturb(s, 0); disturb(s, 1) }, true, true},
		{"one owner of a cache and another member crash", func(s scene) { s.crash(s.owner(0), s.other()) }, true, false},
		{"the second owner of a cache crashes after the recovery", func(s scene) {
			second := s.owner(1)
			s.crash(s.owner(0))
			s.restore()
			s.crash(second)
		}, true, false},
		{"both owners crash", func(s scene) { s.crash(s.owner(0), s.owner(1)) }, false, false},
		{"both owners crash, and the loss is accepted", func(s scene) { s.crash(s.owner(0), s.owner(1)); s.accept() }, false, true},
		{"one owner crashes while the other is disturbed", func(s scene) { disturb(s, 1); s.crash(s.owner(0)); s.accept() }, false, true},
		{"one owner crashes before the other is disturbed", func(s scene) { s.crash(s.owner(0)); disturb(s, 1); s.accept() }, false, false},
		{"all members are partitioned", func(s scene) { s.faults.partition(s.owner(0), time.Hour); s.accept() }, false, false},
		{"no Store is destroyed", func(s scene) { disturb(s, 0); disturb(s, 1); s.accept() }, false, false},
		{"all members stop", func(s scene) {
			for _, m := range s.members(anyMember) {
				s.faults.stop(m)
			}
		}, false, true},
	} {
		s := newScene(t, c.isCache)
		c.play(s)
		if len(s.history.excuses) > 0 {
			t.Errorf("%s: excused without a report", c.name)
		}
		s.referee.noteReport(s.other(), []int{0})
		if got := len(s.history.excuses["k"]) > 0; got != c.isExcused || got != (s.referee.falseReport == nil) {
			t.Errorf("%s: excused is %t: %v", c.name, got, s.describe(s.referee.falseReport))
		}
	}
}
