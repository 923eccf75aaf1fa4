package lawtest

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"
)

const (
	// histories is the number of random runs for each field (history.go).
	histories = 12
	// steps is the number of writes and merges in each run.
	steps = 40
	// samples is the number of random messages from which values are taken.
	samples = 6
)

// Test checks each field of the message T. newState is its generated constructor.
//
//   - After each write and merge, reads equal those of a naive model.
//   - Merging is commutative, associative and idempotent.
//   - Fields that the schema lacks survive, both in the message T and in values.
func Test[T any, M wiretest.Message[T], S any](t *testing.T, newState func(*clusterstate.Store) *S) {
	random, fields := fieldsOf[T, M](t, newState)
	for _, f := range fields {
		t.Run(string(f.descriptor.Name()), func(t *testing.T) {
			// A field has the same histories if -run selects only it.
			if err := f.check(rand.New(rand.NewPCG(random, uint64(f.descriptor.Number())))); err != nil {
				t.Error(err)
			}
		})
	}
}

// fieldsOf returns a seed for the histories, and a description of each field of the message T.
func fieldsOf[T any, M wiretest.Message[T], S any](t *testing.T, newState func(*clusterstate.Store) *S) (random uint64, fields []*field) {
	d := wiretest.Descriptor[T, M](t)
	source := wiretest.NewSource[T, M](t)
	var messages []protoreflect.Message
	for range samples {
		m := dynamicpb.NewMessage(d)
		if err := proto.Unmarshal(M(source.Next()).AppendTo(nil), m); err != nil {
			t.Fatal(err)
		}
		messages = append(messages, m)
	}
	for i := range d.Fields().Len() {
		f, err := newField(d.Fields().Get(i), messages)
		if err != nil {
			t.Fatal(err)
		}
		f.handle = func(store *clusterstate.Store) reflect.Value { return reflect.ValueOf(newState(store)).Elem().Field(i) }
		fields = append(fields, f)
	}
	return source.Rand.Uint64(), fields
}

// check runs the histories of a field.
func (f *field) check(random *rand.Rand) error {
	for range histories {
		if err := newHistory(f, random).run(); err != nil {
			return err
		}
	}
	return nil
}
