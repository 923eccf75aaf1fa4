package typedstate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/state"
)

const (
	// askTimeout is how long a crashed member can delay a survey. fetchTimeout is the time for all new schemas together.
	askTimeout, fetchTimeout = 2 * time.Second, 5 * time.Second
	// maxSurveyBytes limits the sum of the schemas in a survey.
	maxSurveyBytes = 16 << 20
	// kvName is the message of hearsay kv, which has commands and rules of its own.
	kvName = "hearsay.kv.v1.KV"
)

// survey has what the members have said about their types at one time. It is immutable once it is complete.
type survey struct {
	began time.Time
	// messages is keyed by type ID, and schemas by hash.
	messages map[uint32]*message
	schemas  map[uint64]*messagejson.Schema
	bytes    int
	// gaps are about members whose types are unknown.
	gaps []Gap
}

// message is a type of cluster state that some members have bound.
type message struct {
	name    string
	members []string
	// fields has the fields of each version of the schema, in the order of versionsOf.
	fields []*field
	// gaps are about members that have not described it.
	gaps []Gap
}

var errNoDescription = errors.New("its code was generated without a description: run hearsay-gen again, and deploy the service")

// newSurvey asks the members, unless isLocal is true. It fetches only the schemas that are not known.
func newSurvey(ctx context.Context, store fieldstore.Store, isLocal bool, known map[uint64]*messagejson.Schema) *survey {
	s := &survey{began: time.Now(), messages: map[uint32]*message{}, schemas: map[uint64]*messagejson.Schema{}}
	own := store.OwnTypes()
	var others []fieldstore.BoundType
	if !isLocal {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		var gaps []fieldstore.Gap
		others, gaps = store.AskTypes(asking)
		cancel()
		for _, gap := range gaps {
			s.gaps = append(s.gaps, Gap(gap))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	for _, v := range versionsOf(own, others) {
		id := state.TypeID(v.Name)
		m := cmp.Or(s.messages[id], &message{name: v.Name})
		s.messages[id], m.members = m, append(m.members, v.members...)
		schema, err := s.load(ctx, store, v, known[v.Schema])
		if err == nil {
			err = m.describe(schema, v)
		}
		if err != nil {
			m.gaps = append(m.gaps, Gap{v.members, fmt.Sprintf("uses %s, but %v", v.Name, err)})
		}
	}
	return s
}

// version is a type with all members that have the same schema for it.
type version struct {
	fieldstore.BoundType
	members []string
	// isOwn reports whether the node itself is among them.
	isOwn bool
}

// versionsOf returns the node's own versions first, and then the most common ones.
func versionsOf(own, others []fieldstore.BoundType) (all []*version) {
	versions := make(map[fieldstore.BoundType]*version)
	for i, t := range slices.Concat(own, others) {
		if t.Name == kvName || !dynamic.IsName(t.Name) {
			continue
		}
		key := fieldstore.BoundType{Name: t.Name, Schema: t.Schema}
		if versions[key] == nil {
			versions[key] = &version{BoundType: t, isOwn: i < len(own)}
			all = append(all, versions[key])
		}
		versions[key].members = append(versions[key].members, t.Member)
	}
	slices.SortStableFunc(all, func(a, b *version) int { return cmp.Compare(b.rank(), a.rank()) })
	return all
}

func (v *version) rank() int {
	if v.isOwn {
		return math.MaxInt
	}
	return len(v.members)
}

// load adds the schema of a version to the survey. It fetches it if known is nil.
func (s *survey) load(ctx context.Context, store fieldstore.Store, v *version, known *messagejson.Schema) (_ *messagejson.Schema, err error) {
	switch {
	case v.Schema == 0:
		return nil, errNoDescription
	case s.schemas[v.Schema] != nil:
		return s.schemas[v.Schema], nil
	case s.bytes > maxSurveyBytes:
		return nil, fmt.Errorf("the members' schemas have more than %d MiB together", maxSurveyBytes>>20)
	case known == nil:
		if known, err = v.fetch(ctx, store); err != nil {
			return nil, err
		}
	}
	s.schemas[v.Schema], s.bytes = known, s.bytes+len(known.Set)
	return known, nil
}

func (v *version) fetch(ctx context.Context, store fieldstore.Store) (_ *messagejson.Schema, err error) {
	for _, member := range v.members {
		var set string
		if set, err = store.Schema(ctx, fieldstore.BoundType{Member: member, Name: v.Name, Schema: v.Schema}); err == nil {
			return messagejson.Parse(set)
		}
	}
	return nil, fmt.Errorf("has not sent its schema: %.200q", err)
}

// describe adds the fields of a version.
func (m *message) describe(schema *messagejson.Schema, v *version) error {
	t := schema.Type(m.name)
	if t == nil || v.Name != m.name {
		return fmt.Errorf("does not describe %s, whose entries have that type ID", m.name)
	}
	for _, f := range t.Fields {
		m.fields = append(m.fields, &field{&fieldstore.Field{Field: f, Set: schema.Set, Message: m.name}, schema, v.members, v.isOwn})
	}
	return nil
}
