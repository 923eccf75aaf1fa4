package conformance

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	"golden.test/conformance/google"
	conformancev1 "golden.test/conformance/v1"
	"golden.test/seed"
)

// googleMessage is the type that protoc-gen-go generates for a message.
type googleMessage[G any] interface {
	*G
	proto.Message
}

// deterministic makes protobuf-go encode map entries in the order of their keys.
var deterministic = proto.MarshalOptions{Deterministic: true}

// fatalFunc reports a difference and ends the test.
type fatalFunc func(format string, args ...any)

// compare decodes b with hearsay and with protobuf-go. Both must accept or refuse
// it, and must encode the result to the same bytes. compare returns the error of
// hearsay's decoder under the limits of gossip.
func compare[T any, M wiretest.Message[T], G any, P googleMessage[G]](fatal fatalFunc, m M, b []byte) error {
	theirs := P(new(G))
	want := proto.Unmarshal(b, theirs)
	got := m.UnmarshalLimits(b, wire.Unlimited)
	if (got == nil) != (want == nil) {
		fatal("%x:\n    hearsay: %v\nprotobuf-go: %v", b, got, want)
	}
	if got == nil {
		ours, encoded := m.AppendTo(nil), encode(fatal, theirs)
		if !bytes.Equal(ours, encoded) && !bytes.Equal(shortTags[G, P](fatal, ours), encoded) {
			fatal("decoded from %x\n    hearsay: %x\nprotobuf-go: %x", b, ours, encoded)
		}
	}
	limited := m.UnmarshalLimits(b, wire.TightLimits(len(b)))
	if limited != got && !errors.Is(limited, wire.ErrLimit) {
		fatal("%x:\nwithout limits: %v\n   with limits: %v", b, got, limited)
	}
	return limited
}

// shortTags decodes and encodes b with protobuf-go, which shortens the tags of
// unknown fields. hearsay and dynamicpb preserve those tags.
func shortTags[G any, P googleMessage[G]](fatal fatalFunc, b []byte) []byte {
	m := P(new(G))
	if err := proto.Unmarshal(b, m); err != nil {
		fatal("protobuf-go cannot decode the bytes that hearsay encoded: %x: %v", b, err)
	}
	return encode(fatal, m)
}

func encode(fatal fatalFunc, m proto.Message) []byte {
	b, err := deterministic.Marshal(m)
	if err != nil {
		fatal("protobuf-go cannot encode the message that it decoded: %v", err)
	}
	return b
}

// agree compares the codecs on random messages, and on pairs of them that are
// merged into one message.
func agree[T any, M wiretest.Message[T], G any, P googleMessage[G]](t *testing.T) {
	d := wiretest.Descriptor[T, M](t)
	sameSchema(t, d, P(new(G)).ProtoReflect().Descriptor())
	reused := M(new(T))
	rapid.Check(t, func(t *rapid.T) {
		first := encoded(t, d, "first")
		compare[T, M, G, P](t.Fatalf, M(new(T)), first)
		compare[T, M, G, P](t.Fatalf, reused, first)
		if ours := reused.AppendTo(nil); len(ours) != reused.Size() {
			t.Fatalf("Size is %d, want %d", reused.Size(), len(ours))
		}
		compare[T, M, G, P](t.Fatalf, reused, append(first, encoded(t, d, "second")...))
	})
}

func encoded(t *rapid.T, d protoreflect.MessageDescriptor, label string) []byte {
	return encode(t.Fatalf, message(d).Draw(t, label))
}

// sameSchema checks that both types have the same fields.
func sameSchema(t *testing.T, ours, theirs protoreflect.MessageDescriptor) {
	t.Helper()
	if ours.Fields().Len() != theirs.Fields().Len() {
		t.Fatalf("%d fields, want %d", ours.Fields().Len(), theirs.Fields().Len())
	}
	for i := range ours.Fields().Len() {
		a, b := ours.Fields().Get(i), theirs.Fields().Get(i)
		if a.Name() != b.Name() || a.Number() != b.Number() || a.Kind() != b.Kind() || a.IsPacked() != b.IsPacked() || a.JSONName() != b.JSONName() {
			t.Errorf("field %v, want %v", a, b)
		}
	}
}

func TestCodecsAgreeWithProtobufGo(t *testing.T) {
	// rapid counts up from its seed, so near shifts must give distant seeds. 0 would mean "random".
	if given := flag.Lookup("rapid.seed").Value; given.String() == "0" {
		if err := given.Set(fmt.Sprint(rand.NewPCG(seed.Shifted(t, 0), 0).Uint64() | 1)); err != nil {
			t.Fatal(err)
		}
	}
	t.Run("AllTypes", agree[conformancev1.AllTypes, *conformancev1.AllTypes, google.AllTypes])
	t.Run("Presence", agree[conformancev1.Presence, *conformancev1.Presence, google.Presence])
	t.Run("Nothing", agree[conformancev1.Nothing, *conformancev1.Nothing, google.Nothing])
}

// FuzzAllTypes compares hearsay, protobuf-go and dynamicpb.
func FuzzAllTypes(f *testing.F) {
	corpus := newCorpus(f, seed.Shifted(f, 1), 64)
	for _, b := range corpus.inputs {
		f.Add(b)
		f.Add(corpus.next())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var m conformancev1.AllTypes
		compare[conformancev1.AllTypes, *conformancev1.AllTypes, google.AllTypes](t.Fatalf, &m, b)
		wiretest.Judge(t, &m, b)
	})
}
