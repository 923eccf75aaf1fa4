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

	presencev1 "golden.test/presence/v1"
	"golden.test/seed"
)

// This file sends optional fields and oneofs through member state, cluster state and a map of a simulated cluster.

// member has the parts of one node.
type member struct {
	node   *sim.Node
	own    *presencev1.JobReplica
	market *presencev1.MarketState
	jobs   *sharded.Map[presencev1.Job]
	plans  *sharded.Map[wire.Struct]
}

// finish chooses another case of a stored job.
var finish = sharded.NewUpdate("finish", func(item *sharded.Item[presencev1.Job], _ *wire.Empty) (*wire.Empty, error) {
	item.Value.Result = &presencev1.Job_Text{Text: "done"}
	return nil, nil
})

func startMember(n *sim.Node) (m member, err error) {
	m.node = n
	if m.own, err = hearsay.Attach(n, presencev1.NewJobReplica()); err != nil {
		return m, err
	}
	store, err := clusterstate.Open(n, clusterstate.Config{})
	if err != nil {
		return m, err
	}
	m.market = presencev1.NewMarketState(store)
	group, err := quorum.Start(n, quorum.Config{Expect: 3})
	if err != nil {
		return m, err
	}
	m.jobs, err = sharded.StartMap[presencev1.Job](n, sharded.Config{Placement: placement.Config{Name: "jobs", Quorum: group}}, nil, finish)
	if err != nil {
		return m, err
	}
	m.plans, err = sharded.StartMap[wire.Struct](n, sharded.Config{Placement: placement.Config{Name: "plans", Quorum: group}}, nil)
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
	job := &presencev1.Job{Name: new("a"), Result: &presencev1.Job_Count{Count: 5}}
	const finished = `{"name":"a","text":"done"}`

	check(t, writer.own.Set(job))
	check(t, writer.own.Update(func(m *presencev1.Job) { m.Result = &presencev1.Job_Text{Text: "done"} }))
	for _, amount := range []int32{1, 3, 2} {
		check(t, writer.market.Dearest.Set(&presencev1.Offer{Price: new(int64(amount))}))
		check(t, writer.market.Longest.Set(&presencev1.Offer{End: &presencev1.Offer_Turns{Turns: amount}}))
	}
	check(t, writer.market.Brief.Set(&presencev1.Offer{End: &presencev1.Offer_Until{Until: wire.NewTimestamp(writer.node.Now().Add(time.Second))}}))
	var stored *presencev1.Job
	plan := &wire.Struct{Fields: map[string]*wire.Value{"plan": {Kind: &wire.Value_StringValue{StringValue: "pro"}}}}
	var mapErr error
	reader.node.Go(func() {
		ctx := context.Background()
		putErr := reader.jobs.Put(ctx, "key", job, 0)
		_, updateErr := finish.Call(ctx, reader.jobs, "key", nil)
		stored, mapErr = reader.jobs.Get(ctx, "key")
		mapErr = errors.Join(putErr, updateErr, mapErr, reader.plans.Put(ctx, "key", plan, 0))
		plan, err = reader.plans.Get(ctx, "key")
	})
	check(t, cluster.Run(time.Minute))
	check(t, errors.Join(mapErr, err))

	expectJSON(t, plan, `{"plan":"pro"}`)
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
