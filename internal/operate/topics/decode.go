package topics

import (
	"context"
	"iter"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// This file adds JSON to the typed messages that a subscriber without the schema receives. It prefers the sender's own type.
// If the sender has left or describes none, the type of another member will do, provided that it has the message's fields.
// A node whose program uses the topic keeps to the names of that program.

const (
	// searchPause is the time for which a sender's messages cause no further calls, after no type was found for one.
	searchPause = 30 * time.Second
	// maxSenders is the number of senders at which a decoder forgets them all.
	maxSenders = 4096
)

// FollowDecoded is Follow. On a topic without a type of its own, it also sets Message.Decoded.
func (t Topic) FollowDecoded(ctx context.Context, node hearsay.AnyNode) (iter.Seq[Message], error) {
	if t.IsTyped() {
		return t.Follow(ctx, node)
	}
	records, err := Topic{Topic: inside.Records(t.Name())}.Follow(ctx, node)
	if err != nil {
		return nil, err
	}
	d := decoder{catalogOf(node), t.Name(), map[string]senderType{}}
	return func(yield func(Message) bool) {
		for m := range records {
			if !m.Missed {
				m.Payload, m.Decoded = d.decode(ctx, m.Sender, m.Payload)
			}
			if !yield(m) {
				return
			}
		}
	}, nil
}

// decoder converts the messages of one subscription.
type decoder struct {
	*catalog
	name string
	// senders has the result of the last search for each sender.
	senders map[string]senderType
}

// senderType is the result of a search for the type of a sender's message.
type senderType struct {
	// found is the last type that has fitted, or nil.
	found *memberType
	// hash is what the sender has gossiped at the time, or 0. Another hash outdates the result.
	hash uint64
	// pauseEnd is the earliest time of the next search.
	pauseEnd time.Time
}

// decode returns the value in a record, and its JSON or nil.
func (d decoder) decode(ctx context.Context, sender string, record []byte) (value, text []byte) {
	kind, fields, value := inside.ParseRecord(record)
	if kind == 0 {
		return value, nil
	}
	found := d.typeOf(ctx, sender, func(m *memberType) bool { return m.couldWrite(kind, fields, value) })
	if found != nil {
		text, _ = d.preferOwn(ctx, found, value).toJSON(value) // the reader still gets the bytes
	}
	return value, text
}

// preferOwn returns the node's own type in place of one that has written a value, unless it would misread the value.
func (d decoder) preferOwn(ctx context.Context, writer *memberType, value []byte) *memberType {
	if inside.TypeHash(d.node, d.node.ID(), d.name) == 0 {
		return writer
	}
	own := d.typeOf(ctx, d.node.ID(), func(m *memberType) bool { return m != nil })
	if own == nil || own == writer {
		return writer
	}
	if _, isReadable := own.layout.CheckValue(writer.layout, value); !isReadable {
		return writer
	}
	return own
}

// typeOf returns a type that fits a sender's message, or nil.
func (d decoder) typeOf(ctx context.Context, sender string, fits func(*memberType) bool) *memberType {
	last := d.senders[sender]
	if hash := inside.TypeHash(d.node, sender, d.name); hash != 0 && hash != last.hash {
		last = senderType{hash: hash}
	}
	if fits(last.found) {
		return last.found
	}
	if d.node.Now().Before(last.pauseEnd) {
		return nil
	}
	found := d.search(ctx, sender, last.hash, fits)
	if found == nil {
		last.pauseEnd = d.node.Now().Add(searchPause)
	} else {
		last.found = found
	}
	if len(d.senders) == maxSenders {
		clear(d.senders)
	}
	d.senders[sender] = last
	return found
}

// search asks the sender even if it has gossiped no hash, because a message can overtake gossip.
func (d decoder) search(ctx context.Context, sender string, hash uint64, fits func(*memberType) bool) *memberType {
	own, _ := d.cached(hash)
	if !fits(own) {
		own, _ = d.ask(ctx, sender, d.name) // others may answer
	}
	if fits(own) {
		return own
	}
	for _, other := range d.survey(ctx, d.name) {
		if fits(other) {
			return other
		}
	}
	return nil
}
