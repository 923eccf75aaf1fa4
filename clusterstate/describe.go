package clusterstate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	clusterstatev1 "github.com/hearsay-gossip/hearsay/gen/hearsay/clusterstate/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The methods by which members describe their types. Only an operator's request leads to these calls.
var (
	typesMethod  = hearsay.NewMethod[wire.Empty, clusterstatev1.BoundTypes](methodPrefix + "Types")
	schemaMethod = hearsay.NewMethod[clusterstatev1.SchemaRequest, wire.BytesValue](methodPrefix + "Schema")
)

const (
	// schemaPartBytes is the size of each response but the last. A whole schema may not fit a call.
	schemaPartBytes = 128 << 10
	maxSchemaBytes  = 4 << 20
)

var errSchemaChanged = errors.New("the schema has just changed: try again")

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

func (s *Store) handleSchema(_ context.Context, request *clusterstatev1.SchemaRequest) (*wire.BytesValue, error) {
	set, err := s.schemas.withHash(request.Schema)
	rest := set[min(int64(request.Offset), int64(len(set))):]
	return &wire.BytesValue{Value: []byte(rest[:min(len(rest), schemaPartBytes)])}, err
}

func typesOf(member string, bound *clusterstatev1.BoundTypes) (types []typedstate.BoundType) {
	for _, t := range bound.Types {
		types = append(types, typedstate.BoundType{Member: member, Name: t.Name, Schema: t.Schema})
	}
	return types
}

// OwnTypes implements typedstate.Store.
func (s typedStore) OwnTypes() []typedstate.BoundType {
	return typesOf(s.node.ID(), s.schemas.boundTypes())
}

// AskTypes implements typedstate.Store.
func (s typedStore) AskTypes(ctx context.Context) (types []typedstate.BoundType, gaps []typedstate.Gap) {
	addGap := func(reason string, members ...string) {
		if len(members) > 0 {
			gaps = append(gaps, typedstate.Gap{Members: members, Reason: reason})
		}
	}
	s.mu.Lock()
	live, dead, isCurrent := slices.Sorted(maps.Keys(s.participants)), s.deadParticipants(), s.isViewCurrent()
	s.mu.Unlock()

	var earlier []string
	hasAnswered := make(map[string]bool)
	answers, _ := typesMethod.CallEach(ctx, s.node, live, nil) // each failure becomes a gap
	for _, a := range answers {
		switch {
		case a.Err == nil:
			types, hasAnswered[a.Member] = append(types, typesOf(a.Member, a.Response)...), true
		case errors.Is(a.Err, hearsay.ErrNoHandler):
			earlier, hasAnswered[a.Member] = append(earlier, a.Member), true
		}
	}
	addGap("runs release 0.3, which does not describe its state: upgrade it", earlier...)
	addGap("has not answered: try again", slices.DeleteFunc(live, func(id string) bool { return hasAnswered[id] })...)
	addGap("is dead or cut off, so its schema is unknown", dead...)
	if !isCurrent {
		addGap(errViewNotCurrent.Error(), s.node.ID())
	}
	return types, gaps
}

// Schema implements typedstate.Store.
func (s typedStore) Schema(ctx context.Context, t typedstate.BoundType) (string, error) {
	if t.Member == s.node.ID() {
		return s.schemas.withHash(t.Schema)
	}
	var set []byte
	for isLast := false; !isLast; {
		part, err := schemaMethod.Call(ctx, s.node, t.Member, &clusterstatev1.SchemaRequest{Schema: t.Schema, Offset: uint32(len(set))})
		if err != nil {
			return "", err
		}
		set, isLast = append(set, part.Value...), len(part.Value) < schemaPartBytes
		if len(set) > maxSchemaBytes {
			return "", fmt.Errorf("it has more than %d MiB: move the message to a package of its own", maxSchemaBytes>>20)
		}
	}
	return string(set), errUnless(schemaHash(string(set)) == t.Schema, errSchemaChanged)
}
