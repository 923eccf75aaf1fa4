package codegen

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// fields compares the fields of two versions of a message. A field is identified by its number.
func (c *comparison) fields(old, now protoreflect.MessageDescriptor, e encoding) {
	for was := range each(old.Fields()) {
		is, namesake := now.Fields().ByNumber(was.Number()), now.Fields().ByName(was.Name())
		switch {
		case namesake != nil && namesake.Number() != was.Number() && (is == nil || c.hasMoved(was, namesake, e)):
			c.renumbered(namesake, int64(was.Number()))
		case is == nil:
			c.removedField(was, now, e)
		default:
			typesAgree := c.fieldType(was, is, e)
			if typesAgree {
				c.fieldJSON(was, is)
			}
			if typesAgree && e == clusterEncoding {
				c.rules(was, is)
			}
			c.maxItems(was, is)
			c.oneof(was, is)
		}
	}
	c.reservations(old, now)
}

// hasMoved reports whether the field that now has the name of old is that field. Otherwise it is a successor with another
// type or rule, to which old has given up its name.
func (c *comparison) hasMoved(old, namesake protoreflect.FieldDescriptor, e encoding) bool {
	return c.fitOf(old, namesake, e) == fitsAlways && rulesOf(old) == rulesOf(namesake)
}

func (c *comparison) removedField(old protoreflect.FieldDescriptor, from protoreflect.MessageDescriptor, e encoding) {
	found, isReserved := removal(old, from), from.ReservedRanges().Has(old.Number())
	const stay = "its entries stay on every member"
	cleanUp := fmt.Sprintf("when all members are upgraded, run: hearsay field clear %s.%d", from.FullName(), old.Number())
	switch {
	case e == clusterEncoding && isReserved:
		found.what = fmt.Sprintf("field %s is removed", found.name)
		found.effect, found.safeWay, found.isNote = stay, cleanUp, true
	case e == clusterEncoding:
		found.effect = stay + ", and " + found.effect
		found.safeWay += "; " + cleanUp
	case isReserved:
		return
	}
	c.add(found)
}

func (c *comparison) maxItems(old, now protoreflect.FieldDescriptor) {
	was, is := optionOf[uint32](old, optionMaxItems), optionOf[uint32](now, optionMaxItems)
	if was == is || old.Cardinality() != now.Cardinality() {
		return
	}
	text := func(limit uint32) string {
		if limit == 0 {
			return "none"
		}
		return fmt.Sprint(limit)
	}
	found := optionChange(now, optionMaxItems, text(was), text(is))
	if is != 0 && (was == 0 || is < was) {
		found.effect = fmt.Sprintf("upgraded members reject values with more than %d elements, which old members may send or have stored", is)
		found.safeWay = "first release a version that keeps to the new limit and rewrites longer values, and then lower the option"
	} else {
		found.effect = fmt.Sprintf("old members reject values with more than %d elements", was)
		found.safeWay, found.isNote = "keep to the old limit until all members are upgraded", true
	}
	c.add(found)
}

// optionChange starts the description of a changed option.
func optionChange(field protoreflect.FieldDescriptor, option, was, is string) change {
	return change{name: field.FullName(), at: field, what: fmt.Sprintf("field %s changes its option %s from %s to %s", field.FullName(), option, was, is)}
}

// oneof reports a field that excludes another one in only one version.
func (c *comparison) oneof(old, now protoreflect.FieldDescriptor) {
	report := func(how string, other protoreflect.FieldDescriptor) {
		c.add(change{
			name: now.FullName(), at: now, what: fmt.Sprintf("field %s %s a oneof with %s", now.FullName(), how, other.Name()),
			effect:  "one version can set both fields, and the other then loses one of them",
			safeWay: addField(old),
		})
	}
	if oneofName(old) == oneofName(now) { // a field that has come or gone is reported itself
		return
	}
	if other := lostCase(old, now); other != nil {
		report("no longer shares", other)
	} else if other := lostCase(now, old); other != nil {
		report("now shares", other)
	}
}

func oneofName(d protoreflect.FieldDescriptor) protoreflect.Name {
	if oneof := d.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof.Name()
	}
	return ""
}

// lostCase returns a field of both versions that shares a oneof with a, and not with its other version b. It may be nil.
func lostCase(a, b protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	if oneofName(a) == "" {
		return nil
	}
	for sibling := range each(a.ContainingOneof().Fields()) {
		other := b.ContainingMessage().Fields().ByNumber(sibling.Number())
		if other != nil && other.Number() != b.Number() && (oneofName(b) == "" || oneofName(other) != oneofName(b)) {
			return other
		}
	}
	return nil
}

// slots reports the oneofs of member state that get another ReplicaField.Slot, because a case was added or removed.
func (c *comparison) slots(old, now protoreflect.MessageDescriptor) {
	for was := range each(old.Fields()) {
		is := now.Fields().ByNumber(was.Number())
		if is == nil || slotOf(was) == slotOf(is) || lostCase(was, is) != nil || lostCase(is, was) != nil {
			continue
		}
		var at protoreflect.Descriptor = is
		if oneofName(is) != "" {
			at = is.ContainingOneof()
		}
		c.add(change{
			name: at.FullName(), at: at,
			what:    fmt.Sprintf("the lowest number of %s changes from %d to %d", at.FullName(), slotOf(was), slotOf(is)),
			effect:  "member state identifies a oneof by its lowest number, so old and upgraded members can miss each other's changes",
			safeWay: fmt.Sprintf("keep the case with the number %d, even if it is unused, and give new cases higher numbers", slotOf(was)),
		})
	}
}

func slotOf(d protoreflect.FieldDescriptor) protoreflect.FieldNumber {
	slot := d.Number()
	if oneof := d.ContainingOneof(); oneof != nil {
		for sibling := range each(oneof.Fields()) {
			slot = min(slot, sibling.Number())
		}
	}
	return slot
}
