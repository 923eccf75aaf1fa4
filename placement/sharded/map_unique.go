package sharded

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file keeps a field unique among the values of a Map. A second map has for each text the key that has last asked for it. That claim
// counts only while the key has the text, so a crash blocks nobody and needs no repair. All of it runs at the caller.

// ErrTaken is the error of [Unique.Claim] if another key has the text.
var ErrTaken = errors.New("sharded: the value is taken")

// placeholderTTL is how long a placeholder stays if its Modify does not finish.
const placeholderTTL = time.Minute

// claimCheckInterval is the longest pause of a Claim that waits for a rival.
const claimCheckInterval = 50 * time.Millisecond

// Unique is a field in which no two values of a [Map] have the same text. Changing or deleting a value frees its text, and so does its
// expiry. A Unique is safe for concurrent use.
type Unique[T any] struct {
	values *Map[T]
	claims *Map[wire.StringValue]
	field  func(*T) string
}

// NewUnique makes a field of the values of m unique. field returns that field, as a generated getter such as (*pb.User).GetEmail does.
//
// claims is a map for this field alone, which you never write yourself. NewUnique fails if it already serves another.
func NewUnique[T any](m *Map[T], claims *Map[wire.StringValue], field func(*T) string) (*Unique[T], error) {
	if claims.hasClaims.Swap(true) {
		return nil, errors.New("sharded: the map of claims already serves a unique field: give each field its own, and call NewUnique once")
	}
	return &Unique[T]{m, claims, field}, nil
}

// Get returns the item whose value has a text in the field, or ErrNotFound.
func (u *Unique[T]) Get(ctx context.Context, text string) (Item[T], error) {
	claim, err := u.claims.Get(ctx, text)
	if err != nil {
		return Item[T]{}, err
	}
	item, err := u.values.GetItem(ctx, claim.Value)
	if err != nil {
		return Item[T]{}, err
	}
	if u.field(item.Value) != text {
		return Item[T]{}, ErrNotFound
	}
	return item, nil
}

// Claim asks for the text in an item's field. Call it in the function of [Map.Modify], with its item, once that has the new value. The
// error is ErrTaken if another key has the same text. An empty text needs no claim.
//
// Every write that sets the field must call Claim, and its function must return any error. Modify fails if the field changes afterwards.
// Claim several fields one after the other, and always in the same order, or rivals can wait for each other until they fail with
// ErrConflict. They also fail so if new rivals keep arriving faster than a Modify finishes.
func (u *Unique[T]) Claim(ctx context.Context, item *Item[T]) error {
	if item.attempt == nil || item.attempt.of != u.values {
		return errors.New("sharded: call Claim in the function of Modify, with its item, on the map that NewUnique has got")
	}
	if item.attempt.claims == nil {
		item.attempt.claims = map[*Unique[T]]string{}
	}
	item.attempt.claims[u] = ""
	if item.Value == nil || u.field(item.Value) == "" {
		return nil
	}
	text := u.field(item.Value)
	if err := u.claimText(ctx, item, text); err != nil {
		return err
	}
	item.attempt.claims[u] = text
	return nil
}

func (u *Unique[T]) claimText(ctx context.Context, item *Item[T], text string) error {
	if item.attempt.condition == 0 {
		if err := u.reserve(ctx, item, text); err != nil {
			return err
		}
	}
	// The claim is written even if it stays the same, so that a rival fails who has overruled an earlier attempt of this key.
	return u.claims.Modify(ctx, text, func(claim *Item[wire.StringValue]) error {
		previous := claim.Value
		claim.Value = &wire.StringValue{Value: item.Key}
		if previous == nil || previous.Value == item.Key {
			return nil
		}
		if err := u.letFinish(ctx, item.Key, claim, item.attempt.lost+claim.attempt.lost); err != nil {
			return err
		}
		return u.overrule(ctx, previous.Value, text)
	})
}

// letFinish makes a key wait for the write of the one that has the claim, or rivals would overrule each other without end. It waits for
// as long as it has lost in conflicts, so the waits double, up to a quarter of the timeout. A newer claim gets a wait of its own.
func (u *Unique[T]) letFinish(ctx context.Context, key string, claim *Item[wire.StringValue], lost time.Duration) error {
	s := u.claims.s
	for end := s.node.Now().Add(min(lost, s.config.Timeout/4)); s.node.Now().Before(end); {
		if err := s.pause(ctx, min(lost, claimCheckInterval), nil); err != nil {
			return methods.NotCalled(putIfMethod, err)
		}
		if err := u.refuseIfTaken(ctx, key, claim.Key); err != nil {
			return err
		}
		latest, err := u.claims.GetItem(ctx, claim.Key)
		if err != nil {
			return err
		}
		if latest.Version != claim.Version {
			return errReadAgain
		}
	}
	return nil
}

// reserve gives a missing key a placeholder, and makes its version the condition of Modify's write, so that overrule can stop that write.
// To all other requests, the key is still missing. reserve first looks whether the text is taken, so that a refusal seldom writes.
func (u *Unique[T]) reserve(ctx context.Context, item *Item[T], text string) error {
	err := u.refuseIfTaken(ctx, item.Key, text)
	if err != nil {
		return err
	}
	placeholder := &shardedv1.MapPut{TTL: int64(placeholderTTL), IsPlaceholder: true}
	item.attempt.condition, err = writeIf(ctx, u.values.call, putIfMethod, item.Key, placeholder)
	return readAgainAfterConflict(err)
}

// refuseIfTaken fails if a text belongs to another key than the one that asks.
func (u *Unique[T]) refuseIfTaken(ctx context.Context, key, text string) error {
	rival, err := u.Get(ctx, text)
	switch {
	case err == ErrNotFound:
		return nil
	case err == nil && rival.Key != key:
		return takenError(text)
	}
	return err
}

func takenError(text string) error { return fmt.Errorf("%w: %.200q", ErrTaken, text) }

// overrule changes the version of a key, unless it has a text. If its Modify is about to write the text, that write then conflicts, however
// late it arrives.
func (u *Unique[T]) overrule(ctx context.Context, key, text string) error {
	return u.values.Modify(ctx, key, func(rival *Item[T]) error {
		switch {
		case rival.Value != nil && u.field(rival.Value) == text:
			return takenError(text)
		case rival.Value == nil && rival.attempt.condition != 0: // it has a placeholder
			return readAgainAfterConflict(u.values.DeleteIf(ctx, key, rival.attempt.condition))
		}
		return nil
	})
}

func readAgainAfterConflict(err error) error {
	if err == ErrConflict {
		return errReadAgain
	}
	return err
}
