package codegen

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Fields and enum values follow the same rule: a number keeps its meaning for ever, or is reserved.

// numbered describes a field or an enum value.
type numbered struct {
	kind   string
	number int64
}

func numberOf(d protoreflect.Descriptor) numbered {
	if field, ok := d.(protoreflect.FieldDescriptor); ok {
		return numbered{"field", int64(field.Number())}
	}
	return numbered{"enum value", int64(d.(protoreflect.EnumValueDescriptor).Number())}
}

// nameInParent is the full name of a declaration. For an enum value, protobuf's own omits the name of the enum.
func nameInParent(d protoreflect.Descriptor) protoreflect.FullName {
	return d.Parent().FullName().Append(d.Name())
}

// values compares the values of two versions of an enum.
func (c *comparison) values(old, now protoreflect.EnumDescriptor) {
	for was := range each(old.Values()) {
		switch namesake := valueNamedLike(was, now); {
		case namesake != nil && namesake.Number() != was.Number():
			c.renumbered(namesake, int64(was.Number()))
		case now.Values().ByNumber(was.Number()) != nil:
			c.valueJSON(was, now)
		case !now.ReservedRanges().Has(was.Number()):
			c.add(removal(was, now))
		}
	}
	c.reservations(old, now)
}

// valueNamedLike returns the value with the name of old, or nil. The prefix of the name may have changed with that of the enum.
func valueNamedLike(old protoreflect.EnumValueDescriptor, in protoreflect.EnumDescriptor) protoreflect.EnumValueDescriptor {
	if value := in.Values().ByName(old.Name()); value != nil {
		return value
	}
	suffix := constantSuffix(string(old.Parent().Name()), string(old.Name()))
	for value := range each(in.Values()) {
		if constantSuffix(string(in.Name()), string(value.Name())) == suffix {
			return value
		}
	}
	return nil
}

func (c *comparison) renumbered(now protoreflect.Descriptor, was int64) {
	name, is := nameInParent(now), numberOf(now)
	c.add(change{
		name: name, at: now, what: fmt.Sprintf("%s %s changes its number from %d to %d", is.kind, name, was, is.number),
		effect:  fmt.Sprintf("only the number is sent and stored, so the other version does not recognize the %s, or takes it for another one", is.kind),
		safeWay: fmt.Sprintf("keep the number %d, and give anything new an unused number", was),
	})
}

// removal describes a field or an enum value whose number has become free.
func removal(old, from protoreflect.Descriptor) change {
	name, was := from.FullName().Append(old.Name()), numberOf(old)
	return change{
		name: name, at: from, what: fmt.Sprintf("%s %s is removed, and its number is not reserved", was.kind, name),
		effect:  fmt.Sprintf("a later %s with the number %d would get the data of this one", was.kind, was.number),
		safeWay: fmt.Sprintf("add \"reserved %d;\" to %s", was.number, from.Name()),
	}
}

// numberRange includes both ends.
type numberRange struct{ first, last int64 }

// numbersIn returns the fields of a message or the values of an enum, and its reserved numbers.
func numbersIn(d protoreflect.Descriptor) (used []protoreflect.Descriptor, reserved []numberRange) {
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		for field := range each(d.Fields()) {
			used = append(used, field)
		}
		for r := range each(d.ReservedRanges()) {
			reserved = append(reserved, numberRange{int64(r[0]), int64(r[1]) - 1})
		}
	case protoreflect.EnumDescriptor:
		for value := range each(d.Values()) {
			used = append(used, value)
		}
		for r := range each(d.ReservedRanges()) {
			reserved = append(reserved, numberRange{int64(r[0]), int64(r[1])})
		}
	}
	return used, reserved
}

// reservations reports the reserved numbers of a message or an enum that are now used or free.
func (c *comparison) reservations(old, now protoreflect.Descriptor) {
	_, reserved := numbersIn(old)
	used, taken := numbersIn(now)
	for _, d := range used {
		name, is := nameInParent(d), numberOf(d)
		taken = append(taken, numberRange{is.number, is.number})
		if slices.ContainsFunc(reserved, func(r numberRange) bool { return r.first <= is.number && is.number <= r.last }) {
			c.add(change{
				name: name, at: d, what: fmt.Sprintf("%s %s reuses the reserved number %d", is.kind, name, is.number),
				effect:  "data that earlier versions send or have stored under this number gets a new meaning",
				safeWay: fmt.Sprintf("keep %d reserved, and choose a number that was never used", is.number),
			})
		}
	}
	slices.SortFunc(taken, func(a, b numberRange) int { return cmp.Compare(a.first, b.first) })
	for _, r := range reserved {
		if free := firstFree(r.first, taken); free <= r.last {
			c.add(change{
				name: now.FullName(), at: now, what: fmt.Sprintf("%s no longer reserves the number %d", now.FullName(), free),
				effect:  "a later use of the number would give a new meaning to the data of earlier versions",
				safeWay: "restore the reservation",
			})
		}
	}
}

// firstFree returns the first number from start on that is in none of the sorted ranges.
func firstFree(start int64, taken []numberRange) int64 {
	for _, r := range taken {
		if r.first <= start {
			start = max(start, r.last+1)
		}
	}
	return start
}
