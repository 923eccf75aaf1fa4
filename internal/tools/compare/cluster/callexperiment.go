package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// callPlan describes which messages a cluster sends.
type callPlan struct {
	// Broadcasts is the number of messages to all whose traffic is measured, after the first one.
	Broadcasts int
	// Age is the minimum time between the last join and the first of these messages.
	Age time.Duration
	// Queries is the number of queries to all, one after the other.
	Queries int
	// Burst is the number of messages to all that begin at once, from all nodes.
	Burst int
	// Singles is the number of messages of each size to one member, one after the other.
	Singles int
}

// The sizes of messages.
const (
	smallBytes     = 100
	broadcastBytes = 300
	largeBytes     = 10_000
)

// callLimit is the maximum time for which messages are awaited.
const callLimit = 10 * time.Second

// establishedAge is the age from which a node of hearsay is no longer new. A new node adds its record to each
// call. An established one probes a member that it has never heard before it calls it.
const establishedAge = 11 * time.Second

// callExperiment is a cluster whose nodes send messages.
type callExperiment struct {
	*experiment
	// arrivals counts the messages at all nodes. lastArrival is the time of the last one since startedAt.
	arrivals, lastArrival atomic.Int64
	startedAt             time.Time
	// arrived has an element after an arrival.
	arrived chan struct{}
}

// runCalls starts the nodes of an experiment and measures their messages.
func runCalls(cluster *experiment) error {
	e := &callExperiment{experiment: cluster, startedAt: time.Now(), arrived: make(chan struct{}, 1)}
	idle := currentFootprint()
	if err := e.startNodes(); err != nil {
		return err
	}
	defer crash(e.nodes)
	if err := e.listen(); err != nil {
		return err
	}
	if e.Calls.Broadcasts > 0 {
		if err := e.traffic(idle); err != nil {
			return err
		}
	}
	if e.Calls.Queries > 0 {
		e.queries()
	}
	if e.Calls.Singles > 0 {
		if err := errors.Join(e.singles(smallCall, smallBytes), e.singles(largeCall, largeBytes)); err != nil {
			return err
		}
	}
	if e.Calls.Burst > 0 {
		e.burst() // the last step, because serf goes on sending
	}
	return nil
}

// listen makes all nodes take messages, and waits until they see each other.
func (e *callExperiment) listen() error {
	for _, n := range e.nodes {
		if err := n.member.(receiver).listen(e.arrive); err != nil {
			return err
		}
		// Gossip can miss a node of serf, which then waits a minute or more for its next exchange of all state.
		if m, ok := n.member.(*serfMember); ok && !m.seesAll(e.Size) {
			m.join(e.nodes[0].address())
		}
	}
	took := await(time.Now(), joinLimit, conditions(e.nodes, func(m member) bool { return m.seesAll(e.Size) }))
	if benchreport.Percentile(took, 100) == never {
		return fmt.Errorf("not all nodes see each other after %v", joinLimit)
	}
	return nil
}

func (e *callExperiment) arrive() {
	e.lastArrival.Store(int64(time.Since(e.startedAt)))
	e.arrivals.Add(1)
	select {
	case e.arrived <- struct{}{}:
	default:
	}
}

// awaitArrivals waits until e.arrivals has reached a count, and reports whether that was before the end of ctx.
func (e *callExperiment) awaitArrivals(ctx context.Context, count int) bool {
	for e.arrivals.Load() < int64(count) {
		select {
		case <-e.arrived:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// traffic measures the bytes of the first message of a node to all members, and those of further messages.
func (e *callExperiment) traffic(idle footprint) error {
	established := time.After(e.Calls.Age)
	e.settle()
	<-established
	e.quiet(idle)
	// The first node is the seed, which has heard all members.
	from := e.nodes[len(e.nodes)/2].member.(broadcaster)
	return errors.Join(e.broadcast(firstCallBytes, from, 1), e.broadcast(laterCallBytes, from, e.Calls.Broadcasts))
}

// broadcast sends messages one after the other. It measures the UDP payload of all nodes for each delivery to
// another member, as a multiple of the message.
func (e *callExperiment) broadcast(m metric, from broadcaster, count int) (failed error) {
	e.arrivals.Store(0)
	_, bytes := e.cost(func() {
		ctx, cancel := context.WithTimeout(context.Background(), callLimit)
		defer cancel()
		for i := 0; i < count && failed == nil; i++ {
			failed = from.tellAll(ctx, randomBytes(broadcastBytes))
		}
		e.awaitArrivals(ctx, count*e.Size) // a message that does not arrive is no delivery
	})
	if deliveries := int(e.arrivals.Load()) - count; deliveries > 0 {
		e.results.add(m, bytes/float64(deliveries*broadcastBytes))
	}
	return failed
}

// queries lets the nodes ask all members in turn. A query begins when the one before has all responses, or has ended.
func (e *callExperiment) queries() {
	e.settle()
	answered, closed := make([]time.Duration, e.Calls.Queries), make([]time.Duration, e.Calls.Queries)
	var open sync.WaitGroup
	for i := range e.Calls.Queries {
		isOver := make(chan struct{})
		open.Go(func() {
			answered[i], closed[i] = e.query(e.nodes[i%e.Size].member.(broadcaster), sync.OnceFunc(func() { close(isOver) }))
		})
		<-isOver
	}
	open.Wait()
	for i := range answered {
		e.results.addTime(askAnswered, answered[i])
		e.results.addTime(askClosed, closed[i])
	}
}

// query returns the times until all members have answered and until the query has ended. It calls over at both.
func (e *callExperiment) query(from broadcaster, over func()) (answered, closed time.Duration) {
	defer over()
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	payload, missing := randomBytes(smallBytes), e.Size
	answered, begin := never, time.Now()
	_ = from.askAll(ctx, payload, func() { // after an error, a response is missing
		missing--
		if missing == 0 {
			answered = time.Since(begin)
			over()
		}
	})
	return answered, time.Since(begin)
}

// singles adds the median time until the second node has a message of the first one, and the first one goes on.
func (e *callExperiment) singles(m metric, size int) error {
	ctx, cancel := context.WithTimeout(context.Background(), joinLimit)
	defer cancel()
	e.arrivals.Store(0)
	from, payload := e.nodes[0].member.(sender), randomBytes(size)
	var took sample
	for i := range e.Calls.Singles {
		begin := time.Now()
		if err := from.tell(ctx, e.nodes[1], payload); err != nil {
			return err
		}
		if !e.awaitArrivals(ctx, i+1) {
			return fmt.Errorf("a message of %d bytes has not arrived", size)
		}
		took.Values = append(took.Values, time.Since(begin).Seconds())
	}
	e.results.add(m, took.median())
	return nil
}

// burst lets all nodes send their messages to all members at once.
func (e *callExperiment) burst() {
	e.arrivals.Store(0)
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	var sending sync.WaitGroup
	defer sending.Wait()
	begin, deliveries := time.Since(e.startedAt), e.Calls.Burst*e.Size
	for i := range e.Calls.Burst {
		sending.Go(func() {
			_ = e.nodes[i%e.Size].member.(broadcaster).tellAll(ctx, randomBytes(smallBytes)) // the share shows failures
		})
	}
	e.awaitArrivals(ctx, deliveries)
	e.results.add(burstShare, float64(e.arrivals.Load())/float64(deliveries))
	e.results.addTime(burstTime, time.Duration(e.lastArrival.Load())-begin)
}

// randomBytes returns a payload that memberlist cannot compress, and that serf does not take for a repetition.
func randomBytes(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}
