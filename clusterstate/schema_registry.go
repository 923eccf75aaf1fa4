package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file records which message types the program uses, and shares their schemas between members. An operator may ask any
// member to show or edit a field, even a member that has no code for it. For the admin API (package typedstate), that
// member then lists the types of the others with AskTypes, and fetches the schemas that it lacks with Schema.
//
// A schema is an encoded protobuf FileDescriptorSet, called a set here, and is identified by its hash. A type is bound once
// generated code has called Bind for it.

// schemas has the types that the program has bound to a store. If it binds two versions of a message, the later counts.
type schemas struct {
	// mu protects the maps.
	mu sync.Mutex
	// sets has the schema of each message by its full name. The schema is "" until Describe has been called.
	sets map[string]string
	// fields has, for each field, the check for entries from other schemas (schema_audit.go).
	fields map[ledger.Field]*audit
}

// Describe is for generated code. It takes the results of the message's ProtoDescriptor, with which tools show the state by
// field names.
func (b *Binding) Describe(set, name string) *Binding {
	s := &b.store.schemas
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets == nil {
		s.sets = map[string]string{}
	}
	if set != "" || s.sets[name] == "" {
		s.sets[name] = set
	}
	return b
}

// addField starts an audit for a field that the program uses, unless an audit with the same shape (types and merge rule)
// exists.
func (s *schemas) addField(id ledger.Field, name string, own shape, decodes func(*ledger.Entry) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fields == nil {
		s.fields = map[ledger.Field]*audit{}
	}
	if known := s.fields[id]; known == nil || known.shape != own {
		s.fields[id] = &audit{
			id:         id,
			name:       name,
			shape:      own,
			decodes:    decodes,
			snapshot:   new(ledger.Snapshot),
			mismatches: map[string][]mismatch{},
			counts:     map[mismatch]int{},
		}
	}
}

// The methods by which members describe their types. Only an operator's request leads to these calls.
var (
	typesMethod  = hearsay.NewMethod[wire.Empty, clusterstatev1.BoundTypes](methodPrefix + "Types")
	schemaMethod = hearsay.NewMethod[clusterstatev1.SchemaRequest, wire.BytesValue](methodPrefix + "Schema")
)

const (
	// schemaPartBytes is the size of each response but the last. A whole schema may not fit a call.
	schemaPartBytes = 128 << 10
	// maxSchemaBytes is the size of the largest schema that a member fetches.
	maxSchemaBytes = 4 << 20
)

var errSchemaChanged = errors.New("the schema has just changed: try again")

// schemaHash returns the hash that identifies a schema. It is 0 only if there is no schema.
func schemaHash(set string) uint64 {
	if set == "" {
		return 0
	}
	return max(wire.Key(set), 1)
}

func (s *schemas) boundTypes() *clusterstatev1.BoundTypes {
	s.mu.Lock()
	defer s.mu.Unlock()
	bound := new(clusterstatev1.BoundTypes)
	for _, name := range slices.Sorted(maps.Keys(s.sets)) {
		bound.Types = append(bound.Types, clusterstatev1.BoundType{Name: name, Schema: schemaHash(s.sets[name])})
	}
	return bound
}

func (s *schemas) withHash(hash uint64) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.sets)) {
		if schemaHash(s.sets[name]) == hash {
			return s.sets[name], nil
		}
	}
	return "", errSchemaChanged
}

func (s *Store) handleTypes(context.Context, *wire.Empty) (*clusterstatev1.BoundTypes, error) {
	return s.schemas.boundTypes(), nil
}

// handleSchema returns the part of a schema that begins at the requested offset.
func (s *Store) handleSchema(_ context.Context, request *clusterstatev1.SchemaRequest) (*wire.BytesValue, error) {
	set, err := s.schemas.withHash(request.Schema)
	rest := set[min(int64(request.Offset), int64(len(set))):]
	return &wire.BytesValue{Value: []byte(rest[:min(len(rest), schemaPartBytes)])}, err
}

func typesOf(member string, bound *clusterstatev1.BoundTypes) (types []fieldstore.BoundType) {
	for _, t := range bound.Types {
		types = append(types, fieldstore.BoundType{Member: member, Name: t.Name, Schema: t.Schema})
	}
	return types
}

// OwnTypes implements fieldstore.Store.
func (s typedStore) OwnTypes() []fieldstore.BoundType {
	return typesOf(s.node.ID(), s.schemas.boundTypes())
}

// AskTypes implements fieldstore.Store. It asks all other members with an open store for their types. gaps names the
// members whose types remain unknown, and why.
func (s typedStore) AskTypes(ctx context.Context) (types []fieldstore.BoundType, gaps []fieldstore.Gap) {
	addGap := func(reason string, members ...string) {
		if len(members) > 0 {
			gaps = append(gaps, fieldstore.Gap{Members: members, Reason: reason})
		}
	}
	s.mu.Lock()
	live := slices.Sorted(maps.Keys(s.participants))
	dead := s.deadParticipants()
	isCurrent := s.isViewCurrent()
	s.mu.Unlock()

	hasAnswered := make(map[string]bool)
	answers, _ := typesMethod.CallEach(ctx, s.node, live, nil) // each failure becomes a gap
	for _, a := range answers {
		if a.Err == nil {
			types = append(types, typesOf(a.Member, a.Response)...)
			hasAnswered[a.Member] = true
		}
	}
	addGap("has not answered: try again", slices.DeleteFunc(live, func(id string) bool { return hasAnswered[id] })...)
	addGap("is dead or cut off, so its schema is unknown", dead...)
	if !isCurrent {
		addGap(errViewNotCurrent.Error(), s.node.ID())
	}
	return types, gaps
}

// Schema implements fieldstore.Store. It fetches the schema of t from its member, part by part.
func (s typedStore) Schema(ctx context.Context, t fieldstore.BoundType) (string, error) {
	if t.Member == s.node.ID() {
		return s.schemas.withHash(t.Schema)
	}
	var set []byte
	for isLast := false; !isLast; {
		part, err := schemaMethod.Call(ctx, s.node, t.Member, &clusterstatev1.SchemaRequest{Schema: t.Schema, Offset: uint32(len(set))})
		if err != nil {
			return "", err
		}
		set = append(set, part.Value...)
		isLast = len(part.Value) < schemaPartBytes
		if len(set) > maxSchemaBytes {
			return "", fmt.Errorf("it has more than %d MiB: move the message to a package of its own", maxSchemaBytes>>20)
		}
	}
	return string(set), errUnless(schemaHash(string(set)) == t.Schema, errSchemaChanged)
}
