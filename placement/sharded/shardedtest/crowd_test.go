package shardedtest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestFewCrowds(t *testing.T) {
	testenv.Slow(t)
	checkCrowds(t, 0, 3)
}

func TestManyCrowds(t *testing.T) {
	testenv.Long(t)
	checkCrowds(t, *firstLife, *lives)
}

func checkCrowds(t *testing.T, first, count uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	var sum shardedtest.Summary
	for i := range count {
		seed := testenv.Seed(first + i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) { sum = add(sum, playCrowd(t, seed)) })
	}
	t.Logf("%d seeds: %+v", count, sum)
}

// crowd is a Map whose members make bursts of requests, so that these travel in batches. Some requests are slow, and some callers
// give up. Members restart as planned, or meet one fault after the other:
//
//   - Each key is linearizable, also under conditional writes, and as ranges show it.
//   - A change feed never goes back, and has the content of the map once the requests have ended (crowd_readers_test.go).
//   - An export is of one instant (crowd_export_test.go).
//   - No request with a patient caller fails during a planned restart.
//   - Soon after a fault, each key is served.
type crowd struct {
	*sim.Cluster
	t        *testing.T
	history  *shardedtest.History
	isOnDisk bool
	link     sim.Link
	// members has the latest process of each node.
	members map[*sim.Node]*crowdMember
	// isBusy is true while the members make requests, and isPlanned while those must succeed.
	isBusy, isPlanned bool
	// lastRound is the latest that the whole chain of the exports is known to have.
	lastRound int64
}

type crowdMember struct {
	*sim.Node
	texts *sharded.Map[wire.StringValue]
	// open counts its requests.
	open int
	// isReady is true from the end of its start until its stop begins.
	isReady bool
	// followed is what its change feed has yielded.
	followed map[string]string
}

const (
	crowdKeys    = 24
	maxCrowdOpen = 12
)

var appendToText = sharded.NewUpdate("append", func(item *sharded.Item[wire.StringValue], word *wire.StringValue) (*wire.Empty, error) {
	item.Value = &wire.StringValue{Value: item.Value.GetValue() + word.Value}
	return nil, nil
})

func playCrowd(t *testing.T, seed uint64) shardedtest.Summary {
	c := &crowd{t: t, isOnDisk: seed%2 == 0, members: map[*sim.Node]*crowdMember{}}
	c.link = sim.Link{Latency: []time.Duration{time.Millisecond / 10, time.Millisecond, 10 * time.Millisecond}[seed/2%3]}
	c.link.Spread = c.link.Latency
	var err error
	c.Cluster, err = sim.New(sim.Options{
		Nodes: 3 + int(seed/6%3), Seed: seed, Link: c.link, Main: c.start,
		Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
	})
	c.check(err)
	defer c.Close()
	c.history = shardedtest.HistoryOf(c.Cluster)
	c.recover()
	for range *episodes {
		c.isBusy = true
		c.check(c.Run(draw.Below(c.Rand(), time.Second)))
		c.playEpisode(draw.One(c.Rand(), c.Nodes()...))
		c.check(c.Run(time.Second))
		c.recover()
	}
	summary, err := c.history.Check()
	c.check(err)
	return summary
}

func (c *crowd) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *crowd) start(n *sim.Node) (err error) {
	m := &crowdMember{Node: n}
	c.members[n] = m
	var store sharded.Store
	if c.isOnDisk {
		store, err = diskstore.OpenIn(n, "texts")
	}
	_, quorumErr := quorum.Start(n, quorum.Config{Expect: 3})
	if err := errors.Join(err, quorumErr, hearsay.Intercept(n, m.delaySome)); err != nil {
		return err
	}
	m.texts, err = sharded.StartMap[wire.StringValue](n, sharded.Config{Placement: placement.Config{Shards: 8}}, store, appendToText, raiseText)
	if err != nil {
		return err
	}
	n.Go(func() { m.isReady = m.texts.Shards().WaitSettled(context.Background()) == nil })
	n.Go(func() { c.follow(m) })
	var next func()
	next = func() {
		n.After(draw.Below(n.Rand(), 400*time.Millisecond), next)
		for i := n.Rand().IntN(maxCrowdOpen); i > 0 && c.isBusy && m.isReady && m.open < maxCrowdOpen; i-- {
			c.sendAny(m)
		}
	}
	next()
	return nil
}

// delaySome is an interceptor that makes some requests slower than their batches.
func (m *crowdMember) delaySome(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
	if call.Incoming && draw.OneIn(m.Rand(), 8) {
		_ = m.WaitSignal(m.Context(draw.Between(m.Rand(), time.Millisecond, 100*time.Millisecond)), nil)
	}
	return next(ctx)
}

func (c *crowd) sendAny(m *crowdMember) {
	if draw.OneIn(m.Rand(), 150) {
		c.sendExport(m, c.isPlanned)
		return
	}
	if draw.OneIn(m.Rand(), 60) {
		c.sendRange(m, c.isPlanned)
		return
	}
	number, kinds := m.Rand().IntN(crowdKeys), []shardedtest.Kind{shardedtest.Read, shardedtest.Append}
	if number%3 > 0 { // the others only grow, so that no later write hides a loss
		kinds = append(kinds, shardedtest.Read, shardedtest.Put, shardedtest.Delete)
	}
	ctx, mustSucceed := context.Background(), c.isPlanned
	if draw.OneIn(m.Rand(), 30) {
		ctx, mustSucceed = m.Context(draw.Between(m.Rand(), time.Millisecond/10, 30*time.Millisecond)), false
	}
	c.send(ctx, m, draw.One(m.Rand(), kinds...), fmt.Sprint("k", number), mustSucceed)
}

func (c *crowd) send(ctx context.Context, m *crowdMember, kind shardedtest.Kind, key string, mustSucceed bool) {
	m.open++
	m.Go(func() {
		err := c.history.Do(m.ID(), kind, key, func(op shardedtest.Operation) (string, error) { return m.do(ctx, op) })
		m.open--
		if err != nil && mustSucceed && !errors.Is(err, sharded.ErrConflict) {
			c.t.Errorf("%v: the %v of %s at %v has failed: %v", c.Now(), kind, key, m, err)
		}
	})
}

func (m *crowdMember) do(ctx context.Context, op shardedtest.Operation) (string, error) {
	if (op.Kind == shardedtest.Append || op.Kind == shardedtest.Delete) && draw.OneIn(m.Rand(), 3) {
		return "", m.doIfUnchanged(ctx, op)
	}
	word := &wire.StringValue{Value: op.Word}
	switch op.Kind {
	case shardedtest.Put:
		return "", m.texts.Put(ctx, op.Key, word, 0)
	case shardedtest.Delete:
		return "", m.texts.Delete(ctx, op.Key)
	case shardedtest.Append:
		_, err := appendToText.Call(ctx, m.texts, op.Key, word)
		return "", err
	}
	values, err := m.texts.GetMany(ctx, []string{op.Key})
	return values[op.Key].GetValue(), err
}

// doIfUnchanged reads a key, and then writes it on a condition. A write in between would be lost by an append that ignores that.
func (m *crowdMember) doIfUnchanged(ctx context.Context, op shardedtest.Operation) error {
	item, err := m.texts.GetItem(ctx, op.Key)
	switch {
	case err != nil && err != sharded.ErrNotFound:
		return errors.Join(err, hearsay.ErrNotCalled)
	case op.Kind == shardedtest.Delete:
		err = m.texts.DeleteIf(ctx, op.Key, item.Version)
	default:
		_, err = m.texts.PutIf(ctx, op.Key, &wire.StringValue{Value: item.Value.GetValue() + op.Word}, 0, item.Version)
	}
	if err == sharded.ErrConflict {
		return errors.Join(err, hearsay.ErrNotCalled)
	}
	return err
}

func (c *crowd) playEpisode(n *sim.Node) {
	if draw.OneIn(c.Rand(), 3) {
		c.restart(c.members[n])
		return
	}
	d := draw.Between(c.Rand(), 10*time.Millisecond, 12*time.Second)
	draw.One(c.Rand(), (*sim.Node).CrashFor, (*sim.Node).Pause, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, c.losePackets)(n, d)
	c.check(c.Run(d))
}

func (c *crowd) losePackets(n *sim.Node, d time.Duration) {
	setLinks := func(link sim.Link) {
		for _, other := range c.Nodes() {
			if other != n {
				c.SetLink(n, other, link)
				c.SetLink(other, n, link)
			}
		}
	}
	lossy := c.link
	lossy.Loss = 0.3
	setLinks(lossy)
	c.At(c.Now()+d, func() { setLinks(c.link) })
}

// restart stops a member as a service does, and starts it again.
func (c *crowd) restart(m *crowdMember) {
	c.awaitRest()
	c.isBusy, c.isPlanned = true, true
	m.Go(func() {
		err := m.Drain(context.Background())
		m.isReady = false
		err = errors.Join(err, m.Await(context.Background(), func() bool { return m.open == 0 }))
		if err := errors.Join(err, m.LeaveAndWait(context.Background())); err != nil {
			c.t.Errorf("the stop of %v: %v", m, err)
		}
	})
	c.check(c.Until(func() bool { return !m.Running() }, time.Minute))
	m.Start()
	c.check(c.Until(func() bool { return c.members[m.Node] != m && c.members[m.Node].isReady }, time.Minute))
}

// awaitRest ends the bursts, and waits until all members are ready and have no requests.
func (c *crowd) awaitRest() {
	c.isBusy, c.isPlanned = false, false
	isRestless := func(n *sim.Node) bool { m := c.members[n]; return m == nil || !n.Running() || !m.isReady || m.open > 0 }
	c.check(c.Until(func() bool { return !slices.ContainsFunc(c.Nodes(), isRestless) }, servedLimit))
}

// recover waits until each shard has its three replicas again, and reads all keys.
func (c *crowd) recover() {
	c.awaitRest()
	c.check(c.Until(func() bool { return c.Agreed() }, servedLimit))
	c.check(c.Run(45 * time.Second)) // longer than an evicted member stays out of an in-sync set
	m := c.members[draw.One(c.Rand(), c.Nodes()...)]
	for i := range crowdKeys {
		c.send(context.Background(), m, shardedtest.Read, fmt.Sprint("k", i), true)
	}
	c.awaitRest()
	c.checkFeeds(m)
}
