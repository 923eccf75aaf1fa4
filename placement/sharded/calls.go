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
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// pieceBytes is the part of a message that one call carries.
	pieceBytes = hearsay.MaxCallBytes - 1<<10
	// maxMessageBytes is the maximum size of a Sync and of its reply: one large entry, and the applied requests.
	maxMessageBytes = maxEntryBytes + maxAppliedSent*appliedBytes + 1<<20
	// maxTransferBytes limits the messages of which a member has got or given only some pieces, and transferTimeout the
	// time until the next piece.
	maxTransferBytes = 3 * maxMessageBytes
	transferTimeout  = 15 * time.Second
)

var messageLimits = wire.Limits{Memory: 2 * maxMessageBytes, Items: 4 * maxBatchEntries}

// The methods of a service. Their names end with instanceOf, so that a call reaches one process only.
const (
	syncMethod  = methods.PrivatePrefix + "sharded/sync/"
	keyMethod   = methods.PrivatePrefix + "sharded/key/"
	clockMethod = methods.PrivatePrefix + "sharded/clock/"
)

// calls is the end of a service's calls to and from other members.
type calls struct {
	s         *Service
	transfers transfers
}

func (c *calls) handleCalls() error {
	s := c.s
	instance := instanceOf(s.identity.publicKey)
	err := errors.Join(
		s.node.HandleCalls(hearsay.Signature{Name: syncMethod + instance, Cancelable: true}, c.handlePiece),
		s.node.HandleCalls(hearsay.Signature{Name: keyMethod + instance, Cancelable: true}, c.handleKeyCall),
		s.node.HandleCalls(hearsay.Signature{Name: clockMethod + instance}, s.clock.handlePoll),
	)
	if err == nil && s.quorum != nil && s.disk != nil {
		err = s.binding.handleAdopt()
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
	name = c.s.library() + "/" + verb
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

// checkCaller returns an error unless a call comes from the service of a member of the placement. Other programs on its node
// lack the token. lineage is the one that the call states, or 0.
func (c *calls) checkCaller(ctx context.Context, token []byte, lineage uint64) error {
	m := c.s.topology.Load().member(hearsay.CallerID(ctx))
	if m == nil || m.isV1() {
		return refusef("%s does not know %s as a member of the placement yet", c.s.node.ID(), hearsay.CallerID(ctx))
	}
	return cmp.Or(c.checkToken(m.advert, token), c.s.binding.admit(lineage, m.typeConflict))
}

// checkForwarder is checkCaller for a request of a client. A member that delays its return passes these on, too.
func (c *calls) checkForwarder(ctx context.Context, token []byte, lineage uint64) error {
	err := c.checkCaller(ctx, token, lineage)
	if err == nil {
		return nil
	}
	var published advert
	if encoded := c.s.inside.AdvertOfReturning(hearsay.CallerID(ctx)); encoded == nil || published.Unmarshal(encoded) != nil {
		return err
	}
	typeConflict := c.s.binding.valueType.conflict(valueType(published.ValueType))
	return cmp.Or(c.checkToken(&published, token), c.s.binding.admit(lineage, typeConflict))
}

// checkToken returns an error unless a token is that of the service with an advert.
func (c *calls) checkToken(advert *advert, token []byte) error {
	_, err := c.s.identity.from(advert.PublicKey, func(keys *pairKeys) bool { return subtle.ConstantTimeCompare(keys.token, token) == 1 })
	return err
}

func (c *calls) sendPiece(ctx context.Context, to *member, p shardedv1.Piece) (*shardedv1.Piece, error) {
	encoded, err := c.call(ctx, to, syncMethod, func(token []byte) []byte { p.Token = token; return p.AppendTo(make([]byte, 0, p.Size())) })
	if err != nil {
		return nil, err
	}
	answer := &shardedv1.Piece{}
	return answer, answer.Unmarshal(encoded)
}

// sendInPieces sends a message by calls, and returns the reply.
func (c *calls) sendInPieces(ctx context.Context, to *member, message []byte) ([]byte, error) {
	p, answer := shardedv1.Piece{}, &shardedv1.Piece{}
	if len(message) > pieceBytes {
		p.Transfer, p.Total = c.s.newNumber(), uint32(len(message))
	}
	for ; len(message) > 0; message, p.Offset = message[len(p.Data):], p.Offset+pieceBytes {
		p.Data = message[:min(len(message), pieceBytes)]
		var err error
		if answer, err = c.sendPiece(ctx, to, p); err != nil {
			return nil, err
		}
	}
	reply := answer.Data
	for len(reply) < int(min(answer.Total, maxMessageBytes)) {
		next, err := c.sendPiece(ctx, to, shardedv1.Piece{Transfer: answer.Transfer, Offset: uint32(len(reply)), IsFetch: true})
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

func (c *calls) handlePiece(ctx context.Context, encoded []byte) ([]byte, error) {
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
	if len(message) == 0 { // a test of the link, or more pieces follow
		return nil, err
	}
	reply, err := s.receive(ctx, message)
	answer := shardedv1.Piece{Data: reply}
	if len(reply) > pieceBytes {
		answer = shardedv1.Piece{Transfer: s.newNumber(), Total: uint32(len(reply)), Data: reply[:pieceBytes]}
		err = c.transfers.keep(transferID{id.caller, answer.Transfer}, reply, len(reply), s.node.Now())
	}
	return answer.AppendTo(make([]byte, 0, answer.Size())), err
}

// transfers has the messages that travel in several pieces.
type transfers struct {
	mu   sync.Mutex
	open map[transferID]*transfer
}

type transferID struct {
	caller string
	number uint64
}

type transfer struct {
	data   []byte
	total  int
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

// add adds a piece, and returns the message if it was the last one.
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
	open.data, open.usedAt = append(open.data, p.Data...), now
	if len(open.data) < open.total {
		return nil, nil
	}
	delete(t.open, id)
	return open.data, nil
}

// fetch returns a piece of a reply.
func (t *transfers) fetch(id transferID, offset int, now time.Time) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	open := t.open[id]
	if open == nil || offset < 0 || offset >= len(open.data) {
		return nil, errTransferGone
	}
	rest := open.data[offset:]
	open.usedAt = now
	if len(rest) <= pieceBytes {
		delete(t.open, id)
	}
	return rest[:min(len(rest), pieceBytes)], nil
}

func (t *transfers) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.open, func(_ transferID, open *transfer) bool { return now.Sub(open.usedAt) > transferTimeout })
}
