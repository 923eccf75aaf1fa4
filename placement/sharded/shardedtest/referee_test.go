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

func newScene(t *testing.T) scene {
	r := &run{size: 5, shards: 1, hasAccidents: true, Options: Options{Seed: testenv.Seed(0), Copies: 2, Keys: []string{"k"}}}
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
	s.until(r.referee.isRestored)
	return s
}

func (s scene) until(condition func() bool) {
	s.t.Helper()
	if err := s.cluster.Until(condition, finalTime); err != nil {
		s.t.Fatal(s.describe(err))
	}
}

func (s scene) owner(i int) *Member { return s.referee.accounts[0].owners[i].member }

func (s scene) other() *Member {
	return s.members(func(m *Member) bool { return m != s.owner(0) && m != s.owner(1) })[0]
}

// report lets a member that is no owner report missing data.
func (s scene) report() { s.referee.noteReport(s.other(), []int{0}) }

func TestExcuseNeedsFailuresOfAllCopiesAndReport(t *testing.T) {
	crash := func(s scene, members ...*Member) {
		for _, m := range members {
			s.faults.crash(m, time.Hour)
		}
	}
	for _, c := range []struct {
		name      string
		play      func(scene)
		isExcused bool
	}{
		{"both owners crash, with a report", func(s scene) { crash(s, s.owner(0), s.owner(1)); s.report() }, true},
		{"both owners crash, without a report", func(s scene) { crash(s, s.owner(0), s.owner(1)) }, false},
		{"a report alone", scene.report, false},
		{"one owner and another member crash", func(s scene) { crash(s, s.owner(0), s.other()); s.report() }, false},
		{"one owner crashes, and the other refuses a key", func(s scene) {
			s.referee.noteRefusal(s.owner(1), "k")
			crash(s, s.owner(0))
			s.report()
		}, true},
		{"the second owner crashes after the recovery", func(s scene) {
			second := s.owner(1)
			crash(s, s.owner(0))
			s.until(s.referee.isRestored)
			crash(s, second)
			s.report()
		}, false},
		{"an owner that is cut off declares the other one dead", func(s scene) {
			first, second := s.owner(0), s.owner(1)
			s.faults.cutOff(first, time.Hour)
			s.until(func() bool { m, _ := first.Node.View().Get(second.Node.ID()); return !m.Status.Live() })
			s.referee.noteReport(second, []int{0})
		}, false},
	} {
		s := newScene(t)
		c.play(s)
		s.referee.endExcuses()
		if got := len(s.history.excuses["k"]) > 0; got != c.isExcused {
			t.Errorf("%s: excused is %t: %v", c.name, got, s.describe(nil))
		}
	}
}
