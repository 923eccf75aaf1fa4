package codegen

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/basics/mapname"
	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// shardedMaps builds the maps that messages declare, in all files that are not only imported. They get their Go names after
// everything else, so that a new map renames nothing.
func (b *builder) shardedMaps(files []protoreflect.FileDescriptor) {
	var own []protoreflect.Descriptor
	declaredBy := map[string]protoreflect.Descriptor{} // by the map's name in lower case
	for _, d := range declarations(protoset.Closure(files)...) {
		value, _ := readOption(d, optionMap) // the message has reported an error already
		switch {
		case !value.IsValid(): // it declares no map
		case b.messages[d.FullName()] != nil && b.requested[d.ParentFile().Path()]:
			own = append(own, d)
		default: // an import counts too, because the plugin may get a schema one folder at a time
			declaredBy[strings.ToLower(value.String())] = d
		}
	}
	for _, d := range own {
		m, name := b.messages[d.FullName()], mapOf(d)
		b.checkMapName(d, declaredBy[strings.ToLower(name)])
		declaredBy[strings.ToLower(name)] = d

		variable := b.takeName(m.Name+"Map", "the map of", d)
		m.ShardedMap = &Variable{
			Name: variable, FullName: name, File: b.files[m.Package].take(fileName(variable)),
			Doc: withDeprecation([]string{variable + " declares the sharded map whose values have the type " + m.Name + "."}, d),
		}
	}
}

// mapOf returns the name of the map that d declares, or "".
func mapOf(d protoreflect.Descriptor) string { return optionOf[string](d, optionMap) }

// checkMapName adds a problem if the name of d's map is invalid or taken. rival is nil, or a message whose map has that name
// in any letter case.
func (b *builder) checkMapName(d, rival protoreflect.Descriptor) {
	name := mapOf(d)
	err := mapname.Check(name)
	switch {
	case err != nil:
		b.problems.at(d, "message %s: %v", d.FullName(), err)
	case rival == nil: // the name is free
	case mapOf(rival) == name:
		b.problems.at(d, "message %s has the same map %q as %s: rename one map, or use one message with a oneof",
			d.FullName(), name, rival.FullName())
	default:
		b.problems.at(d, "message %s: map %q differs only in case from %q of %s, so they would share a directory on macOS "+
			"and Windows: rename one map", d.FullName(), name, mapOf(rival), rival.FullName())
	}
}
