package transporttest

// A DeltaMatcher compares encoded changes, as members without the generated code do. This file translates between those and
// a generated message, by the message's descriptor.

import (
	"cmp"
	"fmt"
	"iter"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/descriptor"
	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// stateType is a type of member state.
type stateType struct {
	name string
	id   uint32
	// fields has the fields by their numbers.
	fields map[uint32]stateField
	// format returns the text of an encoded message.
	format func(encoded []byte) string
}

type stateField struct {
	name string
	// slot is the number under which the field travels: its own, or the lowest of its oneof.
	slot uint32
	// keyTag is the tag of the key in an entry of a map, and 0 for other fields.
	keyTag byte
}

// stateOwner is the run of a member whose state a delta carries.
type stateOwner struct {
	key        uint64
	generation uint64
}

func stateTypeOf[M any, P stateMessage[M]]() stateType {
	encoded, name := P(new(M)).ProtoDescriptor()
	set, err := descriptor.Read(encoded, nil)
	if err != nil {
		panic(fmt.Sprintf("transporttest: the descriptor of %s is damaged: generate the code again: %v", name, err))
	}
	messages := map[string]descriptor.Message{}
	for _, message := range set.Messages {
		messages[message.Name] = message
	}
	t := stateType{name: name, id: state.TypeID(name), fields: map[uint32]stateField{}, format: formatMessage[M, P]}
	for _, f := range messages[name].Fields {
		field := stateField{name: f.Name, slot: f.Number}
		for _, other := range messages[name].Fields {
			if f.Oneof != 0 && other.Oneof == f.Oneof {
				field.slot = min(field.slot, other.Number)
			}
		}
		if entry := messages[f.TypeName]; entry.IsMapEntry {
			field.keyTag = keyTagOf(entry.Fields[0].Kind)
		}
		t.fields[f.Number] = field
	}
	return t
}

// keyTagOf returns the tag of a map's key, which is field 1, for a value of FieldDescriptorProto.Type.
func keyTagOf(kind uint8) byte {
	const fixed64, fixed32, text, sfixed32, sfixed64 = 6, 7, 9, 15, 16
	wireType := rawproto.Varint
	switch kind {
	case fixed64, sfixed64:
		wireType = rawproto.Fixed64
	case fixed32, sfixed32:
		wireType = rawproto.Fixed32
	case text:
		wireType = rawproto.Bytes
	}
	return 1<<3 | byte(wireType)
}

func formatMessage[M any, P stateMessage[M]](encoded []byte) string {
	const maxRunes = 200
	message := P(new(M))
	if err := message.Unmarshal(encoded); err != nil {
		return fmt.Sprintf("%d bytes that do not decode (%v)", len(encoded), err)
	}
	text := []rune(fmt.Sprintf("%+v", message))
	if len(text) > maxRunes {
		return fmt.Sprintf("%s… (%d bytes)", string(text[:maxRunes]), len(encoded))
	}
	return string(text)
}

// split divides what generated code has encoded into the values of its slots.
func (t stateType) split(encoded []byte) map[state.Slot][]byte {
	values := map[state.Slot][]byte{}
	for len(encoded) > 0 {
		record, end := rawproto.Read(encoded, 0)
		field := t.fields[record.Number]
		slot := state.Slot{Type: t.id, Field: cmp.Or(field.slot, record.Number)} // a newer schema has further fields
		if field.keyTag != 0 {
			slot.Key = keyOf(record.Bytes)
		}
		values[slot] = append(values[slot], encoded[:end]...)
		encoded = encoded[end:]
	}
	return values
}

// keyOf returns the encoded key of a map entry, without tag and length.
func keyOf(entry []byte) string {
	key, _ := rawproto.Read(entry, 0)
	if key.WireType == rawproto.Bytes {
		return string(key.Bytes)
	}
	return string(key.AppendValue(nil))
}

// changesIn yields the changes of this type in an envelope, which may be nil.
func (t stateType) changesIn(envelope *hearsayv1.Envelope) iter.Seq2[stateOwner, state.Change] {
	return func(yield func(stateOwner, state.Change) bool) {
		if envelope == nil {
			return
		}
		for _, delta := range envelope.State {
			for _, c := range delta.Changes {
				change := state.Change{
					Slot:      state.Slot{Type: cmp.Or(c.Type, delta.Type), Field: c.Field, Key: string(c.Key)},
					Version:   c.Version,
					Value:     c.GetValue(),
					Deleted:   c.GetDeleted(),
					Offset:    c.Offset,
					TotalSize: c.TotalSize,
				}
				if change.Type == t.id && !yield(stateOwner{delta.Owner, delta.Generation}, change) {
					return
				}
			}
		}
	}
}

// describe says what a change does. All chunks of a value have the same text.
func (t stateType) describe(change state.Change) string {
	field := t.fields[change.Field]
	name := cmp.Or(field.name, fmt.Sprint("field ", change.Field))
	switch {
	case change.TotalSize > 0:
		return fmt.Sprintf("%s %s to %d bytes, in chunks", setting, name, change.TotalSize)
	case !change.Deleted:
		return fmt.Sprintf("%s %s", setting, t.format(change.Value))
	case field.keyTag != 0:
		return fmt.Sprintf("%s %s", deleting, t.format(replica.AppendKey(nil, change.Field, field.keyTag, change.Key)))
	}
	return fmt.Sprintf("%s %s", deleting, name)
}
