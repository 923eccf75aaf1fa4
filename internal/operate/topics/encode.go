package topics

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// This file chooses the type with which a node without the schema publishes JSON. Members can have several during a rollout.
// A payload that is no JSON stays plain bytes, on which scripts rely.

// ErrUndescribed means that members have a type for a topic, and none of them has sent it.
var ErrUndescribed = errors.New("nothing was published: try again, or ask a member that uses the topic")

// Attach makes a node read what members gossip about topics. It can wait for the node's loop, and fails as Publisher does.
func (t Topic) Attach(node hearsay.AnyNode) error { return inside.Attach(node, t.Topic) }

// ForPayload returns the topic with a type of the members that fits a payload, or else unchanged. note is a text for the user
// if plain bytes go to a typed topic. Call Attach first.
func (t Topic) ForPayload(ctx context.Context, node hearsay.AnyNode, payload []byte) (_ Topic, note string, err error) {
	if t.IsTyped() {
		return t, "", nil
	}
	types := catalogOf(node)
	members := types.describers(t.Name())
	if len(members) == 0 {
		return t, "", nil
	}
	if !isMeantAsJSON(payload) {
		return t, fmt.Sprintf("%q has a type for this topic, and typed subscribers get only a notice for plain bytes: "+
			"give the message as JSON", members[0]), nil
	}
	versions, err := types.survey(ctx, t.Name())
	if err != nil {
		return t, "", fmt.Errorf("%v; %w", err, ErrUndescribed)
	}
	if len(versions) == 0 {
		return t, "", nil
	}
	chosen, err := choose(versions, payload)
	if err != nil {
		return t, "", err
	}
	set, message := chosen.ProtoDescriptor()
	return Topic{inside.Borrowed(t.Name(), set, message), chosen.memberType}, "", nil
}

// isMeantAsJSON is also true for the empty message, and for an object with a syntax error. It skips no line break before a
// brace, because an encoded message can begin with these two bytes.
func isMeantAsJSON(payload []byte) bool {
	return len(payload) == 0 || json.Valid(payload) || bytes.HasPrefix(payload, []byte("{"))
}

// choose returns the first version that takes a payload, unless another one would misread the message.
func choose(versions []version, payload []byte) (version, error) {
	var refusal error
	for _, v := range versions {
		value, err := Topic{typed: v.memberType}.Encode(payload)
		if err != nil {
			refusal = cmp.Or(refusal, err)
			continue
		}
		for _, other := range versions {
			if !other.agreesWith(v, payload, value) {
				return version{}, fmt.Errorf("%q and %q have conflicting types for this message, so nothing was published: "+
					"run one schema on all members, or publish through an agent with -schema", v.member, other.member)
			}
		}
		return v, nil
	}
	return version{}, refusal
}

// agreesWith reports whether v rightly reads the value that a writer has made of a payload. It may lack some of the fields.
func (v version) agreesWith(writer version, payload, value []byte) bool {
	_, isReadable := v.layout.Check(string(writer.layout.Append(nil, value)))
	if !isReadable || v.layout.Kind() != writer.layout.Kind() {
		return false
	}
	own, err := v.Encode(payload)
	if err != nil {
		return true
	}
	// Both know all names in the payload, and must have the same numbers for them.
	meant, _ := v.Decode(own)
	read, _ := v.Decode(value)
	return bytes.Equal(meant, read)
}

type noteKey struct{}

// WithNotes returns a context with which admin.Client.Publish, whose only result is an error, passes the node's note to show.
func WithNotes(ctx context.Context, show func(note string)) context.Context {
	return context.WithValue(ctx, noteKey{}, show)
}

// ShowNote passes a note, unless it is empty, to the function of WithNotes, if ctx has one.
func ShowNote(ctx context.Context, note string) {
	if show, ok := ctx.Value(noteKey{}).(func(string)); ok && note != "" {
		show(note)
	}
}
