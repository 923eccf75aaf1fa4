package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/basics/terminal"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
)

// message is the request or the response of a method, with the type that a member has described.
type message struct {
	// name is the full name of the type, or empty for plain bytes.
	name   string
	schema []byte
	typed  *messagejson.Type
}

func newMessage(name string, schema []byte) message {
	return message{name, schema, messagejson.NewType(string(schema), name)}
}

func requestOf(m admin.Method) message  { return newMessage(m.RequestType, m.RequestSchema) }
func responseOf(m admin.Method) message { return newMessage(m.ResponseType, m.ResponseSchema) }

func (m message) isPlain() bool { return m.name == "" }

// String returns the name of the type.
func (m message) String() string { return cli.Word(cmp.Or(m.name, "bytes")) }

// encode returns the encoded message for the text of a user. An empty text is an empty message.
func (m message) encode(text string) ([]byte, error) {
	if m.isPlain() || text == "" {
		return []byte(text), nil
	}
	if strings.TrimSpace(text) == "" { // a failed step of a script must not make a call
		return nil, errors.New("it contains only white space")
	}
	return m.typed.Encode([]byte(text))
}

// example returns the JSON of an empty message, which shows its fields. It is empty for plain bytes.
func (m message) example() string {
	if m.isPlain() {
		return ""
	}
	text, err := m.typed.Example()
	if err != nil { // an empty google.protobuf.Value has no JSON
		return "{}"
	}
	return terminal.Printable(string(text))
}

var unknownField = regexp.MustCompile(`unknown field ("[^"]*")`)

// correct returns the valid JSON that an invalid text probably means: a string whose quotes the shell has
// removed, or an object with one mistyped field.
func (m message) correct(text string) (corrected string, ok bool) {
	var candidates []string
	_, err := m.encode(text)
	if err == nil {
		return text, true
	}
	if field := unknownField.FindStringSubmatch(err.Error()); field != nil {
		key := regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(field[1], "")) + `\s*:`)
		for _, name := range similar(strings.Trim(field[1], `"`), m.fieldNames()) {
			candidates = append(candidates, key.ReplaceAllLiteralString(strings.TrimSpace(text), `"`+name+`":`))
		}
	} else if !strings.ContainsAny(text, `{["`) {
		quoted, _ := json.Marshal(strings.TrimSpace(text)) // a string has no errors
		candidates = []string{string(quoted)}
	}
	for _, candidate := range candidates {
		if _, err := m.encode(candidate); err == nil {
			return candidate, true
		}
	}
	return "", false
}

// fieldNames returns the names of the fields of all messages in the schema.
func (m message) fieldNames() (names []string) {
	var set descriptorpb.FileDescriptorSet
	_ = proto.Unmarshal(m.schema, &set) // an invalid schema has no fields
	var add func([]*descriptorpb.DescriptorProto)
	add = func(messages []*descriptorpb.DescriptorProto) {
		for _, d := range messages {
			for _, field := range d.GetField() {
				names = append(names, field.GetName())
			}
			add(d.GetNestedType())
		}
	}
	for _, file := range set.GetFile() {
		add(file.GetMessageType())
	}
	slices.Sort(names)
	return slices.Compact(names)
}
