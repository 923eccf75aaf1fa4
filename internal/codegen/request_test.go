package codegen

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/schema"
)

// requestOf returns the request that protoc would send for all files in fsys. Encoding and
// decoding it turns hearsay's options into unknown fields, as with protoc.
func requestOf(t *testing.T, fsys fs.FS) *pluginpb.CodeGeneratorRequest {
	t.Helper()
	names, err := protoFiles(fsys)
	if err != nil {
		t.Fatal(err)
	}
	linked, problems, err := compile(fsys, names...)
	if err != nil || len(problems) > 0 {
		t.Fatal(err, problems)
	}
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: names, ProtoFile: withImports(linked...)}
	raw, err := proto.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	received := new(pluginpb.CodeGeneratorRequest)
	if err := proto.Unmarshal(raw, received); err != nil {
		t.Fatal(err)
	}
	return received
}

// validSchemas returns the schemas of the golden files, of the test module and of hearsay.
func validSchemas(t *testing.T) map[string]*golden {
	t.Helper()
	all := map[string]*golden{
		"hearsay": {schema: readTree(t, "../../schema"), options: Options{Tests: true}},
		"module":  {schema: readTree(t, "testdata/module"), options: Options{Tests: true}},
	}
	all["hearsay"].options.Packages = map[string]string{} // otherwise the plugin takes the files for copies
	for name := range all["hearsay"].schema {
		all["hearsay"].options.Packages[name] = "example.test/" + path.Dir(name)
	}
	for _, file := range goldens(t) {
		if g := readGolden(t, file); len(g.want) > 0 && g.want[0].Name != "errors" {
			all[filepath.Base(file)] = g
		}
	}
	return all
}

func readTree(t *testing.T, dir string) fstest.MapFS {
	t.Helper()
	files := fstest.MapFS{}
	for name, content := range tree(t, dir) {
		if strings.HasSuffix(name, ".proto") {
			files[name] = &fstest.MapFile{Data: []byte(content)}
		}
	}
	return files
}

func TestRequestsGenerateSameFiles(t *testing.T) {
	testenv.Slow(t)
	for name, g := range validSchemas(t) {
		t.Run(name, func(t *testing.T) {
			want, err := Generate(g.schema, g.options)
			if err != nil {
				t.Fatal(err)
			}
			got, err := GenerateRequest(requestOf(t, g.schema), g.options)
			if err != nil {
				t.Fatal(err)
			}
			sameFiles(t, got, want)
		})
	}
}

func sameFiles(t *testing.T, got, want []File) {
	t.Helper()
	wanted := map[string][]byte{}
	for _, file := range want {
		wanted[file.Path] = file.Content
	}
	for _, file := range got {
		content, ok := wanted[file.Path]
		delete(wanted, file.Path)
		if !ok || !bytes.Equal(content, file.Content) {
			t.Errorf("%s is\n%s\nwant\n%s", file.Path, file.Content, content)
		}
	}
	for name := range wanted {
		t.Errorf("%s is missing", name)
	}
}

// TestProtocGeneratesSameFiles runs protoc with the plugin if protoc is installed.
func TestProtocGeneratesSameFiles(t *testing.T) {
	testenv.Long(t)
	protoc, err := exec.LookPath("protoc")
	if err != nil {
		testenv.Unavailable(t, "no protoc in PATH: TestRequestsGenerateSameFiles makes the requests itself")
	}
	var major int
	version, _ := exec.Command(protoc, "--version").Output()
	if _, err := fmt.Sscanf(string(version), "libprotoc %d", &major); err != nil || major < 27 {
		testenv.Unavailable(t, "%s has no editions, and encodes options in another way", version)
	}
	bin := t.TempDir()
	plugin := filepath.Join(bin, "protoc-gen-hearsay")
	if output, err := exec.Command("go", "build", "-o", plugin, "../../cmd/protoc-gen-hearsay").CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, output)
	}
	third := t.TempDir()
	if err := WriteProtos(third); err != nil {
		t.Fatal(err)
	}
	for name, g := range validSchemas(t) {
		t.Run(name, func(t *testing.T) {
			want, err := Generate(g.schema, g.options)
			if err != nil {
				t.Fatal(err)
			}
			// protoc reads the options from the folder of WriteProtos.
			delete(g.schema, optionsFile)
			in, out := t.TempDir(), t.TempDir()
			if err := os.CopyFS(in, g.schema); err != nil {
				t.Fatal(err)
			}
			names, err := protoFiles(g.schema)
			if err != nil {
				t.Fatal(err)
			}
			args := []string{"-I", in, "-I", third, "--plugin=" + plugin, "--hearsay_out=" + out, "--hearsay_opt=paths=source_relative"}
			for file, pkg := range g.options.Packages {
				args = append(args, "--hearsay_opt=M"+file+"="+pkg)
			}
			output, err := exec.Command(protoc, append(args, names...)...).CombinedOutput()
			if err != nil {
				t.Fatalf("%v:\n%s", err, output)
			}
			var got []File
			for name, content := range tree(t, out) {
				got = append(got, File{Path: name, Content: []byte(content)})
			}
			// A descriptor can contain files of protobuf, of which protoc has another version.
			isEdition := func(f File) bool { return f.Path == "everything/edition/"+descriptorFile+codeEnding }
			sameFiles(t, slices.DeleteFunc(got, isEdition), slices.DeleteFunc(want, isEdition))
		})
	}
}

func TestRequestsHaveSameProblems(t *testing.T) {
	g := readGolden(t, "testdata/faults.txtar")
	_, err := GenerateRequest(requestOf(t, g.schema), g.options)
	if got, want := err.Error()+"\n", strings.ReplaceAll(string(g.want[0].Data), "the flag -M ", "the option M"); got != want {
		t.Errorf("problems are\n%swant\n%s", got, want)
	}
}

func TestPluginRefusesOnlyWhatNeedsCode(t *testing.T) {
	const proto3 = "syntax = \"proto3\";\n"
	fsys := fstest.MapFS{}
	for name, source := range map[string]string{
		"two.proto":      "// A comment.\n\n  syntax = \"proto2\";\nmessage Two {}",
		"none.proto":     "message None {}",
		"other.proto":    proto3 + `option go_package = "github.com/other/api"; message Other {}`,
		"own.proto":      proto3 + `option go_package = "github.com/acme/api"; message Own {}`,
		"context.proto":  proto3 + `option go_package = "github.com/acme/app"; import "two.proto"; import "other.proto"; import "own.proto"; message A { Own own = 1; }`,
		"field.proto":    proto3 + `option go_package = "github.com/acme/app"; import "two.proto"; message B { Two two = 1; }`,
		"foreign.proto":  proto3 + `option go_package = "github.com/acme/app"; import "other.proto"; message C { Other other = 1; }`,
		"relative.proto": proto3 + `option go_package = "./pb"; import "hearsay/v1/metadata.proto";`,
		"role.proto": proto3 + `option go_package = "github.com/acme/role"; import "google/protobuf/descriptor.proto"; enum Role { NONE = 0; }
			extend google.protobuf.MethodOptions { Role role = 50001; }`,
		"word.proto": proto3 + `option go_package = "pb";`,
	} {
		fsys[name] = &fstest.MapFile{Data: []byte(source)}
	}
	request := requestOf(t, fsys)
	for name, want := range map[string]string{
		"two.proto":                 "two.proto:3:3: proto2 is not supported: " + syntaxAdvice,
		"none.proto":                "none.proto:1:1: a file without a syntax line is proto2",
		"context.proto":             "3 files, <nil>",
		"hearsay/v1/metadata.proto": "0 files, <nil>",
		"role.proto":                "2 files, <nil>",
		"field.proto":               "field B.two: type Two is proto2",
		"foreign.proto":             `generate other.proto too, with the option Mother.proto=`,
		"relative.proto":            `relative.proto:2:1: "./pb" is not a Go import path`,
		"word.proto":                `"pb" is not a Go import path`,
	} {
		request.FileToGenerate = []string{name}
		files, err := GenerateRequest(request, Options{Tests: true})
		if got := fmt.Sprint(len(files), " files, ", err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", name, got, want)
		}
	}
}

// TestInconsistentRequestsAreErrors covers requests that protoc never sends.
func TestInconsistentRequestsAreErrors(t *testing.T) {
	file := &descriptorpb.FileDescriptorProto{
		Name: proto.String("a.proto"), Syntax: proto.String("proto3"), Dependency: []string{"absent.proto"},
	}
	tests := map[string]*pluginpb.CodeGeneratorRequest{
		"absent import": {ProtoFile: []*descriptorpb.FileDescriptorProto{file}},
		"absent file":   {FileToGenerate: []string{"b.proto"}},
		"twice":         {ProtoFile: []*descriptorpb.FileDescriptorProto{{Name: proto.String("a")}, {Name: proto.String("a")}}},
	}
	for name, request := range tests {
		t.Run(name, func(t *testing.T) {
			files, err := GenerateRequest(request, Options{})
			if _, isProblem := errors.AsType[Problems](err); err == nil || isProblem || len(files) > 0 {
				t.Errorf("%v, %d files", err, len(files))
			}
		})
	}
}

func TestByImportPathSelectsFolder(t *testing.T) {
	fsys := fstest.MapFS{
		"a/a.proto": {Data: []byte("syntax = \"proto3\";\noption go_package = \"golden.test/app/gen/a;apb\";\nenum A { A_NONE = 0; }\n")},
		// Both folders of the schema belong to one Go package.
		"b/b.proto": {Data: []byte("syntax = \"proto3\";\noption go_package = \"golden.test/app/gen/a;apb\";\nenum B { B_NONE = 0; }\n")},
	}
	tests := map[string]struct{ module, want string }{
		"import path": {"", "golden.test/app/gen/a"},
		"module":      {"golden.test/app", "gen/a"},
		"whole":       {"golden.test/app/gen/a", "."},
		"elsewhere":   {"golden.test/ap", ""},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			files, err := Generate(fsys, Options{BuildOptions: BuildOptions{ByImportPath: true, Module: test.module}})
			if test.want == "" {
				if want := `a/a.proto:1:1: Go package "golden.test/app/gen/a" is not in the module "golden.test/ap"`; err == nil || !strings.HasPrefix(err.Error(), want) {
					t.Errorf("error is %v, want %s", err, want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			want := map[string]bool{}
			for _, name := range []string{"a", "b", "descriptor"} {
				want[filepath.ToSlash(filepath.Join(test.want, name+codeEnding))] = true
			}
			for _, file := range files {
				if !want[file.Path] {
					t.Errorf("%s is not wanted", file.Path)
				}
				delete(want, file.Path)
			}
			if len(want) > 0 {
				t.Errorf("missing: %v", want)
			}
		})
	}
}

func TestWriteProtosWritesSchema(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		if err := WriteProtos(dir); err != nil {
			t.Fatal(err)
		}
	}
	got := tree(t, dir)
	want, err := schema.FS.ReadFile("hearsay/v1/options.proto")
	if err != nil || got["hearsay/v1/options.proto"] != string(want) {
		t.Errorf("%v: %v", err, got)
	}
	// A file that is not embedded would make the generator take all others for copies, and skip them.
	source := os.DirFS("../../schema")
	names, _ := fs.Glob(source, "hearsay/v1/*.proto")
	others, _ := fs.Glob(source, "hearsay/*/*/*.proto")
	if names = append(names, others...); len(got) != len(names) {
		t.Errorf("%d files, want %d", len(got), len(names))
	}
}

// TestCorruptedRequestsNeverCauseBugs flips bits in a request. The generator must reject it, or
// generate code that Go can parse. Emit reports other code as a bug.
func TestCorruptedRequestsNeverCauseBugs(t *testing.T) {
	seed := testenv.Seed(1)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	request := requestOf(t, readGolden(t, "testdata/proto3.txtar").schema)
	for _, file := range request.ProtoFile {
		file.SourceCodeInfo = nil
	}
	raw, err := proto.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	// The test needs requests that are accepted, whatever the seed is.
	const least, most = 60, 1000
	accepted := 0
	for i := 0; i < least || accepted == 0 && i < most; i++ {
		flipped := bytes.Clone(raw)
		for range 1 + rng.IntN(3) {
			flipped[rng.IntN(len(flipped))] ^= 1 << rng.IntN(8)
		}
		request := new(pluginpb.CodeGeneratorRequest)
		if proto.Unmarshal(flipped, request) != nil {
			continue
		}
		files, err := GenerateRequest(request, Options{Tests: true})
		if err == nil {
			accepted++
		} else if len(files) > 0 || strings.HasPrefix(err.Error(), "BUG") {
			t.Fatalf("%x: %d files and the error %v", flipped, len(files), err)
		}
	}
	if accepted == 0 {
		t.Error("no request was accepted")
	}
}
