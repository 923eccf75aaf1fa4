package sharded

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/mapname"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Stored data depends on the name and the type of a map, and the generator cannot see the arguments of StartMap. So a schema
// declares both, and generated code passes them on as a Declaration.

// Declaration is the name and the value type of a Map. The generator writes one for each message with the option map, here
// LinkMap, and then refuses changes that would lose the stored values:
//
//	message Link {
//	  option (hearsay.v1.message).map = "links";
//	  string url = 1;
//	}
//
// A Declaration is immutable, and any number of nodes can start it. For a message of protoc-gen-go, use package hearsayproto.
type Declaration[T any] struct {
	privateDeclaration[T]
	// name becomes Config.Placement.Name.
	name string
	// values is nil in the zero value.
	values *decoding.Codec[T]
}

// Declare returns the declaration of a map. Generated code calls it, with only the first type argument. If a schema could not
// have the name, Start fails.
func Declare[T any, P hearsay.Message[T]](name string) Declaration[T] {
	return declarer[T]{}.Declare(name, decoding.CodecOf[T, P]())
}

// privateDeclaration gives package hearsayproto a declarer.
type privateDeclaration[T any] = private.Part[declarer[T]]

type declarer[T any] struct{}

// Declare is the function Declare for any codec.
func (d declarer[T]) Declare(name string, values decoding.Codec[T]) Declaration[T] {
	return Declaration[T]{privateDeclaration: private.New(d), name: name, values: &values}
}

// Name returns the name that identifies the map in the cluster. A name from a schema is also valid for a directory.
func (d Declaration[T]) Name() string { return d.name }

// Start is [StartMap] with the declared name and type. It fills in Config.Placement.Name, and fails if that is another name.
func (d Declaration[T]) Start(node hearsay.AnyNode, config Config, store Store, updates ...AnyUpdate[T]) (*Map[T], error) {
	if d.values == nil {
		return nil, errors.New("sharded: the Declaration is empty: use the variable that is generated for a message " +
			"with the option (hearsay.v1.message).map")
	}
	if err := mapname.Check(d.name); err != nil {
		return nil, fmt.Errorf("sharded: %w", err)
	}
	if given := config.Placement.Name; given != "" && given != d.name {
		return nil, fmt.Errorf("sharded: the map is declared as %q, but Config.Placement.Name is %q: leave it unset", d.name, given)
	}
	config.Placement.Name = d.name
	m, err := startMap(*d.values, node, config, store, updates)
	if errors.Is(err, placement.ErrOpen) { // the remedy of StartMap, another Placement.Name, would be refused here
		return nil, fmt.Errorf("%w: start the map %q once on each node, or declare it with another name", errors.Unwrap(err), d.name)
	}
	return m, err
}
