package codegen

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// protoFile returns a file of a protobuf package. All such files have the same Go package.
func protoFile(pkg, body string) *fstest.MapFile {
	return &fstest.MapFile{Data: fmt.Appendf(nil, `syntax = "proto3"; package %s; import "hearsay/v1/annotations.proto";
		option go_package = "example.test/pb"; %s`, pkg, body)}
}

// bodies has the declarations of protobuf packages, each of which is one file of the same folder.
type bodies map[string]string

func (b bodies) generate(check Check) (files []File, reports []string, err error) {
	fsys := fstest.MapFS{}
	for pkg, body := range b {
		fsys[pkg+".proto"] = protoFile(pkg, body)
	}
	check.Report = func(p Problem) { reports = append(reports, p.Message) }
	files, err = Generate(fsys, Options{Check: check})
	return files, reports, err
}

const statusMessage = "message Status { int64 time = 1; enum Code { CODE_OK = 0; } }"

func TestClashOfPackagesIsNotedOnce(t *testing.T) {
	schema := bodies{"a": statusMessage + "message StatusCode {}", "b": statusMessage}
	for _, check := range []Check{{}, {Out: t.TempDir()}} {
		_, reports, err := schema.generate(check)
		const want = "note: message b.Status gets the Go name pb.Status_, because message a.Status has Status\n"
		if err != nil || len(reports) != 1 || !strings.HasPrefix(reports[0], want) {
			t.Errorf("got %q, %v", reports, err)
		}
	}
}

func TestMovedGoNamesAreBreaking(t *testing.T) {
	testenv.Slow(t)
	const (
		status  = statusMessage
		enum    = "enum Level { LEVEL_LOW = 0; }"
		service = `import "google/protobuf/empty.proto"; service Cache { option (hearsay.v1.service).calls = true;
			rpc Drop(google.protobuf.Empty) returns (google.protobuf.Empty); }`
		link = "message Link {" + linksOption + "}"
	)
	for _, test := range []struct {
		name          string
		before, after bodies
		want          []string
	}{
		{"file added last", bodies{"a": status, "b": status}, bodies{"a": status, "b": status, "c": status}, nil},
		{"last file removed", bodies{"a": status, "b": status}, bodies{"a": status}, nil},
		{"package renamed", bodies{"a": status, "c": status}, bodies{"b": status, "c": status}, nil},
		{"order of imports kept", bodies{"a": `import "b.proto";` + status, "b": status},
			bodies{"a": `import "b.proto";` + status + enum, "b": status}, nil},
		{"respelled", bodies{"a": "message my_key { bool nodeId = 1; }"}, bodies{"a": "message MyKey { bool node_id = 1; }"}, nil},

		{"file added between", bodies{"a": status, "c": status}, bodies{"a": status, "b": status, "c": status},
			[]string{"pb.Status_ moves from message c.Status to message b.Status"}},
		{"first file removed", bodies{"a": status, "b": status}, bodies{"b": status}, []string{"pb.Status moves from message a.Status"}},
		{"file replaced", bodies{"a": status}, bodies{"b": "message Status { int64 time = 2; }"}, []string{"pb.Status moves", "changes its number"}},
		{"import added", bodies{"a": status, "b": status}, bodies{"a": `import "b.proto";` + status, "b": status},
			[]string{"pb.Status_ moves", "pb.Status moves"}},
		{"enum", bodies{"b": enum}, bodies{"a": enum, "b": enum}, []string{"pb.Level moves from enum b.Level"}},
		{"enum value", bodies{"a": enum}, bodies{"a": enum + "message LevelLow {}"}, []string{"from enum value a.Level.LEVEL_LOW"}},
		{"rpc", bodies{"b": service}, bodies{"a": service, "b": service}, []string{"pb.CacheDrop moves from rpc b.Cache.Drop"}},
		{"map", bodies{"a": link}, bodies{"a": link + "message LinkMap {}"}, []string{"pb.LinkMap moves from the map of a.Link"}},
		{"nested", bodies{"a": "message A {} message AB {}"}, bodies{"a": "message A { message B {} } message AB {}"},
			[]string{"from message a.AB to message a.A.B"}},
		{"field", bodies{"a": "message A { oneof x { bool b = 1; } }"}, bodies{"a": "message A { oneof x { bool b = 1; } bool X = 2; }"},
			[]string{"pb.A.X moves from oneof a.A.x to field a.A.X"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			check := Check{Out: t.TempDir()}
			files, _, err := test.before.generate(check)
			if err == nil {
				err = Write(check.Out, files)
			}
			if err != nil {
				t.Fatal(err)
			}
			_, reports, err := test.after.generate(check)
			reports = slices.DeleteFunc(reports, func(report string) bool { return strings.HasPrefix(report, "note:") })
			if (err == nil) != (test.want == nil) || !slices.EqualFunc(reports, test.want, strings.Contains) {
				t.Fatalf("want %q, got %q, %v", test.want, reports, err)
			}
			for _, report := range reports {
				_, name, _ := strings.Cut(report, "-accept ")
				if err := check.Accept(name); err != nil {
					t.Fatal(err)
				}
			}
			if _, _, err := test.after.generate(check); err != nil {
				t.Errorf("with the suggested names accepted: %v", err)
			}
		})
	}
}

// The names of a baseline are assigned again from its descriptors, which must give the same result for every kind of schema.
func TestUnchangedSchemasMoveNoName(t *testing.T) {
	testenv.Slow(t)
	for name, g := range validSchemas(t) {
		g.options.Tests = false
		g.options.Check = Check{Out: t.TempDir(), Report: func(p Problem) { t.Log(p) }}
		for range 2 {
			files, err := Generate(g.schema, g.options)
			if err == nil {
				err = Write(g.options.Check.Out, files)
			}
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
