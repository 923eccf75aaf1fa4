package codegen

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Members exchange numbers, but their JSON clients use names. Any message can become JSON, by the admin API or by package
// wirejson, so this part of compareSchemas guards the names of all fields and enum values.

const effectOfName = "JSON clients of upgraded members no longer read %q, and their writes with it fail"

// fieldJSON compares the JSON of a field whose encodings agree.
func (c *comparison) fieldJSON(old, now protoreflect.FieldDescriptor) {
	found := change{name: now.FullName(), at: now}
	switch isEnum := valueOf(now).Enum() != nil; {
	case old.JSONName() != now.JSONName():
		found.what = fmt.Sprintf("field %s changes its JSON name from %q to %q", now.FullName(), old.JSONName(), now.JSONName())
		found.effect, found.safeWay = fmt.Sprintf(effectOfName, old.JSONName()), keepJSONName(old, now)
	case isEnum != (valueOf(old).Enum() != nil):
		found.what = fmt.Sprintf("field %s changes its type from %s to %s", now.FullName(), fullTypeText(old), fullTypeText(now))
		found.effect, found.safeWay = "JSON clients get names from one version, and numbers from the other", addField(old)
	case old.Name() != now.Name() && string(old.Name()) != now.JSONName():
		found.what = fmt.Sprintf("field %s is renamed to %s", old.FullName(), now.Name())
		found.effect = fmt.Sprintf("JSON still has %q, but upgraded members no longer accept %q in its place", now.JSONName(), old.Name())
		found.safeWay, found.isNote = fmt.Sprintf("let JSON clients write %q before you deploy", now.JSONName()), true
	default:
		return
	}
	c.add(found)
}

// keepJSONName is the safe way to rename a field.
func keepJSONName(old, now protoreflect.FieldDescriptor) string {
	option := fmt.Sprintf("write [json_name = %q] on %s", old.JSONName(), now.Name())
	if rival := now.ContainingMessage().Fields().ByJSONName(old.JSONName()); rival != nil {
		return fmt.Sprintf("%s, and give %s another json_name", option, rival.Name())
	}
	if old.Name() != now.Name() {
		return option + "; if it has a new meaning, give it a new number instead"
	}
	return option
}

// valueJSON compares the names of an enum value that has kept its number. JSON shows the first name of a number, and accepts all.
func (c *comparison) valueJSON(old protoreflect.EnumValueDescriptor, in protoreflect.EnumDescriptor) {
	wasShown := old.Parent().(protoreflect.EnumDescriptor).Values().ByNumber(old.Number()).Name() == old.Name()
	shown := in.Values().ByNumber(old.Number())
	found := change{name: nameInParent(shown), at: shown}
	switch {
	case wasShown && shown.Name() != old.Name():
		found.what = fmt.Sprintf("enum value %s changes its JSON name from %q to %q", found.name, old.Name(), shown.Name())
		found.effect = fmt.Sprintf(effectOfName, old.Name())
		found.safeWay = fmt.Sprintf("enum values have no json_name, so keep %s; for a second name, write \"option allow_alias = true;\" "+
			"and put %s after it", old.Name(), shown.Name())
	case in.Values().ByName(old.Name()) == nil:
		found.what = fmt.Sprintf("enum value %s loses its alias %s", found.name, old.Name())
		found.effect = fmt.Sprintf("writes of JSON clients with %q fail on upgraded members", old.Name())
		found.safeWay = "keep the alias until no client writes it"
	default:
		return
	}
	c.add(found)
}
