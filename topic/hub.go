package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

const deliverMethod = methods.PrivatePrefix + "topic.v1/Deliver"

// hub has all topics of one process. It is registered with the node's machine, which is how each topic finds it.
type hub struct {
	*topicv1.StateReplica
	node    hearsay.AnyNode
	machine *nodecore.Machine
	started func() error
	period  time.Duration
	rand    *rand.Rand
	process uint64
	// Unless finish is called, the leave of the node gives a notice wherever the farewell is missing.
	finish func()
	// sending is the context of all calls.
	sending     context.Context
	stopSending context.CancelFunc

	// writing orders the writes of member state. They wait for the node's loop, so mu is not held during them.
	// It is locked before mu.
	writing sync.Mutex

	// mu guards the following fields, and all outboxes, inboxes, subscriptions and peers.
	mu       sync.Mutex
	outboxes map[string]*outbox
	inboxes  map[string]*inbox
	peers    map[string]*peer
	// forgotten has the IDs of the peers that the view has dropped, the oldest first.
	forgotten []string
	// view is the one that peers reflects, and nextChange yields the later changes of their state.
	view       *hearsay.View
	nextChange func() (member string, ok bool)
	// queuedBytes is the cost of the records in all outboxes.
	queuedBytes int
	// hasDiscovered is set once the node has had the chance to learn the subscriptions that are older than itself.
	hasDiscovered bool
	// isSettling is set while settle runs.
	isSettling bool
	// isKnown is set if all members have confirmed at that time that they have its state.
	isKnown   bool
	isClosed  bool
	isTicking bool
	witness   witness
	report    report
}

// attachHub returns the hub of a node, and starts it at the first use.
func attachHub(node hearsay.AnyNode) (*hub, error) {
	machine := nodecore.Of(node).Machine
	if machine == nil {
		return nil, cmp.Or(node.Err(), errors.New("topics need a real or simulated node: test with package sim instead of a mock"))
	}
	unattached := topicv1.NewStateReplica()
	attached, err := hearsay.Attach(node, unattached)
	if err != nil && !errors.Is(err, hearsay.ErrOpen) {
		return nil, err
	}
	if attached == nil {
		return nil, fmt.Errorf("the node has another replica of %s: do not open that type yourself", unattached.TypeName())
	}
	fresh := &hub{StateReplica: attached, node: node, machine: machine}
	fresh.started = sync.OnceValue(fresh.start)
	h := nodecore.Register(machine, fresh)
	return h, h.started()
}

func (h *hub) start() error {
	finish, err := h.machine.MarkUnfinished()
	if err != nil {
		return fmt.Errorf("hearsay: %s: %w", h.TypeName(), errortext.Cause(err))
	}
	h.finish = finish
	runtime := hearsay.RuntimeOf(h.node)
	h.period, h.rand = runtime.ProbeInterval(), runtime.Rand()
	h.process = h.rand.Uint64()
	h.witness.hub = h
	h.report.findings = map[string]*finding{}
	h.sending, h.stopSending = context.WithCancel(context.Background())
	h.outboxes, h.inboxes, h.peers = map[string]*outbox{}, map[string]*inbox{}, map[string]*peer{}
	if err := h.node.HandleCalls(hearsay.Signature{Name: deliverMethod}, h.handleBatch); err != nil {
		return err
	}
	h.follow()
	runtime.OnLeave(h.leave)
	return nil
}

// err returns why the hub takes no more work, or nil. The caller holds mu.
func (h *hub) err() error {
	if h.isClosed || h.node.Err() != nil {
		return hearsay.ErrClosed
	}
	return nil
}

// within returns a context that ends after some probe intervals.
func (h *hub) within(ctx context.Context, periods time.Duration) (context.Context, context.CancelFunc) {
	return h.node.WithTimeout(ctx, periods*h.period)
}

// wake schedules a tick. An idle hub has no timer. The caller holds mu.
func (h *hub) wake() {
	if !h.isTicking {
		h.isTicking = true
		h.node.After(h.period, h.tick)
	}
}

// tick gives up old messages, gossips the floors that subscribers need, and reports. Times are counted in ticks, so
// neither a pause nor a step of the clock makes a message expire.
func (h *hub) tick() {
	h.mu.Lock()
	h.isTicking = false
	outboxes := inOrder(h.outboxes)
	for _, o := range outboxes {
		o.expire()
	}
	h.publishReport()
	h.mu.Unlock()
	for _, o := range outboxes {
		o.announceFloor()
	}
	_ = h.witness.announce() // the next tick tries again
}

// inOrder returns the values of a map by their keys, so that a simulation can be repeated.
func inOrder[V any](m map[string]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
