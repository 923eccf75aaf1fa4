package codegen

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// encoding is the way in which the fields of a message travel.
type encoding int

const (
	protobufEncoding encoding = iota
	// clusterEncoding is that of the fields of cluster state. It depends only on their Go types.
	clusterEncoding
)

// fit says how well two versions of a type read each other's values. A greater one is worse.
type fit int

const (
	fitsAlways fit = iota
	// fitsPartly: the encoding is the same, but one type has values that the other lacks.
	fitsPartly
	fitsNever
)

// typePair has the names of a message or an enum in both versions.
type typePair struct{ old, now protoreflect.FullName }

// contents compares two versions of a message or an enum, once. Their names are not on the wire, and may differ.
func (c *comparison) contents(old, now protoreflect.Descriptor) {
	pair := typePair{old.FullName(), now.FullName()}
	if c.compared[pair] {
		return
	}
	c.compared[pair] = true
	switch old := old.(type) {
	case protoreflect.MessageDescriptor:
		if now, ok := now.(protoreflect.MessageDescriptor); ok {
			c.fields(old, now, protobufEncoding)
		}
	case protoreflect.EnumDescriptor:
		if now, ok := now.(protoreflect.EnumDescriptor); ok {
			c.values(old, now)
		}
	}
}

// isSuccessor reports whether now is a version of the message or enum old, and not a type with another meaning.
func (c *comparison) isSuccessor(old, now protoreflect.Descriptor) bool {
	_, isMessage := old.(protoreflect.MessageDescriptor)
	switch {
	case old.FullName() == now.FullName():
		return true
	case isProtobufs(old.ParentFile().Path()) || isProtobufs(now.ParentFile().Path()):
		return false // members tell well-known types apart by name: Timestamp and Duration have the same fields
	case c.current.byName[old.FullName()] == nil: // renamed
		return true
	}
	return isMessage && keepsParts(old, now)
}

// fieldType compares the types of a field, and reports whether they agree.
func (c *comparison) fieldType(old, now protoreflect.FieldDescriptor, e encoding) bool {
	fit := c.fitOf(old, now, e)
	if fit == fitsAlways {
		if was, is := namedType(old), namedType(now); was != nil && is != nil {
			c.contents(was, is)
		}
		return true
	}
	what := fmt.Sprintf("field %s changes its type from %s to %s", now.FullName(), fullTypeText(old), fullTypeText(now))
	if old.Name() != now.Name() {
		what = fmt.Sprintf("field %s (%s) reuses the number %d of %s (%s)", now.FullName(), fullTypeText(now), now.Number(), old.Name(), fullTypeText(old))
	}
	found := change{name: now.FullName(), at: now, what: what, effect: effectOfType(old, now, e, fit), safeWay: addField(old)}
	if name := c.stored[old.Parent().FullName()]; name != "" && e == protobufEncoding {
		found.effect, found.safeWay = storedTypeChange(name, old, now, fit)
	}
	c.add(found)
	return false
}

const effectOfShape = "values that one version has written, stored ones too, are absent for the other"

func effectOfType(old, now protoreflect.FieldDescriptor, e encoding, fit fit) string {
	switch {
	case fit == fitsPartly && e == clusterEncoding:
		return "an entry that does not fit the reader's type is absent for it"
	case fit == fitsPartly:
		return "a value that does not fit the reader's type is absent in state, and cut off or rejected in calls"
	case namedType(old) != nil && valueOf(old).Kind() == valueOf(now).Kind() && namedType(old).FullName() != namedType(now).FullName():
		return "old and upgraded members miss each other's values, or give them another meaning where the encodings agree"
	case e == clusterEncoding:
		return effectOfShape
	case roleOf(old.Parent()) == roleMemberState:
		return "old and upgraded members do not see each other's values"
	}
	return "state that contains the field is absent for the other version, and calls that use it fail"
}

// addField is the safe way to change what a field means.
func addField(old protoreflect.FieldDescriptor) string {
	return fmt.Sprintf("keep %s as it was, and add a field with a new number; when no member uses the old one, replace it with \"reserved %d;\"", old.Name(), old.Number())
}

// fitOf compares the types of two fields, without the contents of messages and enums.
func (c *comparison) fitOf(old, now protoreflect.FieldDescriptor, e encoding) fit {
	was, is := e.canonical(Kind(old.Kind())), e.canonical(Kind(now.Kind()))
	switch {
	case old.IsMap() != now.IsMap() || old.IsList() != now.IsList():
		return fitsNever
	case old.IsMap():
		return max(c.fitOf(old.MapKey(), now.MapKey(), e), c.fitOf(old.MapValue(), now.MapValue(), e))
	case widest(was) != widest(is):
		return fitsNever
	case was != is:
		return fitsPartly
	case namedType(old) != nil && namedType(now) != nil && !c.isSuccessor(namedType(old), namedType(now)):
		return fitsNever
	}
	return fitsAlways
}

// canonical returns the same kind for all kinds that have the same values and encode them alike.
func (e encoding) canonical(k Kind) Kind {
	if k == KindEnum {
		return KindInt32
	}
	if e == clusterEncoding {
		switch k {
		case KindSint32, KindSfixed32:
			return KindInt32
		case KindSint64, KindSfixed64:
			return KindInt64
		case KindFixed32:
			return KindUint32
		case KindFixed64:
			return KindUint64
		}
	}
	return k
}

// widest returns the kind with the most values among those that read all values of k.
func widest(k Kind) Kind {
	switch k {
	case KindInt32:
		return KindInt64
	case KindSint32:
		return KindSint64
	case KindUint32:
		return KindUint64
	case KindString:
		return KindBytes
	}
	return k
}

// valueOf returns the value of a map, or any other field itself.
func valueOf(d protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	if d.IsMap() {
		return d.MapValue()
	}
	return d
}

// fullTypeText returns the type of a field, also of a list or a map, as a schema writes it.
func fullTypeText(d protoreflect.FieldDescriptor) string {
	switch {
	case d.IsMap():
		return fmt.Sprintf("map<%s, %s>", typeText(d.MapKey()), typeText(d.MapValue()))
	case d.IsList():
		return "repeated " + typeText(d)
	}
	return typeText(d)
}
