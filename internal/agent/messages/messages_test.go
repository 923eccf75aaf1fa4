package messages

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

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
