package turns

// This file has the operations that are measured, and checks that the codecs agree about each input.

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/wire"
)

type operation string

const (
	encodeNew    operation = "Encode, new buffer"
	encodeReused operation = "Encode, reused buffer"
	decodeNew    operation = "Decode, new message"
	decodeReused operation = "Decode, reused message"
)

// A Row is one operation on one input.
type Row struct {
	message   string
	bytes     int
	operation operation
	work      work
}

func (r Row) name() string { return r.message + ": " + string(r.operation) }

// Ours is a message of hearsay's generator.
type Ours[T any] interface {
	*T
	AppendTo([]byte) []byte
	Unmarshal([]byte) error
	UnmarshalWithin([]byte, *wire.Budget) error
}

// Theirs is a message of protobuf-go with the methods of vtprotobuf.
type Theirs[T any] interface {
	*T
	proto.Message
	SizeVT() int
	MarshalVT() ([]byte, error)
	MarshalToSizedBufferVT([]byte) (int, error)
	UnmarshalVT([]byte) error
}

// Pooled is a message for which vtprotobuf has pools.
type Pooled[T any] interface {
	Theirs[T]
	ResetVT()
}

// An input is a message in protobuf's text format, so that it depends on the Go types of no codec.
type input struct {
	name string
	text string
}

// A sample is an input in each form.
type sample[PO, PT any] struct {
	encoded []byte
	ours    PO
	theirs  PT
}

// load parses an input with protobuf-go. It checks that the other two codecs decode its encoding, and encode the same message.
func load[O, T any, PO Ours[O], PT Theirs[T]](in input) (s sample[PO, PT], err error) {
	s.ours, s.theirs = new(O), new(T)
	if err := prototext.Unmarshal([]byte(in.text), s.theirs); err != nil {
		return s, fmt.Errorf("%s: the input does not fit this version of the schema: %w", in.name, err)
	}
	if s.encoded, err = proto.Marshal(s.theirs); err != nil {
		return s, fmt.Errorf("%s: %v: %w", in.name, protobufGo, err)
	}
	if err := errors.Join(s.ours.Unmarshal(s.encoded), agrees(s.ours.AppendTo(nil), s.theirs)); err != nil {
		return s, fmt.Errorf("%s: %v: %w", in.name, hearsay, err)
	}
	decoded := PT(new(T))
	decodeErr := decoded.UnmarshalVT(s.encoded)
	encoded, encodeErr := decoded.MarshalVT()
	if err := errors.Join(decodeErr, encodeErr, agrees(encoded, s.theirs)); err != nil {
		return s, fmt.Errorf("%s: %v: %w", in.name, vtprotobuf, err)
	}
	return s, nil
}

// agrees checks an encoding. It compares no bytes, because the order of fields and of map entries is free.
func agrees(encoded []byte, want proto.Message) error {
	got := want.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(encoded, got); err != nil {
		return err
	}
	if !proto.Equal(got, want) {
		return errors.New("decoding and encoding has changed the message")
	}
	return nil
}

// compare returns the rows that every message type has.
func compare[O, T any, PO Ours[O], PT Theirs[T]](inputs ...input) ([]Row, error) {
	var rows []Row
	for _, in := range inputs {
		s, err := load[O, T, PO, PT](in)
		if err != nil {
			return nil, err
		}
		var buffer []byte
		var ours PO
		var theirs PT
		add := func(o operation, w work) { rows = append(rows, Row{in.name, len(s.encoded), o, w}) }
		add(encodeNew, work{
			hearsay:    func() error { buffer = s.ours.AppendTo(nil); return nil },
			protobufGo: func() (err error) { buffer, err = proto.Marshal(s.theirs); return err },
			vtprotobuf: func() (err error) { buffer, err = s.theirs.MarshalVT(); return err },
		})
		add(encodeReused, work{
			hearsay: func() error { buffer = s.ours.AppendTo(buffer[:0]); return nil },
			protobufGo: func() (err error) {
				buffer, err = proto.MarshalOptions{}.MarshalAppend(buffer[:0], s.theirs)
				return err
			},
			vtprotobuf: func() error {
				size := s.theirs.SizeVT()
				buffer = slices.Grow(buffer[:0], size)[:size]
				_, err := s.theirs.MarshalToSizedBufferVT(buffer)
				return err
			},
		})
		add(decodeNew, work{
			hearsay:    func() error { ours = new(O); return ours.Unmarshal(s.encoded) },
			protobufGo: func() error { theirs = new(T); return proto.Unmarshal(s.encoded, theirs) },
			vtprotobuf: func() error { theirs = new(T); return theirs.UnmarshalVT(s.encoded) },
		})
	}
	return rows, nil
}

// compareReuse decodes two inputs alternately into one message, as the inbox of a transport does. With a single input,
// hearsay would find each string in its place already.
func compareReuse[O, T any, PO Ours[O], PT Pooled[T]](pairs ...[2]input) ([]Row, error) {
	var rows []Row
	for _, pair := range pairs {
		var samples [2]sample[PO, PT]
		for i, in := range pair {
			var err error
			if samples[i], err = load[O, T, PO, PT](in); err != nil {
				return nil, err
			}
		}
		current := 0
		next := func() []byte {
			current = 1 - current
			return samples[current].encoded
		}
		ours, plain, pooled := PO(new(O)), PT(new(T)), PT(new(T))
		limits, budget := wire.Limits{Strings: wire.NewStringCache()}, new(wire.Budget)
		w := work{
			hearsay: func() error {
				encoded := next()
				*budget = limits.Budget(len(encoded))
				return ours.UnmarshalWithin(encoded, budget)
			},
			protobufGo: func() error { return proto.Unmarshal(next(), plain) },
			vtprotobuf: func() error { pooled.ResetVT(); return pooled.UnmarshalVT(next()) },
		}
		for range samples {
			if err := errors.Join(w[hearsay](), agrees(ours.AppendTo(nil), samples[current].theirs)); err != nil {
				return nil, fmt.Errorf("%s: %v with reuse: %w", pair[0].name, hearsay, err)
			}
		}
		rows = append(rows, Row{pair[0].name, len(samples[0].encoded), decodeReused, w})
	}
	return rows, nil
}
