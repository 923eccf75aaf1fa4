package codegen

import (
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/mod/module"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
	"github.com/hearsay-gossip/hearsay/schema"
)

// selectFiles returns the files that have Go code: those to generate, and those that declare the types of their
// fields and rpcs. All other imports are context, in any syntax. Each file follows its imports.
func (b *builder) selectFiles(s *Schema) []protoreflect.FileDescriptor {
	all := protoset.Closure(s.files)
	isImported := map[string]bool{}
	for _, file := range all {
		for next := range each(file.Imports()) {
			isImported[next.Path()] = true
		}
	}
	own := slices.DeleteFunc(slices.Clone(s.files), func(file protoreflect.FileDescriptor) bool {
		_, isMapped := b.settings.Packages[file.Path()]
		return isHearsays(file.Path()) && !s.isHearsays && !isMapped // a copy for another compiler
	})
	for _, file := range own {
		b.requested[file.Path()] = true
	}
	hasCode := map[string]bool{}
	var add func(file protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if hasCode[file.Path()] || hasNeverCode(file) {
			return
		}
		hasCode[file.Path()] = true
		if b.isMappedToFolder(file) {
			b.requested[file.Path()] = true
		}
		for _, r := range b.references(file) {
			add(r.to.ParentFile())
		}
	}
	for _, file := range own {
		hasCalls := len(b.servicesIn(file)) > 0
		options := slices.DeleteFunc(extensionsIn(file), func(d protoreflect.FieldDescriptor) bool { return !isOption(d) })
		switch isProto2 := file.Syntax() == protoreflect.Proto2; {
		case isProto2 && (hasCalls || len(options) == 0 && !isImported[file.Path()]):
			b.problems.refuseProto2(file)
		case hasCalls || len(options) == 0 || hasOtherTypes(file, options):
			add(file)
		case b.settings.isPlugin && b.canHaveCode(file): // a field in another call of the plugin may have its types
			add(file)
		}
	}
	return slices.DeleteFunc(all, func(file protoreflect.FileDescriptor) bool { return !hasCode[file.Path()] })
}

// hasNeverCode reports whether a file can only be context.
func hasNeverCode(file protoreflect.FileDescriptor) bool {
	return file.Syntax() == protoreflect.Proto2 || isOptionsFile(file.Path())
}

// canHaveCode reports whether a file has types, a Go package, and no field that is refused.
func (b *builder) canHaveCode(file protoreflect.FileDescriptor) bool {
	given, _ := b.givenPackage(file)
	return file.Messages().Len()+file.Enums().Len() > 0 && module.CheckImportPath(strings.Split(given, ";")[0]) == nil &&
		!slices.ContainsFunc(fieldsIn(file), func(d protoreflect.FieldDescriptor) bool { return unsupported(d) != "" })
}

// isProtobufs reports whether a file belongs to protobuf itself.
func isProtobufs(file string) bool { return strings.HasPrefix(file, "google/protobuf/") }

// isHearsays reports whether a file belongs to hearsay's own schema.
func isHearsays(file string) bool {
	_, err := fs.Stat(schema.FS, file)
	return err == nil
}

func isOption(extension protoreflect.FieldDescriptor) bool {
	return isProtobufs(extension.ContainingMessage().ParentFile().Path())
}

// hasOtherTypes reports whether a file declares a type that is no part of these options.
func hasOtherTypes(file protoreflect.FileDescriptor, options []protoreflect.FieldDescriptor) bool {
	others := file.Messages().Len() + file.Enums().Len()
	seen := map[protoreflect.FullName]bool{}
	for i := 0; i < len(options); i++ {
		t := namedType(options[i])
		if t == nil || seen[t.FullName()] || t.ParentFile().Path() != file.Path() {
			continue
		}
		seen[t.FullName()] = true
		if t.FullName().Parent() == file.Package() {
			others--
		}
		if message, ok := t.(protoreflect.MessageDescriptor); ok {
			options = append(options, fieldsIn(message)...)
		}
	}
	return others > 0
}

// reference is a place where generated code names a message or an enum.
type reference struct {
	from, to protoreflect.Descriptor
	kind     string // of from: field or rpc
}

// references returns the types of a file's fields and rpcs.
func (b *builder) references(file protoreflect.FileDescriptor) []reference {
	var list []reference
	for _, field := range fieldsIn(file) {
		if t := namedType(field); t != nil {
			list = append(list, reference{field, t, "field"})
		}
	}
	for _, service := range b.servicesIn(file) {
		for rpc := range each(service.Methods()) {
			list = append(list, reference{rpc, rpc.Input(), "rpc"}, reference{rpc, rpc.Output(), "rpc"})
		}
	}
	return list
}

// namedType returns the message or the enum of a field or of the values of a map, or nil.
func namedType(field protoreflect.FieldDescriptor) protoreflect.Descriptor {
	switch {
	case field.IsMap():
		return namedType(field.MapValue())
	case field.Message() != nil:
		return field.Message()
	case field.Enum() != nil:
		return field.Enum()
	}
	return nil
}

// fieldsIn returns all fields in a file or a message, at any depth.
func fieldsIn(in container) []protoreflect.FieldDescriptor {
	var fields []protoreflect.FieldDescriptor
	if message, ok := in.(protoreflect.MessageDescriptor); ok && !message.IsMapEntry() {
		fields = slices.Collect(each(message.Fields()))
	}
	for inner := range each(in.Messages()) {
		fields = append(fields, fieldsIn(inner)...)
	}
	return fields
}

// extensionsIn returns all extensions in a file or a message, at any depth.
func extensionsIn(in container) []protoreflect.FieldDescriptor {
	extensions := slices.Collect(each(in.Extensions()))
	for inner := range each(in.Messages()) {
		extensions = append(extensions, extensionsIn(inner)...)
	}
	return extensions
}
