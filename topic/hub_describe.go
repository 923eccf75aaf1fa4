package topic

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets members describe their typed topics, so that the admin API of a node without the schema can convert messages
// to JSON (inside.go). A member gossips only the hash of each description, and sends the description when it is asked.
// So a topic of plain bytes causes no call, and a description that many members share is fetched once.

// describeMethod returns a part of an encoded description, which may not fit into one call. The request has the offset as a
// varint, and then the name of the topic. The response has the hash of the whole in 8 bytes, and then the part.
const describeMethod = methods.PrivatePrefix + "topic.v1/Describe"

const (
	// descriptionPartBytes is the size of each part but the last.
	descriptionPartBytes = 128 << 10
	// maxDescriptionBytes is the size of the largest description that a member fetches.
	maxDescriptionBytes = 4 << 20
	// hashBytes is the size of the hash in a response.
	hashBytes = 8
)

// description is the type of a topic's messages. The zero value is that of a topic which the member does not describe.
type description struct {
	// set is an encoded FileDescriptorSet. It is empty for a well-known type.
	set string
	// message is the full name of the message.
	message string
}

func (d description) encode() string { return d.message + "\x00" + d.set }

// describedTopic is a topic that this process uses with a type.
type describedTopic struct {
	// description is that of the latest publisher or subscription.
	description description
	// users counts the typed subscriptions that exist, and the typed publishers, which never end.
	users uint64
}

// describe offers the description of a topic to other members, until release is called. Messages do not depend on it, so
// it is no error if the member state has no room for the hash.
func (h *hub) describe(topic string, d description) (release func()) {
	if d.message == "" {
		return func() {}
	}
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	before := h.described[topic]
	h.described[topic] = describedTopic{d, before.users + 1}
	h.mu.Unlock()
	if before.description != d {
		_ = h.SetTypesEntry(topic, wire.Key(d.encode()))
	}
	return func() { h.releaseDescription(topic) }
}

// releaseDescription withdraws the description of a topic when its last user has ended.
func (h *hub) releaseDescription(topic string) {
	h.writing.Lock()
	defer h.writing.Unlock()
	h.mu.Lock()
	entry := h.described[topic]
	entry.users--
	h.described[topic] = entry
	if entry.users == 0 {
		delete(h.described, topic)
	}
	h.mu.Unlock()
	if entry.users == 0 {
		_ = h.RemoveTypesEntry(topic) // it fails after the end of the node
	}
}

func (h *hub) handleDescribe(_ context.Context, request []byte) ([]byte, error) {
	offset, size := binary.Uvarint(request)
	if size <= 0 {
		return nil, errors.New("the request is malformed")
	}
	h.mu.Lock()
	entry, ok := h.described[string(request[size:])]
	h.mu.Unlock()
	if !ok {
		return nil, errors.New("the member has no type for the topic")
	}
	whole := entry.description.encode()
	rest := whole[min(offset, uint64(len(whole))):]
	response := binary.LittleEndian.AppendUint64(nil, wire.Key(whole))
	return append(response, rest[:min(len(rest), descriptionPartBytes)]...), nil
}

// fetchDescription asks a member for its encoded description of a topic, part by part.
func fetchDescription(ctx context.Context, node hearsay.Caller, member, topic string) (string, error) {
	var whole []byte
	for len(whole) < maxDescriptionBytes {
		request := append(binary.AppendUvarint(nil, uint64(len(whole))), topic...)
		answers, err := node.Call(ctx, describeMethod, request, member)
		if err != nil {
			return "", err
		}
		response := answers[0].Response
		if len(response) < hashBytes {
			return "", errors.New("the description is malformed")
		}
		part := response[hashBytes:]
		whole = append(whole, part...)
		if len(part) == descriptionPartBytes {
			continue
		}
		if wire.Key(string(whole)) != binary.LittleEndian.Uint64(response) {
			return "", errors.New("the description has just changed")
		}
		return string(whole), nil
	}
	return "", fmt.Errorf("the description has %d MiB or more", maxDescriptionBytes>>20)
}
