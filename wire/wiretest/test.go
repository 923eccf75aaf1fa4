package wiretest

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// rounds is the number of random messages of each test.
const rounds = 64

// Test tests all methods of a generated message against dynamicpb.
func Test[T any, M Message[T]](t *testing.T) {
	s := &suite[T, M]{d: Descriptor[T, M](t)}
	run(t, "RoundTrip", s.roundTrip)
	run(t, "Merge", s.merge)
	run(t, "Truncated", s.truncated)
	run(t, "Corrupted", s.corrupted)
	run(t, "Copies", s.copies)
	run(t, "EarlierResults", s.earlierResults)
	run(t, "Limits", s.limits)
	run(t, "Allocations", s.allocations)
}

func run(t *testing.T, name string, test func(t testing.TB)) {
	t.Run(name, func(t *testing.T) { test(t) })
}

type suite[T any, M Message[T]] struct {
	d protoreflect.MessageDescriptor
}

// roundTrip decodes messages that dynamicpb encoded, into a new message and into a reused one.
func (s *suite[T, M]) roundTrip(t testing.TB) {
	rng := newRand(t)
	reused := M(new(T))
	for range rounds {
		b := randomEncoded(t, rng, s.d)
		judge(t, s.d, M(new(T)), b)
		judge(t, s.d, reused, b)
		s.decode(t, reused, b)
		sameEncoding(t, reused, b, b)
	}
}

// merge decodes concatenated messages, with additional fields of any wire type between them.
func (s *suite[T, M]) merge(t testing.TB) {
	rng := newRand(t)
	reused := M(new(T))
	for range rounds {
		parts := [][]byte{randomEncoded(t, rng, s.d), randomEncoded(t, rng, s.d)}
		for range rng.IntN(4) {
			parts = append(parts, fieldOfAnyType(rng, s.d))
		}
		rng.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		judge(t, s.d, reused, bytes.Join(parts, nil))
	}
}

// fieldOfAnyType returns an encoded field with a number of the message, or the next one, and
// with any wire type.
func fieldOfAnyType(rng *rand.Rand, d protoreflect.MessageDescriptor) []byte {
	highest := 1
	for i := range d.Fields().Len() {
		highest = max(highest, int(d.Fields().Get(i).Number()))
	}
	return appendField(rng, nil, protoreflect.FieldNumber(1+rng.IntN(highest+1)))
}

func (s *suite[T, M]) truncated(t testing.TB) {
	rng := newRand(t)
	reused := M(new(T))
	for range rounds / 8 {
		b := randomEncoded(t, rng, s.d)
		step := 1 + len(b)/64
		for n := 0; n < len(b); n += step {
			// In a copy of this size, reading beyond the end panics.
			judge(t, s.d, reused, bytes.Clone(b[:n]))
		}
	}
}

func (s *suite[T, M]) corrupted(t testing.TB) {
	rng := newRand(t)
	reused := M(new(T))
	for range rounds * 4 {
		b := randomEncoded(t, rng, s.d)
		b = b[:min(len(b), 512)]
		for range 1 + rng.IntN(4) {
			b = corrupt(rng, b)
		}
		judge(t, s.d, reused, b)
	}
}

// corrupt changes, removes or inserts bytes at a random position.
func corrupt(rng *rand.Rand, b []byte) []byte {
	if len(b) == 0 {
		return append(b, byte(rng.Uint32()))
	}
	at := rng.IntN(len(b))
	switch rng.IntN(5) {
	case 0:
		b[at] ^= 1 << rng.IntN(8)
	case 1:
		b[at] = byte(rng.Uint32())
	case 2:
		b = slices.Delete(b, at, at+1)
	case 3:
		b = slices.Insert(b, at, byte(rng.Uint32()))
	default:
		// This may make a length very large.
		b = slices.Insert(b, at, 0xff, 0xff, 0xff, 0xff, 0x07)
	}
	return b
}

// copies tests Clone, CopyFrom, Equal and Reset.
func (s *suite[T, M]) copies(t testing.TB) {
	rng := newRand(t)
	target := M(new(T))
	for turn := range max(rounds, s.d.Fields().Len()) {
		a := randomEncoded(t, rng, s.d)
		b := variant(t, rng, s.d, a, turn)
		m, o := M(new(T)), M(new(T))
		s.decode(t, m, a)
		s.decode(t, o, b)
		if m.Equal((*T)(o)) != bytes.Equal(a, b) || o.Equal((*T)(m)) != bytes.Equal(a, b) {
			t.Fatalf("Equal returns the wrong result for %x and %x", a, b)
		}
		clone := M(m.Clone())
		target.CopyFrom((*T)(m))
		sameEncoding(t, clone, a, a)
		sameEncoding(t, target, a, a)
		if !m.Equal((*T)(clone)) || !m.Equal((*T)(target)) {
			t.Fatalf("%x does not equal its copy", a)
		}
		// A change of the copies must not affect the message.
		other := randomEncoded(t, rng, s.d)
		s.overwrite(t, clone, other)
		s.overwrite(t, target, other)
		sameEncoding(t, m, a, a)
		target.Reset()
		if target.Size() != 0 || !target.Equal(new(T)) || !target.Equal(nil) {
			t.Fatalf("%x is not empty after Reset", other)
		}
	}
}

func (s *suite[T, M]) decode(t testing.TB, m M, b []byte) {
	t.Helper()
	if err := m.UnmarshalLimits(b, wire.Unlimited); err != nil {
		t.Fatalf("%x: %v", b, err)
	}
}

// overwrite decodes b into the memory that m has.
func (s *suite[T, M]) overwrite(t testing.TB, m M, b []byte) {
	if err := reuse(m, b); err != nil {
		t.Fatalf("%x: %v", b, err)
	}
}

// earlierResults checks that what a program has taken from a message outlives the next use of its variable.
func (s *suite[T, M]) earlierResults(t testing.TB) {
	rng := newRand(t)
	m, o := M(new(T)), M(new(T))
	for range rounds {
		first, second := randomEncoded(t, rng, s.d), randomEncoded(t, rng, s.d)
		s.decode(t, o, second)
		for _, replace := range []func(){
			func() { s.decode(t, m, second) },
			func() { m.CopyFrom((*T)(o)) },
			func() { m.Reset(); s.overwrite(t, m, second) },
		} {
			s.decode(t, m, first)
			kept := *m
			replace()
			sameEncoding(t, M(&kept), first, second)
		}
	}
}

// limits checks that a decoder rejects a message beyond its memory limit and leaves the message
// empty.
func (s *suite[T, M]) limits(t testing.TB) {
	rng := newRand(t)
	m := M(new(T))
	for range rounds {
		b := randomEncoded(t, rng, s.d)
		if len(b) < 2 {
			continue
		}
		s.decode(t, m, b)
		if err := m.UnmarshalLimits(b, wire.Limits{Memory: len(b) - 1}); !errors.Is(err, wire.ErrLimit) {
			t.Fatalf("%x: error is %v with a limit below the size of the input", b, err)
		}
		if m.Size() != 0 {
			t.Fatalf("%x: the message is not empty after ErrLimit", b)
		}
	}
}

// allocations checks the methods that reuse memory. Maps allocate all the same.
func (s *suite[T, M]) allocations(t testing.TB) {
	if anyField(s.d, protoreflect.FieldDescriptor.IsMap) {
		return
	}
	rng := newRand(t)
	m, budget := M(new(T)), new(wire.Budget)
	for range rounds / 8 {
		b := randomEncoded(t, rng, s.d)
		s.decode(t, m, b)
		buffer := make([]byte, 0, 2*len(b)+16)
		if n := testing.AllocsPerRun(5, func() { buffer = m.AppendTo(buffer[:0]) }); n > 0 {
			t.Errorf("AppendTo allocates %v times for %x", n, b)
		}
		decode := func() {
			*budget = wire.Unlimited.Budget(len(b))
			if err := m.UnmarshalWithin(b, budget); err != nil {
				t.Error(err)
			}
		}
		if n := testing.AllocsPerRun(5, decode); n > 0 {
			t.Errorf("decoding again allocates %v times for %x", n, b)
		}
	}
}

// Fuzz is a fuzz target for the decoder of a generated message.
func Fuzz[T any, M Message[T]](f *testing.F) {
	d := Descriptor[T, M](f)
	rng := rand.New(rand.NewPCG(testenv.Seed(1), 2))
	for range 16 {
		b := randomEncoded(f, rng, d)
		f.Add(b)
		f.Add(corrupt(rng, bytes.Clone(b)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m := M(new(T))
		judge(t, d, m, b)
		judge(t, d, m, b)
	})
}
