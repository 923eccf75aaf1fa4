package sharded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func (c *mapCluster) create(key, value string, ttl time.Duration) (isCreated bool, err error) {
	c.in(c.client, func() { isCreated, err = c.words.Create(c.ctx, key, &word{Value: value}, ttl) })
	return isCreated, err
}

func (c *mapCluster) wantCreate(key, value string, ttl time.Duration, want bool) {
	c.t.Helper()
	if isCreated, err := c.create(key, value, ttl); isCreated != want || err != nil {
		c.t.Errorf("creating %q as %q gives %v, %v", key, value, isCreated, err)
	}
}

func TestMapCreateWritesOnlyAnAbsentKey(t *testing.T) {
	c := deployMap(t, 3, batched)
	c.wantCreate("k", "first", time.Minute, true)
	c.wantCreate("k", "first", time.Hour, false)
	c.wantCreate("k", "second", 0, false)
	c.want("k", "first")
	c.run(2 * time.Minute)
	c.wantCreate("k", "", 0, true) // after its expiry
	c.wantCreate("k", "beside an empty message", 0, false)
	c.check(c.remove("k"))
	c.wantCreate("k", "third", 0, true)
	c.want("k", "third")
	if isCreated, err := c.create("other", "v", -time.Second); isCreated || !errors.Is(err, hearsay.ErrNotCalled) {
		t.Errorf("a negative TTL gives %v, %v", isCreated, err)
	}
}

func TestRetriedCreateKnowsItsOwnWrite(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	holder := c.Node(c.words.Shards().Owner([]byte("k")))
	c.check(hearsay.Intercept(holder, func(ctx context.Context, _ hearsay.CallInfo, next func(context.Context) error) error {
		holder.After(1500*time.Microsecond, holder.Crash) // the replicas have the write, and their answers are on the way
		return next(ctx)
	}))
	if isCreated, err := c.create("k", "mine", 0); !isCreated || err != nil || holder.Running() {
		t.Errorf("got %v, %v", isCreated, err)
	}
	c.want("k", "mine")
}

func TestRetriedCreateClaimsNoEqualValueOfAnother(t *testing.T) {
	c := deployMap(t, 3, inMemory)
	c.check(c.put("k", "mine", 0))
	sh := c.services[c.words.Shards().Owner([]byte("k"))].shardOf("k")
	op := &operation{key: "k", id: 77, isWrite: true, mayHaveRun: true, isConditional: true}
	sh.noteApplied(op, sh.Get("k").Version)
	if sh.wasWrittenBy(op) {
		t.Error("a retry that has found the key counts as its creation")
	}
	op.hasMetCondition = true
	if sh.noteApplied(op, sh.Get("k").Version); !sh.wasWrittenBy(op) {
		t.Error("the creation is not remembered")
	}
	if c.check(c.put("k", "later", 0)); sh.wasWrittenBy(op) {
		t.Error("a later version counts as the creation")
	}
}

// Three writers create the same keys at once, while one member after another crashes or is cut off.
func TestOneOfManyCreatesAKeyUnderFaults(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := deployMap(t, 5, batched)
	var outcomes []map[string]error // for each key, by the value; nil means "created"
	errExists := errors.New("exists")
	running, isOver := 3, false
	for i := range running {
		c.client.Go(func() {
			value := fmt.Sprint("writer ", i)
			for key := 0; !isOver; key++ {
				isCreated, err := c.words.Create(c.ctx, fmt.Sprint(key), &word{Value: value}, 0)
				if err == nil && !isCreated {
					err = errExists
				}
				if key == len(outcomes) {
					outcomes = append(outcomes, map[string]error{})
				}
				outcomes[key][value] = err
			}
			running--
		})
	}
	random := hearsay.RuntimeOf(c.client).Rand()
	for range 40 {
		begun := len(outcomes)
		for len(outcomes) < begun+3 {
			c.run(10 * time.Millisecond)
		}
		c.run(time.Duration(random.Int64N(int64(10 * time.Millisecond))))
		owners := c.words.Shards().Owners([]byte(fmt.Sprint(len(outcomes))))
		if len(owners) == 0 {
			continue
		}
		down := time.Duration(1+random.IntN(15)) * time.Second
		if n := c.Node(owners[random.IntN(min(2, len(owners)))]); random.IntN(2) == 0 && n.Running() {
			n.CrashFor(down)
		} else {
			n.CutOff(down)
		}
	}
	isOver = true
	c.until(func() bool { return running == 0 })
	c.run(time.Minute)
	for key, byValue := range outcomes {
		stored := c.valueIn(c.words, fmt.Sprint(key))
		for value, err := range byValue {
			isRight := errors.Is(err, ErrUnconfirmed) || (err == nil) == (stored == value)
			if !isRight || err == errExists && stored == absent {
				t.Errorf("key %d is %q, and %s has got %v", key, stored, value, err)
			}
		}
	}
}

// The retry of the loser gives the key a new version, before that of the winner asks whether the key is its own.
func TestRaceOfCreatesHasAWinnerThroughAFailover(t *testing.T) {
	const keys = 60
	for crashAfter := 1500 * time.Microsecond; crashAfter < 4*time.Millisecond; crashAfter += time.Millisecond {
		c := deployMap(t, 3, inMemory)
		winners, running := make([]int, keys), 2*keys
		for key := range keys {
			for _, n := range c.hosts[:2] {
				n.Go(func() {
					isCreated, err := c.maps[n.ID()].Create(c.ctx, fmt.Sprint(key), &word{}, 0)
					if isCreated {
						winners[key]++
					} else if err != nil {
						t.Errorf("key %d: %v", key, err)
					}
					running--
				})
			}
		}
		c.run(crashAfter)
		c.hosts[2].Crash()
		c.until(func() bool { return running == 0 })
		if slices.Min(winners) != 1 || slices.Max(winners) != 1 {
			t.Errorf("after a crash at %v, the keys have the winners %v", crashAfter, winners)
		}
	}
}
