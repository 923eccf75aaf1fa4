package messages

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/anypb"

	chatv1 "github.com/hearsay-gossip/hearsay/examples/calls/gen/chat/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

func schemaOf(t *testing.T, source string) Schema {
	t.Helper()
	s, err := parse(fstest.MapFS{"a.proto": {Data: []byte(`syntax = "proto3"; package app.v1; ` + source)}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %.200v, want %q", err, want)
	}
}

func TestTypesEqualGeneratedOnes(t *testing.T) {
	s, err := Load("../../../examples/calls/schema")
	if err != nil {
		t.Fatal(err)
	}
	m, _ := s.Describe(chatv1.ChatForget.Name())
	if set, name := new(chatv1.User).ProtoDescriptor(); string(m.RequestSchema) != set || m.RequestType != name {
		t.Errorf("the request is %s, with %d bytes of schema instead of %d", m.RequestType, len(m.RequestSchema), len(set))
	}
	if set, name := new(wire.Empty).ProtoDescriptor(); string(m.ResponseSchema) != set || m.ResponseType != name {
		t.Errorf("the response is %s, with %d bytes of schema", m.ResponseType, len(m.ResponseSchema))
	}
	m, _ = s.Describe(chatv1.ChatCountVisit.Name())
	encode, decode := s.Conversions(m)
	if got, err := encode([]byte(`{"name":"x"}`)); err != nil || !bytes.Equal(got, (&chatv1.User{Name: "x"}).AppendTo(nil)) {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := decode(nil); err != nil || string(got) != `{"value":0}` {
		t.Errorf("%s, %v", got, err)
	}
}

func TestLoadNamesProblem(t *testing.T) {
	for source, want := range map[string]string{"syntax = 7;": string(filepath.Separator) + "a.proto:1:", `syntax = "proto3";`: "no file has a service",
		`syntax = "proto3"; import "b/b.proto";`: "that import paths are relative to"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a.proto"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Load(dir)
		requireError(t, err, want)
		_, err = Load(filepath.Join(dir, "a.proto"))
		requireError(t, err, "give the directory")
	}
}

func TestFindTellsRPCsFromPlainMethods(t *testing.T) {
	s := schemaOf(t, `message M {} service A { rpc Get(M) returns (M); rpc Put(M) returns (M); } service B { rpc Watch(M) returns (stream M); }`)
	for name, want := range map[string]int{"app.v1.A": 2, "app.v1.A/Get": 1, "Get": 1, "cache/Get": 1} {
		if found, err := s.Find(name); err != nil || len(found) != want || (found[0].Request != nil) != strings.HasPrefix(name, "app") {
			t.Errorf("%s: %v, %v", name, found, err)
		}
	}
	for name, want := range map[string]string{"app.v1.A/Got": "write app.v1.A/Get or app.v1.A/Put", "app.v1.A.Put": "write app.v1.A/Put", "A/Get": "write app.v1.A/Get", "app.v1.As/Get": "write app.v1.A/Get", "app.v1.B": "has a stream"} {
		_, err := s.Find(name)
		requireError(t, err, want)
	}
	_, err := schemaOf(t, "message M { int32 "+strings.Repeat("x", 150_000)+" = 1; } service A { rpc Get(M) returns (M); }").Find("app.v1.A")
	requireError(t, err, "a directory of their own")
}

func TestSmallMessageCannotGiveHugeJSON(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	m := schemaOf(t, fmt.Sprintf(`import "google/protobuf/any.proto"; service A { rpc Get(M) returns (M); }
		message M { repeated Long list = 1; repeated E names = 2; google.protobuf.Any any = 3; repeated Short unset = 4; }
		message Long { int32 %s = 1; } message Short { E e = 1; } enum E { E%[1]s = 0; }`, long)).methods["app.v1.A/Get"]
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	list := bytes.Repeat(field(1, nil), 2000)
	inAny, _ := proto.Marshal(&anypb.Any{TypeUrl: "x/app.v1.M", Value: list})
	for _, encoded := range [][]byte{list, field(2, make([]byte, 2000)), field(3, inAny), bytes.Repeat(field(4, nil), 2000)} {
		_, err := m.Request.Decode(encoded)
		requireError(t, err, "its JSON would have more than")
	}
	if _, err := m.Request.Decode(field(1, nil)); err != nil {
		t.Error(err)
	}
}

func TestDescriptionOfMemberIsChecked(t *testing.T) {
	setOf := func(pkg string, names ...string) string {
		file := &descriptorpb.FileDescriptorProto{Name: new("a.proto"), Package: &pkg}
		for _, name := range names {
			file.MessageType = append(file.MessageType, &descriptorpb.DescriptorProto{Name: &name})
		}
		set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{file}})
		return string(set)
	}
	for _, c := range []struct{ set, name, want string }{
		{"\xff", "a.M", "is invalid"},
		{setOf("a", "M"), "a.N", "has no message"},
		{setOf("google.protobuf", "Timestamp"), "google.protobuf.Timestamp", "is invalid"},
		{setOf(strings.Repeat("a", 100_000), make([]string, 400)...), "a.M", "too long"},
	} {
		_, err := NewType(c.set, c.name).Decode(nil)
		requireError(t, err, c.want)
	}
}
