package transfer

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets a client's request and its response exceed the size of their call. While that call is open, its receiver calls
// back, several fragments at a time: it fetches the request once it has room for it, and pushes the response before it answers.
// So nothing outlives the call, and a receiver that is leaving, and takes no new calls, can still finish it.

// fragmentsAtOnce is the number of fragments of one message in transit. They fill the 4 MiB that calls leave unconfirmed over TCP.
const fragmentsAtOnce = 16

// Message is a request or a response. It has two parts, so that a large body is not copied to join it to its head.
type Message struct{ Head, Body []byte }

// Size returns the bytes of both parts.
func (m Message) Size() int { return len(m.Head) + len(m.Body) }

// Payload returns the message itself if it has at most room bytes, and otherwise its size.
func (m Message) Payload(room int) *shardedv1.Payload {
	if m.Size() <= room {
		return &shardedv1.Payload{Head: m.Head, Body: m.Body}
	}
	return &shardedv1.Payload{Total: uint32(m.Size()), HeadBytes: uint32(len(m.Head))}
}

// fragment returns the fragment at an offset, which is less than Size.
func (m Message) fragment(offset int) []byte {
	end := min(offset+FragmentBytes, m.Size())
	switch head := len(m.Head); {
	case offset >= head:
		return m.Body[offset-head : end-head]
	case end <= head:
		return m.Head[offset:end]
	default:
		return append(m.Head[offset:head:head], m.Body[:end-head]...)
	}
}

var errInvalid = errors.New("the pieces of the message do not fit its size")

// messageOf returns the message of a payload. joined has its fragments, if it has any.
func messageOf(p *shardedv1.Payload, joined []byte) (Message, error) {
	switch {
	case p.Total == 0:
		return Message{p.Head, p.Body}, nil
	case int64(p.Total) != int64(len(joined)) || p.HeadBytes > p.Total:
		return Message{}, errInvalid
	}
	return Message{joined[:p.HeadBytes:p.HeadBytes], joined[p.HeadBytes:]}, nil
}

// Exchanges has the open calls of a caller. It is safe for concurrent use.
type Exchanges struct {
	// MaxMessageBytes never changes.
	MaxMessageBytes int
	// open has an *exchange for each ID.
	open sync.Map
}

// exchange is the caller's side of one call.
type exchange struct {
	// token is that of the call. Its receiver repeats it in each piece.
	token   []byte
	request Message

	// mu protects the fields below.
	mu sync.Mutex
	// response has its final length from the first fragment on.
	response []byte
	// received counts the bytes that have been pushed. Each fragment is a call, and so arrives at most once.
	received int
}

// Open lets the receiver of a call fetch its request, and push its response, until Close. id.Caller is that receiver.
func (x *Exchanges) Open(id ID, token []byte, request Message) {
	x.open.Store(id, &exchange{token: token, request: request})
}

// Response returns the message for the payload in the answer to a call.
func (x *Exchanges) Response(id ID, p *shardedv1.Payload) (Message, error) {
	e := x.find(id)
	if e == nil || p == nil {
		return Message{}, errInvalid
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.received != len(e.response) {
		return Message{}, errInvalid
	}
	return messageOf(p, e.response)
}

// Close ends an exchange, if it is open.
func (x *Exchanges) Close(id ID) { x.open.Delete(id) }

func (x *Exchanges) find(id ID) *exchange {
	found, _ := x.open.Load(id)
	e, _ := found.(*exchange)
	return e
}

// HandlePiece is the hearsay.Handler for the calls of a Callback.
func (x *Exchanges) HandlePiece(ctx context.Context, encoded []byte) ([]byte, error) {
	p := shardedv1.Piece{Data: buffers.Get(len(encoded))}
	defer buffers.Put(p.Data)
	defer buffers.Put(encoded)
	budget := wire.Limits{}.Budget(len(encoded))
	if err := p.UnmarshalWithin(encoded, &budget); err != nil { // unlike Unmarshal, it uses the buffer
		return nil, err
	}
	e := x.find(ID{hearsay.CallerID(ctx), p.Transfer})
	switch {
	case e == nil || subtle.ConstantTimeCompare(e.token, p.Token) != 1:
		return nil, ErrGone
	case !p.IsFetch:
		return nil, e.add(&p, x.MaxMessageBytes)
	case int64(p.Offset) >= int64(e.request.Size()):
		return nil, errInvalid
	}
	return e.request.fragment(int(p.Offset)), nil
}

// add stores a fragment of the response.
func (e *exchange) add(p *shardedv1.Piece, maxBytes int) error {
	if int64(p.Total) > int64(maxBytes) {
		return tooLarge(p.Total, maxBytes)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.response == nil {
		e.response = make([]byte, p.Total)
	}
	if e.received == len(e.response) || int64(p.Offset)+int64(len(p.Data)) > int64(len(e.response)) {
		return errInvalid
	}
	e.received += copy(e.response[p.Offset:], p.Data)
	return nil
}

func tooLarge(total uint32, maxBytes int) error {
	return fmt.Errorf("headers and body have %d bytes, and the limit is %d", total, maxBytes)
}

// Callback is the receiver's side of one call.
type Callback struct {
	Node hearsay.AnyNode
	// Member is the ID of the caller, and Method its name for Exchanges.HandlePiece.
	Member, Method string
	// Token and Transfer are those of the call.
	Token    []byte
	Transfer uint64
}

// Fetch returns the request for the payload of the call, unless it has more than maxBytes.
func (c Callback) Fetch(ctx context.Context, p *shardedv1.Payload, maxBytes int) (Message, error) {
	if int64(p.Total) > int64(maxBytes) {
		return Message{}, tooLarge(p.Total, maxBytes)
	}
	joined := make([]byte, p.Total)
	err := c.forEachFragment(ctx, len(joined), func(offset int) error {
		data, err := c.call(ctx, shardedv1.Piece{Offset: uint32(offset), IsFetch: true})
		if err == nil && len(data) != min(len(joined)-offset, FragmentBytes) {
			return errInvalid
		}
		copy(joined[offset:], data)
		buffers.Put(data)
		return err
	})
	if err != nil {
		return Message{}, err
	}
	return messageOf(p, joined)
}

// Push returns the payload for the answer to the call. If the response does not fit, it first sends that to the caller.
func (c Callback) Push(ctx context.Context, response Message, room int) (*shardedv1.Payload, error) {
	p := response.Payload(room)
	return p, c.forEachFragment(ctx, int(p.Total), func(offset int) error {
		_, err := c.call(ctx, shardedv1.Piece{Total: p.Total, Offset: uint32(offset), Data: response.fragment(offset)})
		return err
	})
}

func (c Callback) call(ctx context.Context, p shardedv1.Piece) ([]byte, error) {
	p.Token = c.Token
	p.Transfer = c.Transfer
	encoded := p.AppendTo(buffers.Get(p.Size()))
	defer buffers.Put(encoded)
	answers, err := c.Node.Call(ctx, c.Method, encoded, c.Member)
	if err != nil {
		return nil, err
	}
	return answers[0].Response, nil
}

// forEachFragment calls move for the offsets of a message, fragmentsAtOnce at a time, until it fails.
func (c Callback) forEachFragment(ctx context.Context, total int, move func(offset int) error) error {
	if total == 0 {
		return nil
	}
	var (
		taken   atomic.Int64 // bytes
		running atomic.Int64
		failure atomic.Pointer[error]
	)
	workers, done := min(fragmentsAtOnce, (total+FragmentBytes-1)/FragmentBytes), make(chan struct{})
	running.Store(int64(workers))
	for range workers {
		c.Node.Go(func() {
			for failure.Load() == nil {
				offset := int(taken.Add(FragmentBytes)) - FragmentBytes
				if offset >= total {
					break
				}
				if err := move(offset); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
			if running.Add(-1) == 0 {
				close(done)
			}
		})
	}
	if err := c.Node.WaitSignal(ctx, done); err != nil {
		return err
	}
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}
