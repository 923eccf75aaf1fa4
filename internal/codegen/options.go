package codegen

import (
	"errors"
	"fmt"
	"math"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/schema"
)

// Both files declare hearsay's options: optionsFile as an extension each, and annotationsFile as fields of four
// messages. The generator always uses its embedded copies, which match the code that reads the options.
const (
	optionsFile     = "hearsay/v1/options.proto"
	annotationsFile = "hearsay/v1/annotations.proto"
	optionsPackage  = "hearsay.v1"
)

func isOptionsFile(file string) bool { return file == optionsFile || file == annotationsFile }

// The names of the options in both files.
const (
	optionGoPackage = "go_package"
	optionState     = "state"
	optionMaxItems  = "max_items"
	optionPriority  = "priority"
	optionMaxBytes  = "max_bytes"
	optionWhenDead  = "when_dead"
	optionDropAfter = "drop_after_seconds"
)

// These options are only in annotationsFile. A further number in optionsFile would break each schema that uses it for an
// option of its own.
const (
	optionCalls   = "calls"
	optionTopic   = "topic"
	optionMap     = "map"
	optionMerge   = "merge"
	optionBy      = "by"
	optionExpires = "expires"
)

// annotations returns all options as a schema writes them with annotationsFile.
func annotations() []string {
	const file, message, field, service = "(hearsay.v1.file).", "(hearsay.v1.message).", "(hearsay.v1.field).", "(hearsay.v1.service)."
	return []string{
		file + optionGoPackage, message + optionState, message + optionTopic, message + optionMap, service + optionCalls,
		field + optionMaxItems, field + optionPriority, field + optionMaxBytes, field + optionWhenDead, field + optionDropAfter,
		field + optionMerge, field + optionBy, field + optionExpires,
	}
}

// optionTypes returns the extensions of both files, which have no Go types.
var optionTypes = sync.OnceValue(func() map[string]*protoregistry.Types {
	files, problems, err := compile(schema.FS, optionsFile, annotationsFile)
	types := map[string]*protoregistry.Types{}
	for _, file := range files {
		types[file.Path()] = new(protoregistry.Types)
		for _, extension := range extensionsIn(file) {
			err = errors.Join(err, types[file.Path()].RegisterExtension(dynamicpb.NewExtensionType(extension)))
		}
	}
	if err = errors.Join(err, problems.errOrNil()); err != nil {
		panic("BUG: " + err.Error())
	}
	return types
})

// sees reports whether a file can use the declarations of another one. If it cannot, the same numbers may be other
// options.
func sees(file protoreflect.FileDescriptor, other string) bool { return imports(file, other, false) }

func imports(file protoreflect.FileDescriptor, other string, mustBePublic bool) bool {
	for next := range each(file.Imports()) {
		if (next.IsPublic || !mustBePublic) && (next.Path() == other || imports(next, other, true)) {
			return true
		}
	}
	return false
}

// option returns the value of an option of d. It returns false if the option is not set.
func (b *builder) option(d protoreflect.Descriptor, name protoreflect.Name) (protoreflect.Value, bool) {
	value, err := readOption(d, name)
	if err != nil {
		b.problems.at(d, "%v", err)
	}
	return value, value.IsValid()
}

// optionOf returns the value of an option in a schema that Build has accepted, or zero if the option is not set.
func optionOf[T any](d protoreflect.Descriptor, name protoreflect.Name) T {
	value, _ := readOption(d, name)
	typed, _ := value.Interface().(T)
	return typed
}

// readOption returns the value of an option of d, which is invalid if the option is not set.
func readOption(d protoreflect.Descriptor, name protoreflect.Name) (protoreflect.Value, error) {
	for _, file := range []string{annotationsFile, optionsFile} {
		if !d.Options().ProtoReflect().IsValid() || !sees(d.ParentFile(), file) {
			continue
		}
		// Depending on the compiler, the options are known extensions or unknown fields.
		set := d.Options().ProtoReflect().New()
		raw, err := proto.Marshal(d.Options())
		if err = errors.Join(err, proto.UnmarshalOptions{Resolver: optionTypes()[file]}.Unmarshal(raw, set.Interface())); err != nil {
			return protoreflect.Value{}, fmt.Errorf("the options of %s do not fit %s: replace its copy with hearsay-gen -protos DIR", d.FullName(), file)
		}
		for extension, value := range set.Range {
			switch {
			case !extension.IsExtension():
			case extension.Name() == name:
				return value, nil
			case extension.Message() != nil:
				if field := extension.Message().Fields().ByName(name); field != nil && value.Message().Has(field) {
					return value.Message().Get(field), nil
				}
			}
		}
	}
	return protoreflect.Value{}, nil
}

// number returns the value of a numeric option of a field, or 0 if the option is not set.
func (b *builder) number(d protoreflect.FieldDescriptor, name protoreflect.Name) int {
	value, ok := b.option(d, name)
	if !ok {
		return 0
	}
	if value.Uint() > math.MaxInt32 {
		b.problems.at(d, "field %s: option %s is %d, the largest value is %d", d.FullName(), name, value.Uint(), math.MaxInt32)
	}
	return int(value.Uint())
}
