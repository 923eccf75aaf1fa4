package shardedtest_test

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// program is what a process of a life runs.
type program struct {
	*host
	state   *clusterstate.Store
	group   *quorum.Group
	store   sharded.Store
	service *sharded.Service
	// requests counts those that the clients have open here.
	requests              int
	isSettled, isStopping bool
}

func (p *program) runs() bool { return p != nil && p.host.program == p && p.Running() }

func (p *program) main() {
	switch err := p.open(); {
	case err == nil:
		p.isSettled = p.service.Shards().WaitSettled(context.Background()) == nil
	case p.isStopping:
	case p.fault.hasFailed:
		p.l.after(0, func() { p.crash(time.Second) })
	default:
		p.l.fail("%v cannot start: %v", p, err)
	}
}

func (p *program) open() (err error) {
	l := p.l
	if l.hasClusterState {
		if p.state, err = clusterstate.Open(p.Node, clusterstate.Config{}); err != nil {
			return err
		}
	}
	quorumDelay, serviceDelay := l.anyPartDelays()
	p.delay(quorumDelay)
	if l.oneIn(3) {
		p.spendStartTime()
	}
	if p.group, err = quorum.Start(p.Node, quorum.Config{Expect: l.size, Ephemeral: l.isEphemeral}); err != nil {
		return err
	}
	if l.oneIn(2) { // otherwise within sharded.Start
		p.spendStartTime()
	}
	p.delay(serviceDelay - quorumDelay)
	p.store = newStore(p)
	p.service, err = sharded.Start(p.Node, p.config(), p.store)
	for kind := shardedtest.Read; kind <= shardedtest.Delete && err == nil; kind++ {
		err = methodFor(kind).Handle(p.service, func(_ context.Context, key string, word *wire.BytesValue) (*wire.BytesValue, error) {
			text, err := p.handle(kind, key, word.Value)
			return &wire.BytesValue{Value: text}, err
		})
	}
	return err
}

// config leaves each setting unset that the life does not need.
func (p *program) config() sharded.Config {
	l := p.l
	config := sharded.Config{
		Placement: placement.Config{Shards: l.shards},
		Timeout:   l.timeout,
		Cache:     l.isCache,
		OnMissingData: func(shards []int) {
			if !l.hasLostMemory {
				l.fail("%v misses the data of the shards %v", p, shards)
			}
		},
	}
	if l.copies != replicas {
		config.Placement.Copies = l.copies
	}
	if l.hasLifetimes {
		config.Lifetime = func(string, []byte) time.Duration { return keyLifetime }
	}
	if l.hasMassExpiry {
		config.Lifetime = lifetimeInValue
	}
	return config
}

// anyPartDelays returns the times from the start of a node to those of its parts.
func (l *life) anyPartDelays() (quorum, service time.Duration) {
	if !l.isOrchestrated {
		return 0, 0
	}
	service = draw.One(l.random, 0, 0, l.upTo(3*time.Second), l.upTo(maxPartDelay))
	return draw.One(l.random, 0, l.upTo(service), service), service
}

func (p *program) spendStartTime() {
	d := p.startTime
	p.startTime = 0
	p.delay(d)
}

func (p *program) delay(d time.Duration) {
	if d > 0 {
		p.sleep(d)
	}
}

func methodFor(kind shardedtest.Kind) sharded.Method[wire.BytesValue, wire.BytesValue] {
	method := sharded.ByKey(hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("texts/" + kind.String()))
	if kind == shardedtest.Read {
		return method.ReadOnly()
	}
	return method
}

func (p *program) handle(kind shardedtest.Kind, key string, word []byte) ([]byte, error) {
	switch kind {
	case shardedtest.Put:
		return nil, p.store.Load(key, word)
	case shardedtest.Delete:
		return nil, p.store.Load(key, nil)
	}
	text, err := p.store.Save(key)
	if err != nil || kind == shardedtest.Read {
		return text, err
	}
	return nil, p.store.Load(key, slices.Concat(text, word))
}

func (p *program) call(op shardedtest.Operation) (string, error) {
	text, err := methodFor(op.Kind).Call(context.Background(), p.service, op.Key, &wire.BytesValue{Value: []byte(op.Word)})
	if err != nil {
		return "", err
	}
	return string(text.Value), nil
}

func (p *program) setHealth(health hearsay.Health) {
	if p.runs() && !p.isStopping {
		_ = p.SetHealth(health) // it fails only without a process
	}
}

func (p *program) shutDown() {
	if p.l.isTroubled && !p.l.oneIn(3) {
		_ = stopping.Stop(p.Node, gracePeriod) // as an agent does; a rollout does not see the result
		return
	}
	stepContext := func() context.Context { return p.Context(stopTime) }
	if p.l.isOrchestrated {
		whole := p.Context(gracePeriod)
		stepContext = func() context.Context { return whole }
	}
	err := cmp.Or(
		p.Drain(stepContext()),
		p.Await(stepContext(), func() bool { return p.requests == 0 }),
		p.LeaveAndWait(stepContext()),
	)
	if err != nil && p.l.clients.mustSucceed {
		p.l.fail("the planned stop of %v has failed: %v", p, err)
	}
}
