package conformance

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wiretest"

	"golden.test/conformance/google"
	conformancev1 "golden.test/conformance/v1"
	"golden.test/seed"
)

var inputs = flag.Int("inputs", 10_000, "number of inputs of TestCorruptedInputs")

// TestCorruptedInputs compares the decoders on corrupted messages, and checks that
// hearsay's decoder allocates no more than its limits allow. .ci/step fuzz-long runs
// it with ten million inputs.
func TestCorruptedInputs(t *testing.T) {
	corpus := newCorpus(t, seed.Shifted(t, 1), 2048)
	var accepted, limited, refused int
	fresh, reused := new(conformancev1.AllTypes), new(conformancev1.AllTypes)
	for i := range *inputs {
		b := corpus.next()
		// Only every eighth input: reading the memory statistics stops the world,
		// and dynamicpb is slow.
		if i%8 == 0 {
			withinLimits(t, fresh, b)
			wiretest.Judge(t, reused, b)
		}
		err := compare[conformancev1.AllTypes, *conformancev1.AllTypes, google.AllTypes](t.Fatalf, reused, b)
		switch {
		case err == nil:
			accepted++
		case errors.Is(err, wire.ErrLimit):
			limited++
		default:
			refused++
		}
	}
	t.Logf("%d inputs: %d accepted, %d beyond limits, %d refused", *inputs, accepted, limited, refused)
	// The test needs inputs of all three kinds. One input in 500 exceeds the limits,
	// so a short run may have none.
	if share := *inputs / 50; accepted < share || refused < share || limited == 0 && *inputs >= 5_000 {
		t.Errorf("%d accepted, %d beyond limits, %d refused", accepted, limited, refused)
	}
}

// withinLimits decodes b into an empty message and checks how many bytes that
// allocates.
func withinLimits(t *testing.T, m *conformancev1.AllTypes, b []byte) {
	*m = conformancev1.AllTypes{}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	limits := wire.TightLimits(len(b))
	err := m.UnmarshalLimits(b, limits)
	runtime.ReadMemStats(&after)
	bound := uint64(3 * limits.Memory)
	if got := after.TotalAlloc - before.TotalAlloc; got > bound {
		t.Fatalf("%x: the decoder allocated %d bytes for an input of %d, want at most %d (%v)", b, got, len(b), bound, err)
	}
}

// corpus makes corrupted inputs from encoded messages.
type corpus struct {
	rng    *rand.Rand
	inputs [][]byte
}

func newCorpus(tb testing.TB, seed uint64, size int) *corpus {
	c := &corpus{rng: rand.New(rand.NewPCG(seed, 0))}
	d := wiretest.Descriptor[conformancev1.AllTypes](tb)
	draw := message(d)
	for len(c.inputs) < size {
		var m *dynamicpb.Message = draw.Example(int(c.rng.Int32()))
		b, err := deterministic.Marshal(m)
		if err != nil {
			tb.Fatal(err)
		}
		c.inputs = append(c.inputs, b)
	}
	c.inputs = append(c.inputs, bombs(d)...)
	return c
}

// bombs returns short inputs whose messages take much memory.
func bombs(d protoreflect.MessageDescriptor) [][]byte {
	var list [][]byte
	for i := range d.Fields().Len() {
		if field := d.Fields().Get(i); field.Message() != nil && field.Cardinality() == protoreflect.Repeated {
			empty := protowire.AppendBytes(protowire.AppendTag(nil, field.Number(), protowire.BytesType), nil)
			list = append(list, slices.Repeat(empty, 400))
		}
	}
	return list
}

// next returns one message or parts of two, with up to three faults.
func (c *corpus) next() []byte {
	b := bytes.Clone(c.any())
	if c.rng.IntN(4) == 0 {
		b = c.splice(b, c.any())
	}
	for range c.rng.IntN(4) {
		b = c.fault(b)
	}
	return b
}

func (c *corpus) any() []byte { return c.inputs[c.rng.IntN(len(c.inputs))] }

// splice inserts a random part of o into b.
func (c *corpus) splice(b, o []byte) []byte {
	if len(o) == 0 {
		return b
	}
	from := c.rng.IntN(len(o))
	to := from + c.rng.IntN(len(o)-from+1)
	return slices.Insert(b, c.rng.IntN(len(b)+1), o[from:to]...)
}

// edges are bytes with a special meaning as a tag, length or varint.
var edges = []byte{0x00, 0x01, 0x07, 0x0a, 0x0b, 0x0c, 0x7f, 0x80, 0x81, 0xff}

// fault changes b at a random place.
func (c *corpus) fault(b []byte) []byte {
	if len(b) == 0 {
		return append(b, byte(c.rng.Uint32()))
	}
	at := c.rng.IntN(len(b))
	switch c.rng.IntN(7) {
	case 0:
		b[at] ^= 1 << c.rng.IntN(8)
	case 1:
		b[at] = edges[c.rng.IntN(len(edges))]
	case 2:
		return b[:at]
	case 3:
		return slices.Delete(b, at, at+1)
	case 4:
		return slices.Insert(b, at, byte(c.rng.Uint32()))
	case 5:
		// This makes a length, a number or a tag very large.
		return slices.Insert(b, at, protowire.AppendVarint(nil, c.rng.Uint64()>>c.rng.IntN(64))...)
	default:
		// This wraps b into a field with a message or a group.
		number := protowire.Number(1 + c.rng.IntN(330))
		if c.rng.IntN(4) == 0 {
			b = append(protowire.AppendTag(nil, number, protowire.StartGroupType), b...)
			return protowire.AppendTag(b, number, protowire.EndGroupType)
		}
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), b)
	}
	return b
}
