package presence

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"

	"golden.test/presence/byvalue"
	"golden.test/seed"
)

// This file sends values without flags through member state, cluster state and a map of a simulated cluster.

// member has the parts of one node.
type member struct {
	node   *sim.Node
	own    *byvalue.JobReplica
	market *byvalue.MarketState
	jobs   *sharded.Map[byvalue.Job]
}

// finish chooses another case of a stored job.
var finish = sharded.NewUpdate("finish", func(item *sharded.Item[byvalue.Job], _ *wire.Empty) (*wire.Empty, error) {
	item.Value.Text = "done"
	return nil, nil
})

func startMember(n *sim.Node) (m member, err error) {
	m.node = n
	if m.own, err = hearsay.Attach(n, byvalue.NewJobReplica()); err != nil {
		return m, err
	}
	store, err := clusterstate.Open(n, clusterstate.Config{})
	if err != nil {
		return m, err
	}
	m.market = byvalue.NewMarketState(store)
	group, err := quorum.Start(n, quorum.Config{Expect: 3})
	if err != nil {
		return m, err
	}
	m.jobs, err = sharded.StartMap[byvalue.Job](n, sharded.Config{Placement: placement.Config{Name: "jobs", Quorum: group}}, nil, finish)
	return m, err
}

func TestAssignedValuesReachOtherMembers(t *testing.T) {
	var members []member
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: seed.Shifted(t, 1), Main: func(n *sim.Node) error {
		m, err := startMember(n)
		members = append(members, m)
		return err
	}})
	check(t, err)
	defer cluster.Close()
	check(t, cluster.Run(time.Minute))
	writer, reader := members[0], members[1]
	job := &byvalue.Job{Name: "a", Count: 5}
	const finished = `{"name":"a","text":"done"}`

	check(t, writer.own.Set(job))
	check(t, writer.own.Update(func(m *byvalue.Job) { m.Text = "done" }))
	for _, amount := range []int32{1, 3, 2} {
		check(t, writer.market.Dearest.Set(&byvalue.Offer{Price: int64(amount)}))
		check(t, writer.market.Longest.Set(&byvalue.Offer{Turns: amount}))
	}
	check(t, writer.market.Brief.Set(&byvalue.Offer{Until: wire.NewTimestamp(writer.node.Now().Add(time.Second))}))
	var stored *byvalue.Job
	var mapErr error
	reader.node.Go(func() {
		ctx := context.Background()
		putErr := reader.jobs.Put(ctx, "key", job, 0)
		_, updateErr := finish.Call(ctx, reader.jobs, "key", nil)
		stored, mapErr = reader.jobs.Get(ctx, "key")
		mapErr = errors.Join(putErr, updateErr, mapErr)
	})
	check(t, cluster.Run(time.Minute))
	check(t, mapErr)

	expectJSON(t, stored, finished)
	published, _ := reader.own.Of(writer.node.ID())
	expectJSON(t, published, finished)
	dearest, _ := reader.market.Dearest.Get()
	expectJSON(t, dearest, `{"price":"3"}`)
	longest, _ := reader.market.Longest.Get()
	expectJSON(t, longest, `{"turns":3}`)
	if brief, ok := reader.market.Brief.Get(); ok {
		t.Errorf("%+v has not expired", brief)
	}
}
