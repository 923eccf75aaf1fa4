package hearsayproto

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	pb "github.com/hearsay-gossip/hearsay/internal/test/testpb"
	"github.com/hearsay-gossip/hearsay/wire"
)

// within returns a record with a length.
func within(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

// measure returns the bytes that the result of decode keeps, and those that it has allocated in total.
func measure(decode func() decoding.Message) (kept, total int) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // a sync.Pool is empty only after the second
	runtime.ReadMemStats(&before)
	m := decode()
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(m)
	return int(after.HeapAlloc) - int(before.HeapAlloc), int(after.TotalAlloc - before.TotalAlloc)
}

func TestDecoderAllocatesInProportionToTheCharge(t *testing.T) {
	testenv.Slow(t)
	orders, legacies, parcels := codecOf[pb.Order]().Empty, codecOf[pb.Legacy]().Empty, codecOf[pb.Parcel]().Empty
	var keys strings.Builder
	for i := range 2000 {
		keys.WriteString(within(3, within(1, fmt.Sprint(i))))
	}
	many := func(record string) string { return strings.Repeat(record, 2000) }
	for name, c := range map[string]struct {
		empty   func() decoding.Message
		encoded string
	}{
		"messages":                {orders, many(within(8, ""))},
		"entries without values":  {orders, keys.String()},
		"small maps":              {orders, many(within(8, within(7, "")))},
		"cases of a oneof":        {orders, many(within(9, "") + within(10, ""))},
		"a packed list":           {orders, within(5, many("\x01"))},
		"a list in many records":  {orders, many(within(5, "\x01"))},
		"a list in many messages": {orders, many(within(6, within(5, "\x01")))},
		"a list in one entry":     {orders, within(3, many(within(2, within(5, "\x01"))))},
		"an extension":            {legacies, within(1, "") + many(within(101, ""))},
		"groups":                  {parcels, many("\x33\x34")},
		"a lazy field":            {parcels, within(5, within(1, "")+many(within(101, "")))},
		"small extensions":        {parcels, many("\x33" + within(5, within(1, "")+within(100, "")) + "\x34")},
		"wide messages":           {codecOf[descriptorpb.FileDescriptorSet]().Empty, many(within(1, within(8, "")))},
		"values":                  {codecOf[structpb.ListValue]().Empty, many(within(1, within(5, within(1, ""))))},
	} {
		encoded := []byte(c.encoded)
		var charged int
		decode := func() decoding.Message {
			m := c.empty()
			var err error
			if charged, err = decoding.Merge(m, encoded); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			return m
		}
		decode() // the first use parses the schema
		// A slice grows by a quarter, which is not charged, and leaves garbage of four times its size.
		if kept, total := measure(decode); kept > charged+charged/4 || total > 6*charged || total < charged/6 {
			t.Errorf("%s: the decoder keeps %d of %d bytes for a charge of %d", name, kept, total, charged)
		}
	}
}

func TestDepthHasTheLimitOfGeneratedMessages(t *testing.T) {
	inField := func(depth int) []byte {
		order := &pb.Order{}
		for range depth {
			order = &pb.Order{Replaces: order}
		}
		encoded, _ := proto.Marshal(order)
		return encoded
	}
	inEntry := func(depth int) []byte {
		order := &pb.Order{}
		for range depth {
			order = &pb.Order{Parts: map[string]*pb.Order{"": order}}
		}
		encoded, _ := proto.Marshal(order)
		return encoded
	}
	inGroup := func(depth int) []byte { return []byte(strings.Repeat("\x13", depth) + strings.Repeat("\x14", depth)) }
	orders, parcels := codecOf[pb.Order](), codecOf[pb.Parcel]()
	for depth, want := range map[int]error{10_000: nil, 10_001: wire.ErrLimit} {
		for i, err := range []error{orders.Check(inField(depth)), orders.Check(inEntry(depth)), parcels.Check(inGroup(depth))} {
			if !errors.Is(err, want) {
				t.Errorf("case %d, depth %d: the error is %v, want %v", i, depth, err, want)
			}
		}
	}
}

func TestMaxItemsCountsTheElementsOfTheDecodedMessage(t *testing.T) {
	item := within(2, "")
	flag := func(key byte) string { return within(7, string([]byte{8, key})) }
	for encoded, want := range map[string]error{
		item + item + item:                          nil,
		flag(1) + flag(2) + flag(1):                 nil,
		flag(1) + flag(2) + flag(3):                 wire.ErrLimit,
		within(8, item+item) + within(8, item+item): nil,
		within(6, item+item) + within(6, item+item): wire.ErrLimit,
		within(8, item+item+item+item):              wire.ErrLimit,
		within(3, within(2, item+item+item+item)):   wire.ErrLimit,
	} {
		if err := codecOf[pb.Order]().Check([]byte(encoded)); !errors.Is(err, want) {
			t.Errorf("%q: the error is %v, want %v", encoded, err, want)
		}
	}
}

// records draws bytes that are mostly a message.
func records(t *rapid.T, depth int) (encoded []byte) {
	for range rapid.IntRange(0, 3).Draw(t, "records") {
		number := rapid.SampledFrom([]protowire.Number{1, 2, 3, 4, 5, 6, 7, 100, 101}).Draw(t, "number")
		wireType := rapid.SampledFrom([]protowire.Type{2, 3, 0, 2, 3, 0, 1, 5, 4}).Draw(t, "type")
		encoded = protowire.AppendTag(encoded, number, wireType)
		switch {
		case wireType == protowire.BytesType && depth > 0:
			encoded = protowire.AppendBytes(encoded, records(t, depth-1))
		case wireType == protowire.StartGroupType && depth > 0:
			encoded = protowire.AppendTag(append(encoded, records(t, depth-1)...), number, protowire.EndGroupType)
		default:
			encoded = append(encoded, rapid.SampledFrom([]string{"\x00", "\x01", "\x01\x80", "four", "8 bytes!"}).Draw(t, "value")...)
		}
	}
	return encoded
}

func TestMeterAcceptsAllThatProtobufDoes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		encoded := records(t, 3)
		for _, m := range []proto.Message{new(pb.Order), new(pb.Legacy), new(pb.Parcel)} {
			budget := wire.Unlimited.Budget(len(encoded))
			err := charge(shapeOf(m.ProtoReflect().Descriptor()), encoded, &budget)
			if err != nil && (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(encoded, m) == nil {
				t.Fatalf("%T of %q: %v", m, encoded, err)
			}
		}
	})
}

func TestEqualValuesHaveEqualBytes(t *testing.T) {
	order := &pb.Order{Parts: map[string]*pb.Order{}}
	for i := range 50 {
		order.Parts[fmt.Sprint(i)] = nil
	}
	orders := codecOf[pb.Order]()
	first, _ := orders.Append(nil, order)
	if again, err := orders.Append(nil, proto.CloneOf(order)); err != nil || !bytes.Equal(first, again) {
		t.Errorf("got %q and %v, want %q", again, err, first)
	}
}

// Equal outlines spare each call the comparison of its fields.
func TestBothGeneratorsHaveOneOutline(t *testing.T) {
	for _, pair := range [][2]layout.Generated{
		{codecOf[pb.MethodList]().Empty(), new(hearsayv1.MethodList)},
		{codecOf[structpb.Value]().Empty(), new(wire.Value)},
	} {
		if got, want := layout.OutlineOf(pair[0]), layout.OutlineOf(pair[1]); !bytes.Equal(got, want) {
			t.Errorf("%T: got %q, want %q", pair[1], got, want)
		}
	}
}
