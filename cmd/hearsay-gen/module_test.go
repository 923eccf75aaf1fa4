package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	proto3  = "syntax = \"proto3\";\n"
	rpcFile = proto3 + `package google.rpc; option go_package = "google.golang.org/genproto/googleapis/rpc/status;status"; message Status {}`
	usesRPC = proto3 + "package app.v1; import \"google/rpc/status.proto\";\nmessage A { map<string, google.rpc.Status> all = 1; }"
	options = proto3 + `package company; import "google/protobuf/descriptor.proto";
		message Rule { google.protobuf.FieldOptions all = 1; }
		extend google.protobuf.FieldOptions { uint32 weight = 51820; Rule rule = 51821; }`
	annotated = proto3 + `import "hearsay/v1/annotations.proto";`
	calls     = "option (hearsay.v1.service).calls = true;"
	edition   = "edition = \"2023\";\n"
)

var advice = regexp.MustCompile(`-M "?([^"\s]*)`)

// Each case is the file schema/app/a.proto in the module example.test/app. If its error advises a flag, the flag
// must work.
func TestSchemasOfOtherProjects(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		source  string
		others  map[string]string
		flags   string
		problem string
		// code is a part of the generated file or test of the message A, and absent a folder without code.
		code, absent string
	}{
		"no go_package":       {source: proto3 + "package acme.app.v1; message A {}", code: `appv1 "example.test/app/gen/app"`},
		"relative go_package": {source: proto3 + `option go_package = "./pb"; message A {}`, code: `pb "example.test/app/gen/app"`},
		"only a name":         {source: proto3 + `option go_package = "./;api"; message A {}`, code: `api "example.test/app/gen/app"`},
		"relative go_package outside a module": {
			source: proto3 + `option go_package = "./pb"; message A {}`, others: map[string]string{"go.mod": ""},
			problem: `a.proto:2:1: "./pb" is not a Go import path`, code: "package pb\n",
		},
		"package in another folder": {
			source: proto3 + "message A {}", flags: "-M app/a.proto=example.test/app/pb",
			problem: `its code is written to "example.test/app/gen/app"`, code: `pb "example.test/app/gen/app"`,
		},
		"package that nothing imports": {source: proto3 + "message A {}", flags: "-tests=false -M app/a.proto=pb", code: "package pb\n"},
		"foreign type in the schema": {
			source: usesRPC, others: map[string]string{"schema/google/rpc/status.proto": rpcFile}, code: `"example.test/app/gen/google/rpc"`,
		},
		"foreign type in an import": {
			source: usesRPC, others: map[string]string{"other/google/rpc/status.proto": rpcFile}, flags: "-I other",
			problem: "a.proto:3:13: field app.v1.A.all: type google.rpc.Status needs code", code: `"example.test/app/gen/google/rpc"`,
		},
		"type with code elsewhere": {
			source: usesRPC, others: map[string]string{"schema/other/google/rpc/status.proto": rpcFile},
			flags: "-Ischema/other -M google/rpc/status.proto=example.test/shared/rpc", code: `"example.test/shared/rpc"`, absent: "gen/other",
		},
		"type of protobuf": {
			source: proto3 + `import "google/protobuf/api.proto"; message A { google.protobuf.Api api = 1; }`,
			others: map[string]string{"schema/google/protobuf/any.proto": "an old copy", "schema/b.proto": proto3 + `import "google/protobuf/any.proto";`},
			code:   `"example.test/app/gen/google/protobuf"`,
		},
		"file that another run has generated": {
			source: proto3 + `import "b/b.proto"; message A { B b = 1; }`, code: `"example.test/app/shared"`,
			others: map[string]string{"schema/b/b.proto": proto3 + `option go_package = "example.test/app/shared"; message B {}`, "shared/descriptor.hearsay.go": "package shared"},
		},
		"folder of another package":    {source: proto3, others: map[string]string{"gen/app/doc.go": "package own"}, problem: `"example.test/app/gen/app;own"`},
		"name that Go does not import": {source: proto3 + "package init; message A {}", code: "package initpb\n"},
		"vendor":                       {source: proto3, others: map[string]string{"schema/vendor/v1/b.proto": proto3}, problem: "the name vendor: rename the directory"},
		"file under two paths": {
			source: proto3 + `import "schema/b.proto";`, others: map[string]string{"schema/b.proto": proto3 + "message B {}"},
			flags: "--proto_path=.", problem: "under two paths",
		},
		"missing import": {source: usesRPC, problem: "if it is DIR/google/rpc/status.proto, add the flag -I DIR"},
		"internal package": {
			source: proto3 + `import "b/internal/b.proto"; message A { B b = 1; }`,
			others: map[string]string{"schema/b/internal/b.proto": proto3 + "message B {}"}, problem: "which is internal",
		},
		"folder that Windows refuses": {source: proto3, others: map[string]string{"schema/con/b.proto": proto3}, problem: "on Windows: rename the directory"},
		"options with hearsay's old numbers": {
			source: proto3 + `import "company/options.proto"; import "hearsay/v1/annotations.proto"; import "hearsay/v1/metadata.proto";
				message A { hearsay.v1.Metadata one = 1 [(company.weight) = 5]; repeated bool many = 2 [(hearsay.v1.field).max_items = 4711]; }`,
			others: map[string]string{"schema/company/options.proto": options}, code: "4711", absent: "gen/company",
		},
		"the same with the old file": {
			source: proto3 + `import "company/options.proto"; import "hearsay/v1/options.proto";`,
			others: map[string]string{"schema/company/options.proto": options}, problem: `import "hearsay/v1/annotations.proto" instead of`,
		},
		"package that hides hearsay's": {
			source:  proto3 + `package acme.hearsay.v1; import "hearsay/v1/options.proto"; message A { option (hearsay.v1.state) = STATE_SCOPE_MEMBER; }`,
			problem: ": write (.hearsay.v1.state)",
		},
		"misspelt option": {
			source:  proto3 + `import "hearsay/v1/options.proto"; message A { option (hearsay.v1.sate) = STATE_SCOPE_MEMBER; }`,
			problem: "hearsay.v1.sate: hearsay has no such option",
		},
		"misspelt field of an option": {
			source: annotated + "message A { repeated bool b = 1 [(hearsay.v1.field).max_item = 1]; }", problem: "(hearsay.v1.field).max_items, ",
		},
		"option of the other file": {
			source: annotated + "message A { repeated bool b = 1 [(hearsay.v1.max_items) = 1]; }", problem: "write (hearsay.v1.field).max_items",
		},
		"option without the version": {
			source: annotated + "message A { option (hearsay.state) = STATE_SCOPE_MEMBER; }", problem: ": write (hearsay.v1.message).state",
		},
		"option without its import": {
			source: proto3 + "message A { option (hearsay.v1.message).state = STATE_SCOPE_MEMBER; }", problem: `: add import "hearsay/v1/annotations.proto";`,
		},
		"foreign type of an rpc": {
			source: annotated + `import "google/rpc/status.proto"; service A {` + calls + "rpc B(google.rpc.Status) returns (google.rpc.Status); }",
			others: map[string]string{"other/google/rpc/status.proto": rpcFile}, flags: "-I other",
			problem: "rpc A.B: type google.rpc.Status needs code", code: `"example.test/app/gen/google/rpc"`,
		},
		"foreign type of an ignored rpc": {
			source: annotated + `import "google/rpc/status.proto"; service A { rpc B(google.rpc.Status) returns (google.rpc.Status); }`,
			others: map[string]string{"other/google/rpc/status.proto": rpcFile}, flags: "-I other", absent: "gen/app/a.hearsay.go",
		},
		"service of an import": {
			source: proto3 + `import "b/b.proto"; message A { B b = 1; }`, flags: "-I other -M b/b.proto=example.test/shared", absent: "gen/b",
			others: map[string]string{"other/b/b.proto": annotated + "message B {} service S {" + calls + "rpc C(stream B) returns (B); }"},
		},
		"service of an import that is generated too": {
			source: proto3 + `import "b/b.proto"; message A { B b = 1; }`, flags: "-I other -M b/b.proto=example.test/app/gen/b",
			others: map[string]string{
				"other/b/b.proto":               annotated + `import "google/rpc/status.proto"; message B {} service S {` + calls + "rpc C(B) returns (google.rpc.Status); }",
				"other/google/rpc/status.proto": rpcFile,
			},
			problem: "rpc S.C: type google.rpc.Status needs code",
		},
		"service in the style of the old file": {
			source:  proto3 + `import "hearsay/v1/options.proto"; service A { option (hearsay.v1.calls) = true; }`,
			problem: `: with "hearsay/v1/annotations.proto", write (hearsay.v1.service).calls`,
		},
		"service beside the old file and its numbers": {
			source: annotated + `import "hearsay/v1/options.proto"; import "google/protobuf/descriptor.proto"; import "google/protobuf/empty.proto";
				extend google.protobuf.ServiceOptions { bool own = 51820; }
				service A { option (own) = true;` + calls + "rpc B(google.protobuf.Empty) returns (google.protobuf.Empty); }",
			code: `var AB = hearsay.NewMethod[wire.Empty, wire.Empty]("A/B")`,
		},
		"text from a web page": {source: proto3 + "message\u00a0A {}", problem: "a.proto:2:8: invalid character: remove it, or replace"},
		"later edition":        {source: `edition = "2024";`, problem: `write edition = "2023";`},
		"its keywords":         {source: `edition = "2024"; export message A { local enum E { Z = 0; } }`, problem: `write edition = "2023";`},
		"its imports":          {source: "edition = '2024';\nimport option \"b.proto\";\nmessage A {}", problem: `write edition = "2023";`},
		"plain proto2":         {source: `syntax = "proto2"; enum E { Z = 0; } message A { optional E e = 1; }`, problem: `proto2 is not supported: write syntax = "proto3";`},
		"full proto2": {
			source: `syntax = "proto2"; message A { required bool a = 1; optional int32 b = 2 [default = -1]; extensions 9;
				message B { optional group G = 1 {} enum E { ONE = 1; } } }`,
			problem: "lacks the file's required fields, default values, extensions, groups, enums that do not begin with 0: move the file",
		},
		"proto2 with an import": {
			source:  `syntax = "proto2"; import "google/protobuf/descriptor.proto"; message A { optional google.protobuf.Edition e = 1; }`,
			problem: "lacks the file's types of other proto2 files: move the file",
		},
		"no label":           {source: "message A { bool a = 1; }", problem: `label: write syntax = "proto3";`},
		"no label in proto2": {source: `syntax = "proto2"; message A { bool a = 1; optional bool b = 2 [default = true]; }`, problem: "add the label, then move the file"},
		"required":           {source: edition + "message A { bool b = 1 [features.field_presence = LEGACY_REQUIRED]; }", problem: "a.proto:2:13: field A.b: required"},
		"group":              {source: edition + "message A { A a = 1 [features.message_encoding = DELIMITED]; }", problem: "= LENGTH_PREFIXED"},
		"default":            {source: edition + "message A { int32 n = 1 [default = 3]; }", problem: "remove the option default"},
		"closed enum":        {source: edition + "enum E { option features.enum_type = CLOSED; X = 1; } message A { E e = 1; }", problem: "= OPEN"},
		"any bytes":          {source: edition + "option features.utf8_validation = NONE; message A { map<string, bool> m = 1; }", problem: "= VERIFY"},
		"extension":          {source: edition + "message A { extensions 5; } extend A { bool b = 5; }", problem: "declare the field in A"},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Uncached() // the generator asks the go command about imported packages
			t.Chdir(t.TempDir())
			write(t, "go.mod", "module example.test/app\n")
			write(t, "schema/app/a.proto", test.source)
			for name, content := range test.others {
				write(t, name, content)
			}
			var stderr bytes.Buffer
			args := strings.Fields("-schema schema -out gen " + test.flags)
			if failed := run(args, &stderr) != 0; failed != (test.problem != "") || !strings.Contains(stderr.String(), test.problem) {
				t.Fatalf("want %q in:\n%s", test.problem, &stderr)
			}
			if flag := advice.FindStringSubmatch(stderr.String()); flag != nil && run(append(args, "-M", flag[1]), &stderr) != 0 {
				t.Fatalf("the advice fails:\n%s", &stderr)
			}
			code, _ := os.ReadFile("gen/app/a.hearsay.go")
			tests, _ := os.ReadFile("gen/app/a.hearsay_test.go")
			if code = append(code, tests...); !strings.Contains(string(code), test.code) {
				t.Errorf("no %q in:\n%s", test.code, code)
			}
			for _, folder := range regexp.MustCompile(`"example.test/app/(.*)"`).FindAllSubmatch(code, -1) {
				if _, err := os.Stat(string(folder[1])); err != nil {
					t.Errorf("an import has no code: %v", err)
				}
			}
			if _, err := os.Stat(test.absent); err == nil {
				t.Errorf("%s has code", test.absent)
			}
		})
	}
}
