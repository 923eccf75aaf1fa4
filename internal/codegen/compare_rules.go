package codegen

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// fieldRules are the options of a field of cluster state. They refer to other fields by number, so that those can be renamed.
type fieldRules struct {
	merge       protoreflect.EnumNumber
	by, expires protoreflect.FieldNumber
	// byHasPresence matters because an unset field loses against every value, and a zero does not.
	byHasPresence bool
}

func rulesOf(d protoreflect.FieldDescriptor) fieldRules {
	rules := fieldRules{merge: optionOf[protoreflect.EnumNumber](d, optionMerge)}
	if by := namedByOption(d, optionBy); by != nil {
		rules.by, rules.byHasPresence = by.Number(), by.HasPresence()
	}
	if expires := namedByOption(d, optionExpires); expires != nil {
		rules.expires = expires.Number()
	}
	return rules
}

// namedByOption returns the field of d's value that an option of d names, or nil.
func namedByOption(d protoreflect.FieldDescriptor, option protoreflect.Name) protoreflect.FieldDescriptor {
	if value := valueOf(d).Message(); value != nil {
		return value.Fields().ByName(protoreflect.Name(optionOf[string](d, option)))
	}
	return nil
}

// rules compares the options merge, by and expires.
func (c *comparison) rules(old, now protoreflect.FieldDescriptor) {
	report := func(option protoreflect.Name, effect string) {
		found := optionChange(now, string(option), ruleText(old, option), ruleText(now, option))
		found.effect, found.safeWay = effect, addField(old)
		c.add(found)
	}
	was, is := rulesOf(old), rulesOf(now)
	switch {
	case was.merge != is.merge:
		report(optionMerge, effectOfShape)
	case was.by != is.by:
		report(optionBy, effectOfShape)
	case was.byHasPresence != is.byHasPresence:
		report(optionBy, "old and upgraded members rank a zero differently, so they can choose different winners")
	}
	if was.expires != is.expires {
		report(optionExpires, "a value expires by the schema of its writer, so values of the other version stay too long or vanish")
	}
}

// ruleText describes the value of the option merge, by or expires.
func ruleText(d protoreflect.FieldDescriptor, option protoreflect.Name) string {
	if option == optionMerge {
		merge := rulesOf(d).merge
		if merge < 0 || int(merge) >= len(mergeNames) { // a later generator wrote the baseline
			return fmt.Sprint(merge)
		}
		return mergeNames[merge]
	}
	switch named := namedByOption(d, option); {
	case named == nil:
		return "none"
	case named.HasPresence() && named.Message() == nil:
		return fmt.Sprintf("%q (optional field %d)", named.Name(), named.Number())
	default:
		return fmt.Sprintf("%q (field %d)", named.Name(), named.Number())
	}
}
