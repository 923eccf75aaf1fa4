package layout

import (
	"iter"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/data/descriptor"
	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Message has the field types of a message. It is immutable. nil stands for a message of which no field is known.
type Message struct {
	kind   kind
	fields map[uint64]field
}

type field struct {
	name string
	kind kind
	// message is set for a field with messages.
	message *Message
}

// Generated is a pointer to a generated message.
type Generated interface {
	ProtoDescriptor() (set, name string)
}

// known has a *Message for each argument of Of.
var known sync.Map

// Of returns the field types of a generated message. Pass a nil pointer: the result is cached by it.
func Of(m Generated) *Message {
	found, ok := known.Load(m)
	if !ok {
		found, _ = known.LoadOrStore(m, Parse(m.ProtoDescriptor()))
	}
	return found.(*Message)
}

// Parse returns a message of an encoded FileDescriptorSet. What the set lacks has no known fields.
func Parse(set, name string) *Message {
	declared, _ := descriptor.Read(set, nil) // of a malformed set, the part before the fault counts
	all := messages{}
	for _, m := range declared.Messages {
		for _, f := range m.Fields {
			all.named(m.Name).fields[uint64(f.Number)] = all.field(f)
			if kind(f.Kind) == kindGroup {
				f.Kind = uint8(kindMessage)
				all.named(m.Name).fields[uint64(f.Number)|groupFields] = all.field(f)
			}
		}
	}
	return all.named(name)
}

// Kind returns a number that differs for each well-known message, and is the same for all others. It is between 11 and 127.
func (m *Message) Kind() byte { return byte(m.kind) }

// KindName returns the name for a result of Message.Kind.
func KindName(k byte) string { return kind(k).String() }

// maxDepth is more than any decoder accepts.
const maxDepth = 1000

// groupFields is a bit above all field numbers. In layouts and outlines, only a message has inner fields. So a group is listed
// twice: by its number as a group, and with this bit as a message. A reader that has no such group ignores the latter.
const groupFields = 1 << 32

// maxGroupDepth is the largest number of groups directly within each other whose fields are checked. A group has no length, so
// each level reads the inner ones again.
const maxGroupDepth = 100

// messages has messages by their full names.
type messages map[string]*Message

func (all messages) named(name string) *Message {
	name = strings.TrimPrefix(name, ".")
	if all[name] == nil {
		all[name] = &Message{kind: kindOfMessage(name), fields: map[uint64]field{}}
	}
	return all[name]
}

// field converts the declaration of a field.
func (all messages) field(declared descriptor.Field) field {
	f := field{name: declared.Name, kind: kind(declared.Kind).element()}
	if f.kind == kindMessage {
		f.message = all.named(declared.TypeName)
		f.kind = f.message.kind
	}
	if declared.IsRepeated {
		f.kind |= repeated
	}
	return f
}

// fieldsOf yields the number and the content of each field of an encoded message, up to the first malformed one.
func fieldsOf(encoded []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		budget := wire.Unlimited.Budget(len(encoded))
		for end := 0; end < len(encoded); {
			tag, start := wire.Tag(encoded, end)
			if start < 0 {
				return
			}
			end = wire.Skip(encoded, start, tag, &budget)
			if end < 0 {
				return
			}
			if tag&7 == wireBytes {
				_, start = wire.Varint(encoded, start)
			}
			if !yield(tag>>3, encoded[start:end]) {
				return
			}
			if tag&7 == wireGroup && !yield(tag>>3|groupFields, checkedFields(encoded[start:end], tag)) {
				return
			}
		}
	}
}

// checkedFields returns the fields in the value of a group, or none if it exceeds maxGroupDepth.
func checkedFields(value []byte, tag uint64) []byte {
	budget := wire.Limits{Depth: maxGroupDepth}.Budget(len(value))
	if wire.Skip(value, 0, tag, &budget) < 0 {
		return nil
	}
	return rawproto.GroupFields(value, uint32(tag>>3))
}

// Find returns the content of a field of an encoded message, or nil. path has its number, behind those of the enclosing fields.
func Find(encoded []byte, path ...uint64) []byte {
	for _, number := range path {
		encoded = find(encoded, number)
	}
	return encoded
}

func find(encoded []byte, wanted uint64) []byte {
	for number, content := range fieldsOf(encoded) {
		if number == wanted {
			return content
		}
	}
	return nil
}
