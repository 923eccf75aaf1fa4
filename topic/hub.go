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
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
)

// deliverMethod is the call that carries a batch of messages from a sender to a subscriber.
const deliverMethod = methods.PrivatePrefix + "topic.v1/Deliver"

// hub holds the state of all topics in one process. The first publisher or subscription creates it (attachHub).
//
// Messages travel by calls, from an outbox at the sender to an inbox at each subscriber. Everything else is gossiped as member
// state: the subscriptions, and what subscribers need in order to get a notice of missed messages. That is the floor of each
// outbox (the last message that it has discarded), a farewell with the final floors when a member leaves, and sightings of
// short-lived processes (sightings.go).
type hub struct {
	// StateReplica reads that member state of all members, and writes it for this node.
	*topicv1.StateReplica
	// node is the node, or the wrapper of it, with which the hub was first used.
	node hearsay.AnyNode
	host nodeapi.Host
	// started runs start at its first call, and always returns that result.
	started func() error
	// probeInterval is the node's probe interval, the unit of most times in this package.
	probeInterval time.Duration
	// rand is the node's random source, which is repeatable in a simulation.
	rand *rand.Rand
	// processID is a random number that identifies this process's numbering of messages. The generation cannot do that, because
	// it can change while the process runs.
	processID uint64
	// markFinished lets the node announce its leave as complete. If hub.leave does not call it, each subscriber that lacks this
	// node's farewell gets a notice.
	markFinished func()
	// sending is the parent context of all calls to subscribers.
	sending     context.Context
	stopSending context.CancelFunc

	// writing orders the writes of member state. They wait for the node's loop, so mu is not held during them.
	// writing is locked before mu.
	writing sync.Mutex
	// isPublisher is set by advertisePublisher. writing guards it.
	isPublisher bool
	// advert says whether the other members know that.
	advert publisherAdvert

	// mu guards the following fields, and all outboxes, inboxes, subscriptions and peers.
	mu sync.Mutex
	// outboxes has an entry for each topic that has had a publisher. Entries are never removed.
	outboxes map[string]*outbox
	// inboxes has an entry for each topic that has a subscription now.
	inboxes map[string]*inbox
	// described has an entry for each topic that is in use with a type.
	described map[string]describedTopic
	// peers has the other members by their node ID, including the forgotten members.
	peers map[string]*peer
	// forgotten has the IDs of the peers that the view has dropped, the oldest first.
	forgotten []string
	// view is the member list that refresh has last applied to peers.
	view *hearsay.View
	// nextChange returns the next member whose state has changed since the last refresh. It does not wait.
	nextChange func() (member string, ok bool)
	// queuedBytes is the sum of outbox.bytes over all outboxes.
	queuedBytes int
	// hasDiscovered is set by discover, once the node has had the chance to learn the existing subscriptions of its cluster.
	hasDiscovered bool
	// isStateConfirmedByAll is set by discover if all members have confirmed that they have this node's state.
	isStateConfirmedByAll bool
	// isJoinNoticePending is set from the start of a hub on a node that is still joining, until noticeAfterJoin gives its notice.
	isJoinNoticePending bool
	// isClosed is set when the node begins to leave. The hub then takes no new messages or subscriptions.
	isClosed  bool
	isTicking bool
	// sightings reports short-lived processes to other members, and checks their reports.
	sightings sightingLog
	report    report
}

// attachHub returns the hub of a node, and starts it at the first use.
func attachHub(node hearsay.AnyNode) (*hub, error) {
	host := nodeapi.Of(node).Host
	if host == nodeapi.NoHost {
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
	fresh := &hub{StateReplica: attached, node: node, host: host}
	fresh.started = sync.OnceValue(fresh.start)
	// Register returns the node's existing hub if it has one, and otherwise stores fresh.
	h := nodeapi.Register(host, fresh)
	return h, h.started()
}

// start connects a new hub to its node. It fails on a node that is too far into its leave to send messages or a farewell.
func (h *hub) start() error {
	// Until finish is called, a leave of this node is announced as unfinished, which warns subscribers of missed messages.
	finish, err := h.host.MarkUnfinished()
	if err != nil {
		return fmt.Errorf("hearsay: %s: %w", h.TypeName(), errortext.Cause(err))
	}
	h.markFinished = finish
	runtime := hearsay.RuntimeOf(h.node)
	h.probeInterval = runtime.ProbeInterval()
	h.rand = runtime.Rand()
	h.processID = h.rand.Uint64()
	h.advert.init()
	h.sightings.hub = h
	h.report.findings = map[string]*finding{}
	h.sending, h.stopSending = context.WithCancel(context.Background())
	h.outboxes = map[string]*outbox{}
	h.inboxes = map[string]*inbox{}
	h.described = map[string]describedTopic{}
	h.peers = map[string]*peer{}
	if err := h.node.HandleCalls(hearsay.Signature{Name: deliverMethod}, h.handleBatch); err != nil {
		return err
	}
	if err := h.node.HandleCalls(hearsay.Signature{Name: describeMethod}, h.handleDescribe); err != nil {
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

// withIntervals returns a context that ends after a number of probe intervals.
func (h *hub) withIntervals(ctx context.Context, count time.Duration) (context.Context, context.CancelFunc) {
	return h.node.WithTimeout(ctx, count*h.probeInterval)
}

// scheduleTick makes sure that tick runs within a probe interval. Whoever leaves work for a tick must call it, because an idle hub
// has no timer. The caller holds mu.
func (h *hub) scheduleTick() {
	if !h.isTicking {
		h.isTicking = true
		h.node.After(h.probeInterval, h.tick)
	}
}

// tick gives up old messages, updates the metrics, and gossips new floors and sightings. The age of a message is counted in ticks,
// so neither a pause of the process nor a step of the clock makes it expire.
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
		o.advertiseFloor()
	}
	_ = h.sightings.advertise() // the next tick tries again
}

// inOrder returns the values of a map, sorted by their keys, so that a simulation can be repeated.
func inOrder[V any](m map[string]V) []V {
	values := make([]V, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
