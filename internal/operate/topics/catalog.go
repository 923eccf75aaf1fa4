package topics

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/topic"
)

// This file fetches the types of topics from the members that use them, for a node without the schema.

const (
	// askTimeout limits the wait for one member's description.
	askTimeout = 2 * time.Second
	// maxFailedAsks is the number of members without an answer after which a survey asks no more.
	maxFailedAsks = 2
	// maxVersions is the number of different types that a survey returns.
	maxVersions = 8
	// maxCachedTypes is the number of types at which the catalog is emptied.
	maxCachedTypes = 32
)

// inside has the functions of package topic that are not public.
var inside = private.Of(new(topic.Bytes("")))

// memberType is the type of a topic that a member has described. It is immutable.
type memberType struct {
	// schema has the message, and the types that it refers to.
	schema *messagejson.Schema
	// root is a field of the message's type, because package messagejson converts the values of fields.
	root *dynamic.Field
	// layout has the field types in the form in which they accompany each message.
	layout *layout.Message
}

// parseType returns nil if a description is invalid or lacks its message, which topic.Encoded allows.
func parseType(set, message string) *memberType {
	schema, err := messagejson.Parse(set)
	if err != nil || schema.Type(message) == nil {
		return nil
	}
	return &memberType{schema, &dynamic.Field{Kind: dynamic.KindMessage, Type: schema.Type(message)}, layout.Parse(set, message)}
}

func (m *memberType) toJSON(encoded []byte) ([]byte, error) {
	value, err := m.root.Type.Decode(encoded)
	if err != nil {
		return nil, err
	}
	return m.schema.ToJSON(m.root, value)
}

// couldWrite reports whether this type gives a value the same kind and field types as its publisher did. Its JSON then
// neither misreads a field nor omits one.
func (m *memberType) couldWrite(kind byte, fields, value []byte) bool {
	return m != nil && m.layout.Kind() == kind && bytes.Equal(m.layout.Append(nil, value), fields)
}

// catalog has the types that a node has fetched. It is safe for concurrent use.
type catalog struct {
	// node makes the calls.
	node hearsay.AnyNode
	// mu guards types.
	mu sync.Mutex
	// types has the results of parseType, by the hash of the description.
	types map[uint64]*memberType
}

func catalogOf(node hearsay.AnyNode) *catalog {
	return nodeapi.Register(nodeapi.Of(node).Host, &catalog{node: node, types: map[uint64]*memberType{}})
}

func (c *catalog) cached(hash uint64) (found *memberType, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, ok = c.types[hash]
	return found, ok
}

// ask fetches a member's type of a topic. The type is nil if its description is of no use.
func (c *catalog) ask(ctx context.Context, member, name string) (*memberType, error) {
	ctx, cancel := c.node.WithTimeout(ctx, askTimeout)
	defer cancel()
	set, message, hash, err := inside.Describe(ctx, c.node, member, name)
	if err != nil {
		return nil, err
	}
	if found, ok := c.cached(hash); ok {
		return found, nil
	}
	found := parseType(set, message)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.types) == maxCachedTypes {
		clear(c.types)
	}
	c.types[hash] = found
	return found, nil
}

// describers returns the live members that use a topic with a type, those first that are likely to answer.
func (c *catalog) describers(name string) []string {
	var likely, others []string
	for m := range c.node.View().Members() {
		switch {
		case inside.TypeHash(c.node, m.ID, name) == 0: // it has no type
		case m.ID == c.node.ID():
			likely = slices.Insert(likely, 0, m.ID)
		case m.Status == hearsay.StatusUp && !m.Unreachable:
			likely = append(likely, m.ID)
		default:
			others = append(others, m.ID)
		}
	}
	return append(likely, others...)
}

// survey returns the different types that live members have described for a topic.
func (c *catalog) survey(ctx context.Context, name string) []*memberType {
	var versions []*memberType
	failures := 0
	for _, member := range c.describers(name) {
		found, isCached := c.cached(inside.TypeHash(c.node, member, name))
		if !isCached && failures < maxFailedAsks {
			var err error
			if found, err = c.ask(ctx, member, name); err != nil {
				failures++
			}
		}
		if found != nil && !slices.Contains(versions, found) {
			versions = append(versions, found)
		}
		if len(versions) == maxVersions {
			break
		}
	}
	return versions
}
