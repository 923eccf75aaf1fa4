package codegen

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// maxTopicBytes is the limit of package topic, which the generator cannot import.
const maxTopicBytes = 90

// topics builds the topics of all files that are not only imported. They get their names after types and rpcs, so that a new
// topic renames none of these.
func (b *builder) topics(files []protoreflect.FileDescriptor) {
	declaredBy := map[string]protoreflect.FullName{}
	for _, d := range declarations(files...) {
		m := b.messages[d.FullName()]
		if m == nil || !b.requested[d.ParentFile().Path()] {
			continue
		}
		value, _ := readOption(d, optionTopic) // the message has reported an error already
		if !value.IsValid() {
			continue
		}
		name := value.String()
		if name == "" || len(name) > maxTopicBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
			b.problems.at(d, `message %s: invalid topic %q: use 1 to %d bytes of UTF-8 without control characters, such as "users/changed"`,
				d.FullName(), name, maxTopicBytes)
		}
		if other, isTaken := declaredBy[name]; isTaken {
			b.problems.at(d, "message %s has the same topic %q as %s: rename one topic, or use one message with a oneof", d.FullName(), name, other)
		}
		declaredBy[name] = d.FullName()

		variable := b.takeName(m.Name+"Topic", "the topic of", d)
		m.Topic = &Variable{
			Name: variable, FullName: name, File: b.files[m.Package].take(fileName(variable)),
			Doc: withDeprecation([]string{variable + " is the topic whose messages have the type " + m.Name + "."}, d),
		}
	}
}
