package codegen

import (
	"iter"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// container is a file or a message. Both can declare messages, enums and extensions.
type container interface {
	protoreflect.Descriptor
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// each ranges over a list of protoreflect, such as the fields of a message.
func each[T any](list interface {
	Len() int
	Get(int) T
}) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}

// declare assigns the Go names of all types before any field refers to them. Types come
// first, so that in a conflict an enum constant gets the underscore.
func (b *builder) declare(files []protoreflect.FileDescriptor) {
	for _, file := range files {
		b.declareTypes(b.ofFile[file.Path()], file, "")
	}
	for _, file := range files {
		b.declareValues(file)
	}
}

func (b *builder) declareTypes(pkg *Package, in container, prefix string) {
	for d := range each(in.Enums()) {
		name := b.takeName(prefix+typeName(string(d.Name())), enumName, d)
		enum := &Enum{
			Package: pkg, Name: name, Source: d.ParentFile().Path(), Doc: docOf(d),
			File: b.files[pkg].take(fileName(name)),
		}
		b.enums[d.FullName()] = enum
		pkg.Enums = append(pkg.Enums, enum)
	}
	for d := range each(in.Messages()) {
		if d.IsMapEntry() {
			continue
		}
		plain := prefix + typeName(string(d.Name()))
		name := b.takeName(plain, messageName, d)
		message := &Message{
			Package: pkg, Name: name, FullName: string(d.FullName()), Source: d.ParentFile().Path(), Doc: docOf(d),
			File: b.files[pkg].take(fileName(name)),
		}
		b.messages[d.FullName()] = message
		b.pending = append(b.pending, declared{message, d})
		pkg.Messages = append(pkg.Messages, message)
		b.declareTypes(pkg, d, plain)
	}
}

func (b *builder) declareValues(in container) {
	for d := range each(in.Enums()) {
		b.values(b.enums[d.FullName()], d)
	}
	for d := range each(in.Messages()) {
		b.declareValues(d)
	}
}

func (b *builder) values(enum *Enum, d protoreflect.EnumDescriptor) {
	seen := map[protoreflect.EnumNumber]bool{}
	for v := range each(d.Values()) {
		text := goName(constantSuffix(string(d.Name()), string(v.Name())))
		// goName adds an X before a digit. It is not needed after the name of the enum.
		suffix := text
		if digits := strings.TrimPrefix(text, "X"); digits != "" && digits[0] >= '0' && digits[0] <= '9' {
			suffix, text = digits, digits
		}
		enum.Values = append(enum.Values, EnumValue{
			Name: b.takeName(enum.Name+suffix, "enum value", v), Text: text,
			Doc: docOf(v), Number: int32(v.Number()), IsAlias: seen[v.Number()],
		})
		seen[v.Number()] = true
	}
}

// deprecated starts the paragraph by which Go tools recognize deprecated identifiers.
const deprecated = "Deprecated:"

// lintDirective is a line of a comment that is meant for buf.
var lintDirective = regexp.MustCompile(`(?m)^ *buf:lint:ignore .*\n?`)

// docOf returns the comment above d, or else the comment after it. If d is deprecated, it
// adds a paragraph about that.
func docOf(d protoreflect.Descriptor) []string { return withDeprecation(commentOf(d), d) }

// commentOf returns the comment above d, or else the comment after it.
func commentOf(d protoreflect.Descriptor) []string {
	at := d.ParentFile().SourceLocations().ByDescriptor(d)
	lines := docLines(lintDirective.ReplaceAllString(at.LeadingComments, ""))
	if len(lines) == 0 {
		lines = docLines(at.TrailingComments)
	}
	return lines
}

// withDeprecation adds a paragraph to a comment if one of the declarations is deprecated.
func withDeprecation(lines []string, declarations ...protoreflect.Descriptor) []string {
	for _, d := range declarations {
		if options, ok := d.Options().(interface{ GetDeprecated() bool }); ok && options.GetDeprecated() {
			if len(lines) > 0 {
				lines = append(lines, "")
			}
			return append(lines, deprecated+" marked as deprecated in the schema.")
		}
	}
	return lines
}
