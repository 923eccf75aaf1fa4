package codegen

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Values of the enum Merge in annotations.proto.
const (
	mergeLast = iota
	mergeMax
	mergeMin
	mergeSum
)

var mergeNames = [...]string{"MERGE_LAST", "MERGE_MAX", "MERGE_MIN", "MERGE_SUM"}

const timestampName = "google.protobuf.Timestamp"

func (b *builder) isClusterState(d protoreflect.MessageDescriptor) bool {
	scope, ok := b.option(d, optionState)
	return ok && scope.Enum() == scopeCluster
}

// clusterStates builds the handles of all messages of cluster state. Options name fields of other messages, so it follows define.
func (b *builder) clusterStates() {
	for _, d := range b.pending {
		if b.isClusterState(d.descriptor) {
			b.handles(d.message, d.descriptor)
		}
	}
}

func (b *builder) handles(m *Message, d protoreflect.MessageDescriptor) {
	b.checkTypeID(d)
	pkg, name := b.names[m.Package], strings.TrimRight(m.Name, "_")+"State"
	m.Handles = &Handles{
		File: b.files[m.Package].take(m.File + "_state"),
		Name: b.takeName(name, "the handles of", d),
		New:  b.takeName("New"+name, "the handle constructor of", d),
		Bind: pkg.take("bind" + name),
	}
	names := newScope("Update")
	for i, f := range m.Fields {
		fd := d.Fields().Get(i)
		h := &Handle{Field: f, Name: names.take(goName(f.ProtoName)), Value: f.Type}
		value := fd
		if f.Shape == Map {
			h.Value, value = f.Element.Type, fd.MapValue()
		}
		if b.checkShape(f, fd) && unsupported(fd) == "" {
			b.rule(h, fd, value)
			b.expiry(h, fd, value)
			b.limits(h, fd)
		}
		m.Handles.Fields = append(m.Handles.Fields, h)
	}
}

func (b *builder) refuseField(d protoreflect.FieldDescriptor, format string, args ...any) {
	b.problems.at(d, "field %s: %s", d.FullName(), fmt.Sprintf(format, args...))
}

// checkShape reports whether a field is a value or a map. Others have no rule for concurrent writes.
func (b *builder) checkShape(f *Field, d protoreflect.FieldDescriptor) bool {
	switch f.Shape {
	case Repeated:
		b.refuseField(d, "cluster state has no repeated fields: use a map, whose keys are written one by one, "+
			"or put the list into a message, which is written whole")
	case Case:
		b.refuseField(d, "cluster state has no oneofs, because two members could set two cases: put the oneof into a message, which is written whole")
	default:
		return true
	}
	return false
}

// rule reads the options merge and by. value is the field itself, or the value of its map.
func (b *builder) rule(h *Handle, d, value protoreflect.FieldDescriptor) {
	if merge, ok := b.option(d, optionMerge); ok {
		if merge.Enum() < 0 || int(merge.Enum()) >= len(mergeNames) {
			b.refuseField(d, "option %s = %d is unknown to this version of the generator", optionMerge, merge.Enum())
			return
		}
		h.Merge = int(merge.Enum())
	}
	_, hasBy := b.option(d, optionBy)
	switch compares, name := h.Merge == mergeMax || h.Merge == mergeMin, mergeNames[h.Merge]; {
	case h.Merge == mergeSum && !slices.Contains([]Kind{KindInt64, KindSint64, KindSfixed64}, h.Value.Kind):
		b.refuseField(d, "%s makes a counter, which is signed and has 64 bits: write int64 instead of %s, or choose another rule", name, typeText(value))
	case hasBy && !compares:
		b.refuseField(d, "option %s applies only with MERGE_MAX or MERGE_MIN: set option %s to one of them, or remove %[1]s", optionBy, optionMerge)
	case hasBy:
		h.By = b.innerField(d, value, optionBy, "an integer, an enum or a "+timestampName, isOrdered)
	case compares && !isOrdered(value) && value.Message() != nil:
		b.refuseField(d, "%s cannot compare values of type %s: name its field to compare with option %s", name, typeText(value), optionBy)
	case compares && !isOrdered(value):
		b.refuseField(d, "%s compares integers, enums and timestamps: use one of them instead of %s, or remove option %s", name, typeText(value), optionMerge)
	}
}

// expiry reads the option expires.
func (b *builder) expiry(h *Handle, d, value protoreflect.FieldDescriptor) {
	switch _, ok := b.option(d, optionExpires); {
	case ok && h.Merge == mergeSum:
		b.refuseField(d, "a counter cannot expire: remove option %s; to count for a period, use a map with a key for each, and remove the old keys", optionExpires)
	case ok:
		h.Expires = b.innerField(d, value, optionExpires, "a "+timestampName, isTimestamp)
	}
}

// limits reads the option max_bytes, and refuses the other options of member state.
func (b *builder) limits(h *Handle, d protoreflect.FieldDescriptor) {
	h.MaxBytes = b.number(d, optionMaxBytes)
	if h.MaxBytes > 0 && h.Value.Kind.Wire() != WireBytes {
		b.refuseField(d, "in cluster state, option %s applies only to strings, bytes and messages: remove it", optionMaxBytes)
	}
	if h.Field.MaxItems > 0 {
		b.refuseField(d, "option %s cannot be enforced in cluster state, because members add keys concurrently: remove it; Config.Memory limits the store", optionMaxItems)
	}
	for _, name := range []protoreflect.Name{optionPriority, optionWhenDead, optionDropAfter} {
		if _, ok := b.option(d, name); ok {
			b.refuseField(d, "option %s applies only to member state: remove it, or use STATE_SCOPE_MEMBER", name)
		}
	}
}

// innerField returns the field of a value that an option names. It must be singular, and fit. wanted describes that.
func (b *builder) innerField(d, value protoreflect.FieldDescriptor, option protoreflect.Name, wanted string, fits func(protoreflect.FieldDescriptor) bool) *Field {
	name, _ := b.option(d, option)
	if value.Message() == nil {
		b.refuseField(d, "option %s names a field of a message, and the value is of type %s: remove the option, or use a message with %s", option, typeText(value), wanted)
		return nil
	}
	var fitting []string
	for inner := range each(value.Message().Fields()) {
		if inner.Cardinality() == protoreflect.Repeated || !fits(inner) {
			continue
		}
		if string(inner.Name()) == name.String() {
			return b.messages[value.Message().FullName()].Fields[inner.Index()]
		}
		fitting = append(fitting, fmt.Sprintf("%q", inner.Name()))
	}
	remedy := "use a message that has one"
	if len(fitting) > 0 {
		remedy = "write " + strings.Join(fitting, " or ")
	}
	b.refuseField(d, "option %s = %q must name a field of %s that is %s, and not repeated: %s", option, name.String(), typeText(value), wanted, remedy)
	return nil
}

// refuseClusterOptions adds a problem for each option of cluster state on a field of another message.
func (b *builder) refuseClusterOptions(d protoreflect.FieldDescriptor) {
	for _, name := range []protoreflect.Name{optionMerge, optionBy, optionExpires} {
		if _, ok := b.option(d, name); ok {
			b.refuseField(d, "option %s applies only to the fields of a message with option %s = STATE_SCOPE_CLUSTER: move it there, or remove it", name, optionState)
		}
	}
}

func isTimestamp(d protoreflect.FieldDescriptor) bool {
	return d.Message() != nil && d.Message().FullName() == timestampName
}

// isOrdered reports whether MERGE_MAX and MERGE_MIN can compare the values of a field.
func isOrdered(d protoreflect.FieldDescriptor) bool {
	kind := Kind(d.Kind())
	return isTimestamp(d) || kind.Wire() != WireBytes && !slices.Contains([]Kind{KindBool, KindFloat, KindDouble}, kind)
}

// typeText returns the type of a field as a schema writes it.
func typeText(d protoreflect.FieldDescriptor) string {
	if t := namedType(d); t != nil {
		return string(t.FullName())
	}
	return d.Kind().String()
}
