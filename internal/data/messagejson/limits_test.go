package messagejson

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
)

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %.200v, want %q", err, want)
	}
}

func record(number uint32, content []byte) []byte {
	return rawproto.Record{Number: number, WireType: rawproto.Bytes, Bytes: content}.AppendTo(nil)
}

func inAny(name string, content []byte) []byte {
	encoded, _ := proto.Marshal(&anypb.Any{TypeUrl: "x/" + name, Value: content})
	return encoded
}

// Each message ends with a part that has no JSON, so the limit must stop the conversion before its end.
func TestSmallMessageCannotGiveHugeJSON(t *testing.T) {
	s := schemaOf(t, fmt.Sprintf(`
		message M { repeated Long list = 1; repeated E names = 2; google.protobuf.Any any = 3; google.protobuf.Any last = 4; }
		message Long { int32 a = 1 [json_name = "%s"]; } enum E { %s = 0; }`, strings.Repeat("x", 20_000), strings.Repeat("E", 500)))
	list := bytes.Repeat(record(1, nil), 2000)
	for _, encoded := range [][]byte{list, record(2, make([]byte, 70_000)), record(3, inAny("M", list))} {
		encoded = append(record(4, inAny("Unknown", nil)), encoded...)
		_, err := NewType(s.Set, "M").Decode(encoded)
		requireError(t, err, "more than 32 MiB")
		_, err = valueJSON(s, "M", encoded)
		requireError(t, err, "more than 8 MiB")
	}
	if _, err := valueJSON(s, "M", record(1, nil)); err != nil {
		t.Error(err)
	}
}

func TestValueThatHasJSONCanBeImportedAtEachDepth(t *testing.T) {
	s := schemaOf(t, `message M { M inner = 1; google.protobuf.Any any = 2; }`)
	for _, c := range []struct {
		name string
		wrap func([]byte) []byte
	}{
		{"M", func(b []byte) []byte { return record(1, b) }},
		{"M", func(b []byte) []byte { return record(2, inAny("M", b)) }},
		{anyName, func(b []byte) []byte { return inAny(anyName, b) }},
	} {
		var encoded []byte
		for range limits[valueStyle].depth - 1 {
			encoded = c.wrap(encoded)
		}
		text, err := valueJSON(s, c.name, encoded)
		if err == nil {
			_, err = s.EncodeJSON(s.Type(c.name), text, len(encoded))
		}
		if err != nil {
			t.Errorf("%.40s: %v", text, err)
		}
		_, err = valueJSON(s, c.name, c.wrap(encoded))
		requireError(t, err, "200 levels")
	}
}

// Each text is cut off, so the limit must stop the conversion before its end.
func TestLongTextStopsAtTheLimit(t *testing.T) {
	s := schemaOf(t, `message M { repeated int32 numbers = 1; repeated M list = 2; map<int32, int32> map = 3; M inner = 4;
		google.protobuf.FieldMask mask = 5; google.protobuf.Any any = 6; }`)
	var entries strings.Builder
	for i := range 100 {
		fmt.Fprintf(&entries, `"%d":0,`, i)
	}
	for _, text := range []string{
		`{"numbers":[` + strings.Repeat("0,", 101),
		`{"list":[` + strings.Repeat("{},", 51),
		`{"map":{` + entries.String(),
		strings.Repeat(`{"inner":`, 60) + "{" + strings.Repeat("}", 60),
		`{"mask":"` + strings.Repeat("a,", 51) + `"`,
		`{"any":{"@type":"x/M","list":[` + strings.Repeat("{},", 51) + "7]}",
	} {
		if _, err := s.EncodeJSON(s.Type("M"), []byte(text), 100); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%.30s: the error is %v", text, err)
		}
	}
}

func TestMapEntryWithKeysOfTwoWireTypesDoesNotPanic(t *testing.T) {
	s := schemaOf(t, `message M { map<int32, int32> map = 1; }`)
	encoded := record(1, append([]byte{0x08, 1}, record(1, nil)...))
	_, err := NewType(s.Set, "M").Decode(encoded)
	requireError(t, err, "malformed")
	_, err = valueJSON(s, anyName, inAny("M", encoded))
	requireError(t, err, "malformed")
}

func TestDescriptionOfMemberIsChecked(t *testing.T) {
	type file = descriptorpb.FileDescriptorProto
	setOf := func(files ...*file) string {
		set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: files})
		return string(set)
	}
	fileOf := func(pkg, name string) *file {
		return &file{Name: new("a.proto"), Package: &pkg, MessageType: []*descriptorpb.DescriptorProto{{Name: &name}}}
	}
	ofEdition := func(edition descriptorpb.Edition) *file { // package protodesc does not check the edition in this folder
		return &file{Name: new("cmd/protoc-gen-go/testdata/a.proto"), Syntax: new("editions"), Edition: &edition}
	}
	diamonds := []*file{{Name: new("0")}, {Name: new("1")}}
	for i := 2; i < 100; i++ {
		imports := []string{fmt.Sprint(i - 1), fmt.Sprint(i - 2)}
		diamonds = append(diamonds, &file{Name: new(fmt.Sprint(i)), Dependency: imports, PublicDependency: []int32{0, 1}})
	}
	var cases strings.Builder
	for i := range maxOneofCases + 1 {
		fmt.Fprintf(&cases, "bool f%d = %[1]d;", i+1)
	}
	for _, c := range []struct{ set, name, want string }{
		{"\xff", "a.M", "is invalid"},
		{setOf(fileOf("a", "M")), "a.N", "has no message"},
		{setOf(fileOf("google.protobuf", "Timestamp")), "google.protobuf.Timestamp", "is invalid"},
		{setOf(fileOf("a", strings.Repeat("M", 100_000))), "a.M", "too long"},
		{setOf(&file{Name: new("a.proto"), Package: new(strings.Repeat("a", 100_000))}), "a.M", "too long"},
		{setOf(ofEdition(descriptorpb.Edition_EDITION_UNKNOWN)), "M", "not an edition"},
		{setOf(ofEdition(descriptorpb.Edition_EDITION_MAX)), "M", "malformed"},
		{setOf(diamonds...), "M", "too many public imports"},
		{schemaOf(t, "message M { oneof c {"+cases.String()+"} }").Set, "M", "cases"},
	} {
		_, err := NewType(c.set, c.name).Decode(nil)
		requireError(t, err, c.want)
	}
}
