package sharded

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// fragmentBytes is how much of a message one call carries.
	fragmentBytes = hearsay.MaxCallBytes - 1<<10
	// maxMessageBytes is the maximum size of a Sync and of its reply: one large entry, and the applied requests.
	maxMessageBytes = maxEntryBytes + keyindex.MaxRequestsSent*keyindex.RequestBytes + 1<<20
	// maxTransferBytes limits the total size of the fragmented messages that a member has open.
	maxTransferBytes = 3 * maxMessageBytes
	// transferTimeout is how long such a message waits for its next fragment.
	transferTimeout = 15 * time.Second
)

// messageLimits bound the decoding of a replication message or its reply.
var messageLimits = wire.Limits{Memory: 2 * maxMessageBytes, Items: 4 * maxBatchEntries}

// The prefixes of the methods of a service. The ID of the process (instanceOf) follows, so that a call reaches only that
// process.
const (
	syncMethod  = methods.PrivatePrefix + "sharded/sync/"
	keyMethod   = methods.PrivatePrefix + "sharded/key/"
	clockMethod = methods.PrivatePrefix + "sharded/clock/"
)

// calls sends and receives the calls between the services of different members: replication, typed requests and polls of
// the clock. The first two carry a secret token that proves their sender (peer_identity.go).
//
// A replication message (a Sync) or its reply can exceed the size of a call. It then travels as a transfer: a numbered
// series of fragments, each in a shardedv1.Piece. The sender pushes the fragments of the message, and fetches those of the
// reply.
type calls struct {
	s *Service
	// transfers has the unfinished transfers of which this member is the called side.
	transfers transfers
}

// handleCalls registers all methods of the service with the node.
func (c *calls) handleCalls() error {
	s := c.s
	instance := instanceOf(s.identity.publicKey)
	err := errors.Join(
		s.node.HandleCalls(hearsay.Signature{Name: syncMethod + instance, Cancelable: true}, c.handleFragment),
		s.node.HandleCalls(hearsay.Signature{Name: keyMethod + instance, Cancelable: true}, c.handleKeyCall),
		s.node.HandleCalls(hearsay.Signature{Name: clockMethod + instance}, s.clock.handlePoll),
	)
	if err == nil {
		err = s.lease.handleCommands()
	}
	if err == nil && s.config.WaitForData {
		return s.reporter.handleBegin()
	}
	return err
}

// handleCommand adds a method for operators, and returns its name.
func (c *calls) handleCommand(verb string, run func() (int64, error)) (name string, err error) {
	handle := func(context.Context, *wire.Empty) (*wire.Int64Value, error) {
		count, err := run()
		return &wire.Int64Value{Value: count}, err
	}
	name = c.s.reportName() + "/" + verb
	err = hearsay.NewMethod[wire.Empty, wire.Int64Value](name).Handle(c.s.node, handle)
	if errors.Is(err, hearsay.ErrHandled) { // by an earlier service on this node
		name += "-" + instanceOf(c.s.identity.publicKey)
		err = hearsay.NewMethod[wire.Empty, wire.Int64Value](name).Handle(c.s.node, handle)
	}
	return name, err
}

// call calls a method of another member's service. encode returns the request with a token.
func (c *calls) call(ctx context.Context, to *member, method string, encode func(token []byte) []byte) ([]byte, error) {
	keys, err := c.s.identity.to(to)
	if err != nil {
		return nil, methods.NotCalled(method, err)
	}
	answers, err := c.s.node.Call(ctx, method+keys.instance, encode(keys.token), to.ID)
	if len(answers) == 0 {
		return nil, err
	}
	if errors.Is(answers[0].Err, methods.ErrNoLink) {
		c.s.links.noteMissingLink(to.ID)
	}
	return answers[0].Response, answers[0].Err
}

// checkCaller returns an error unless a call comes from the service of a member of the placement. Other programs on its
// node lack the token. lineage identifies the quorum that the call states, or is 0.
func (c *calls) checkCaller(ctx context.Context, token []byte, lineage uint64) error {
	m := c.s.topology.Load().member(hearsay.CallerID(ctx))
	if m == nil || m.lacksAnnouncement() {
		return refusef("%s does not know %s as a member of the placement yet", c.s.node.ID(), hearsay.CallerID(ctx))
	}
	// admit refuses a caller from another quorum, or with a conflicting type of Map values.
	return cmp.Or(c.checkToken(m.announcement, token), c.s.binding.admit(lineage, m.typeConflict))
}

// checkForwarder is checkCaller for a forwarded request. It also accepts a member that delays its return after a partition,
// which is not in the placement, but still forwards the requests of its clients.
func (c *calls) checkForwarder(ctx context.Context, token []byte, lineage uint64) error {
	err := c.checkCaller(ctx, token, lineage)
	if err == nil {
		return nil
	}
	var published announcement
	// The placement (s.inside) calls an encoded announcement an advert.
	encoded := c.s.inside.AdvertOfReturning(hearsay.CallerID(ctx))
	decodeErr := published.Unmarshal(encoded)
	if encoded == nil || decodeErr != nil {
		return err
	}
	typeConflict := c.s.binding.valueType.conflict(valueType(published.ValueType))
	return cmp.Or(c.checkToken(&published, token), c.s.binding.admit(lineage, typeConflict))
}

// checkToken returns an error unless a token comes from the process that has published an announcement.
func (c *calls) checkToken(announcement *announcement, token []byte) error {
	_, err := c.s.identity.from(announcement.PublicKey, func(keys *pairKeys) bool {
		return subtle.ConstantTimeCompare(keys.token, token) == 1
	})
	return err
}

// sendFragment makes one replication call.
func (c *calls) sendFragment(ctx context.Context, to *member, p shardedv1.Piece) (*shardedv1.Piece, error) {
	encoded, err := c.call(ctx, to, syncMethod, func(token []byte) []byte {
		p.Token = token
		return p.AppendTo(make([]byte, 0, p.Size()))
	})
	if err != nil {
		return nil, err
	}
	response := &shardedv1.Piece{}
	return response, response.Unmarshal(encoded)
}

// sendInFragments sends a message by calls, and returns the reply.
func (c *calls) sendInFragments(ctx context.Context, to *member, message []byte) ([]byte, error) {
	p, response := shardedv1.Piece{}, &shardedv1.Piece{}
	if len(message) > fragmentBytes {
		p.Transfer = c.s.newNumber()
		p.Total = uint32(len(message))
	}
	for len(message) > 0 {
		p.Data = message[:min(len(message), fragmentBytes)]
		var err error
		if response, err = c.sendFragment(ctx, to, p); err != nil {
			return nil, err
		}
		message = message[len(p.Data):]
		p.Offset += fragmentBytes
	}
	reply := response.Data
	for len(reply) < int(min(response.Total, maxMessageBytes)) {
		next, err := c.sendFragment(ctx, to, shardedv1.Piece{Transfer: response.Transfer, Offset: uint32(len(reply)), IsFetch: true})
		if err != nil {
			return nil, err
		}
		if len(next.Data) == 0 {
			return nil, errTransferGone
		}
		reply = append(reply, next.Data...)
	}
	return reply, nil
}

// handleFragment handles one replication call: a bundle of small messages, a fetch of a reply's fragment, or all or part of
// a message.
func (c *calls) handleFragment(ctx context.Context, encoded []byte) ([]byte, error) {
	s := c.s
	var p shardedv1.Piece
	if err := p.Unmarshal(encoded); err != nil {
		return nil, err
	}
	if err := c.checkCaller(ctx, p.Token, 0); err != nil {
		return nil, err
	}
	if len(p.Parts) > 0 {
		return c.receiveBundle(ctx, p.Parts)
	}
	id := transferID{hearsay.CallerID(ctx), p.Transfer}
	if p.IsFetch {
		data, err := c.transfers.fetch(id, int(p.Offset), s.node.Now())
		return (&shardedv1.Piece{Data: data}).AppendTo(nil), err
	}
	message, err := p.Data, error(nil)
	if p.Transfer != 0 {
		message, err = c.transfers.add(id, &p, s.node.Now())
	}
	if len(message) == 0 { // a test of the link, or more fragments follow
		return nil, err
	}
	reply, err := s.receive(ctx, message)
	response := shardedv1.Piece{Data: reply}
	if len(reply) > fragmentBytes {
		response = shardedv1.Piece{Transfer: s.newNumber(), Total: uint32(len(reply)), Data: reply[:fragmentBytes]}
		err = c.transfers.keep(transferID{id.caller, response.Transfer}, reply, len(reply), s.node.Now())
	}
	return response.AppendTo(make([]byte, 0, response.Size())), err
}

// transfers has the messages that are partly received, and the replies that are partly fetched.
type transfers struct {
	mu   sync.Mutex
	open map[transferID]*transfer
}

type transferID struct {
	// caller is the ID of the member that makes the calls.
	caller string
	// number is Piece.Transfer.
	number uint64
}

type transfer struct {
	// data is the part of a message that has arrived, or a whole reply.
	data []byte
	// total is the final length of data.
	total int
	// usedAt is the time of the last fragment.
	usedAt time.Time
}

var errTransferGone = errors.New("the other pieces of the message are gone")

// keep begins a transfer that will have total bytes.
func (t *transfers) keep(id transferID, data []byte, total int, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	sum := total
	for _, other := range t.open {
		sum += other.total
	}
	if total > maxMessageBytes || sum > maxTransferBytes {
		return fmt.Errorf("there is no room for a message of %d bytes now", total)
	}
	if t.open == nil {
		t.open = map[transferID]*transfer{}
	}
	t.open[id] = &transfer{data, total, now}
	return nil
}

// add adds a fragment, and returns the message if it was the last one.
func (t *transfers) add(id transferID, p *shardedv1.Piece, now time.Time) ([]byte, error) {
	if p.Offset == 0 {
		if err := t.keep(id, nil, int(min(p.Total, maxMessageBytes+1)), now); err != nil {
			return nil, err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.open[id]
	if open == nil || len(open.data) != int(p.Offset) {
		return nil, errTransferGone
	}
	open.data = append(open.data, p.Data...)
	open.usedAt = now
	if len(open.data) < open.total {
		return nil, nil
	}
	delete(t.open, id)
	return open.data, nil
}

// fetch returns a fragment of a reply.
func (t *transfers) fetch(id transferID, offset int, now time.Time) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.open[id]
	if open == nil || offset < 0 || offset >= len(open.data) {
		return nil, errTransferGone
	}
	rest := open.data[offset:]
	open.usedAt = now
	if len(rest) <= fragmentBytes {
		delete(t.open, id)
	}
	return rest[:min(len(rest), fragmentBytes)], nil
}

func (t *transfers) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.open, func(_ transferID, open *transfer) bool { return now.Sub(open.usedAt) > transferTimeout })
}
