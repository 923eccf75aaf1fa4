package codegen

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Values of the enums StateScope and StateWhenDead in annotations.proto.
const (
	scopeMember  = 1
	scopeCluster = 2
	whenDeadHide = 1
	whenDeadDrop = 2
)

// replica builds the replica of a message of member state. In messages without the option
// state, the options for fields of state are problems.
func (b *builder) replica(m *Message, d protoreflect.MessageDescriptor) {
	if b.isClusterState(d) {
		return
	}
	for field := range each(d.Fields()) {
		b.refuseClusterOptions(field)
	}
	scope, ok := b.option(d, optionState)
	isState := ok && scope.Enum() != 0
	if isState && scope.Enum() != scopeMember {
		b.problems.at(d, "message %s: option %s = %d is unknown to this version of the generator", d.FullName(), optionState, scope.Enum())
	}
	if !isState {
		for field := range each(d.Fields()) {
			b.refuseStateOptions(field)
		}
		return
	}
	b.checkTypeID(d)
	r := &Replica{
		File:   b.files[m.Package].take(m.File + "_replica"),
		Name:   b.takeName(m.Name+"Replica", "the replica of", d),
		New:    b.takeName("New"+m.Name+"Replica", "the replica constructor of", d),
		Field:  b.takeName(m.Name+"Field", "the field numbers of", d),
		Change: b.takeName(m.Name+"Change", "the changes of", d),
		Type:   b.names[m.Package].take(strings.ToLower(m.Name[:1]) + m.Name[1:] + "Type"),
	}
	m.Replica = r
	// The generated methods call this method of the embedded replica.Replica.
	methods := newScope("ClearField")
	for i, f := range m.Fields {
		rf := &ReplicaField{Field: f, Slot: f.Number, Const: b.takeName(r.Field+f.Name, "the number of", d.Fields().Get(i))}
		switch {
		case f.Shape == Map:
			// Protobuf's name for an entry of the map labels is LabelsEntry. A singular
			// such as SetLabel would need a grammar of English, with exceptions.
			rf.SetEntry, rf.RemoveEntry = methods.take("Set"+f.Name+"Entry"), methods.take("Remove"+f.Name+"Entry")
		default:
			rf.Set = methods.take("Set" + f.Name)
			if f.Shape == Optional {
				rf.Clear = methods.take("Clear" + f.Name)
			}
		}
		if f.Oneof != nil {
			rf.Slot = f.Oneof.Cases[0].Number
		}
		b.stateOptions(rf, d.Fields().Get(i))
		r.Fields = append(r.Fields, rf)
	}
	for _, o := range m.Oneofs {
		clearName := methods.take("Clear" + o.Name)
		first := r.Fields[slices.Index(m.Fields, o.Cases[0])]
		r.Oneofs = append(r.Oneofs, ReplicaOneof{Oneof: o, Clear: clearName, Const: first.Const})
	}
}

// typeID returns the number that stands for the name of a message or a method on the wire.
func typeID(name string) uint32 {
	sum := sha256.Sum256([]byte(name))
	return max(1, binary.LittleEndian.Uint32(sum[:]))
}

// checkTypeID adds a problem if the message has the same type ID on the wire as another one.
func (b *builder) checkTypeID(d protoreflect.MessageDescriptor) {
	id := typeID(string(d.FullName()))
	if other, taken := b.typeIDs[id]; taken {
		b.problems.at(d, "message %s has the same type ID on the wire as %s: rename one of them", d.FullName(), other)
	}
	b.typeIDs[id] = d.FullName()
}

// stateOptions reads the options for fields of replicated state.
func (b *builder) stateOptions(f *ReplicaField, d protoreflect.FieldDescriptor) {
	choice := func(name protoreflect.Name, values int) int {
		value, ok := b.option(d, name)
		if ok && (value.Enum() < 0 || int(value.Enum()) >= values) {
			b.problems.at(d, "field %s: option %s = %d is unknown to this version of the generator", d.FullName(), name, value.Enum())
		}
		if !ok {
			return 0
		}
		return int(value.Enum())
	}
	f.Priority, f.WhenDead = choice(optionPriority, 3), choice(optionWhenDead, 3)
	f.MaxBytes, f.DropAfter = b.number(d, optionMaxBytes), b.number(d, optionDropAfter)
	switch drops := f.WhenDead == whenDeadDrop; {
	case drops && f.DropAfter == 0:
		b.problems.at(d, "field %s: option %s = STATE_WHEN_DEAD_DROP requires option %s, at least 1", d.FullName(), optionWhenDead, optionDropAfter)
	case !drops && f.DropAfter != 0:
		b.problems.at(d, "field %s: option %s applies only with option %s = STATE_WHEN_DEAD_DROP", d.FullName(), optionDropAfter, optionWhenDead)
	}
}

func (b *builder) refuseStateOptions(d protoreflect.FieldDescriptor) {
	for _, name := range []protoreflect.Name{optionPriority, optionMaxBytes, optionWhenDead, optionDropAfter} {
		if _, ok := b.option(d, name); ok {
			b.problems.at(d, "field %s: option %s applies only to fields of messages with option %s", d.FullName(), name, optionState)
		}
	}
}
