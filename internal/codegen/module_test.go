package codegen

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/protoutil"
	gomodule "golang.org/x/mod/module"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// moduleFolder is set by .ci/generated, which runs other commands in the module.
var moduleFolder = flag.String("module", "", "write the module of TestGeneratedCode to this folder and do not test it")

// TestGeneratedCode writes a module as a user has it, with schemas, generated code
// and tests, and runs go vet and go test there. Its schemas and tests are in
// testdata/module. The generated code is not committed. go vet also checks the code
// of the golden files. The tests run without the race detector, which would triple
// their time: generated code has no concurrency of its own.
func TestGeneratedCode(t *testing.T) {
	testenv.Long(t)
	if *moduleFolder != "" {
		writeModule(t, *moduleFolder)
		return
	}
	module := t.TempDir()
	writeModule(t, module)
	for _, file := range goldens(t) {
		for _, f := range readGolden(t, file).generate(t) {
			if name, ok := strings.CutPrefix(f.Name, "out/"); ok {
				write(t, filepath.Join(module, filepath.FromSlash(name)), f.Data)
			}
		}
	}
	runGo(t, module, "vet", "./...")
	runGo(t, module, "test", "-vet=off", "./everything/...", "./conformance/...", "./cluster", "./presence/...")
}

// runGo runs the go command in a module. With -trimpath, the build cache does not depend on the
// temporary folder.
func runGo(t *testing.T, module string, args ...string) {
	t.Helper()
	command := exec.Command("go", args...)
	command.Dir = module
	command.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS="+os.Getenv("GOFLAGS")+" -trimpath -buildvcs=false")
	if output, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %v\n%s", command.Args, err, output)
	}
}

func writeModule(t *testing.T, module string) {
	t.Helper()
	source := os.DirFS("testdata/module")
	if err := os.CopyFS(module, source); err != nil {
		t.Fatal(err)
	}
	files, err := Generate(source, Options{Tests: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if err := gomodule.CheckFilePath(file.Path); err != nil {
			t.Error(err)
		}
		// The package conformance has other tests for these types.
		if !strings.HasPrefix(file.Path, "conformance/") || strings.HasSuffix(file.Path, codeEnding) {
			write(t, filepath.Join(module, filepath.FromSlash(file.Path)), file.Content)
		}
	}
	write(t, filepath.Join(module, "conformance/google/conformance.pb.go"), protocGenGo(t))
	writeGoMod(t, module)
}

func write(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, content, 0o666); err != nil {
		t.Fatal(err)
	}
}

// writeGoMod makes the folder a module that replaces hearsay with this checkout.
// It requires the same versions as hearsay, so that go needs no network.
func writeGoMod(t *testing.T, dir string) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	_, requirements, _ := strings.Cut(string(content), "\n")
	const hearsay = "github.com/hearsay-gossip/hearsay"
	write(t, filepath.Join(dir, "go.mod"), fmt.Appendf(nil, "module golden.test\n%s\nrequire %s v0.0.0\n\nreplace %s => %s\n",
		requirements, hearsay, hearsay, root))
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "go.sum"), sums)
}

// protocGenGo returns the code of protoc-gen-go for the conformance schema, whose
// codecs the conformance tests compare with ours. The protobuf package gets
// another name, so that both codes can be linked into one program.
func protocGenGo(t *testing.T) []byte {
	t.Helper()
	const name = "google/conformance.proto"
	source, err := os.ReadFile("testdata/module/conformance/v1/conformance.proto")
	if err != nil {
		t.Fatal(err)
	}
	for _, edit := range [][2]string{
		{"package hearsay.test.conformance.v1;", "package hearsay.test.other.v1;"},
		{"import \"hearsay/v1/options.proto\";\n", ""},
		{`option (hearsay.v1.go_package) = "golden.test/conformance/v1;conformancev1";`, `option go_package = "golden.test/conformance/google";`},
	} {
		if !bytes.Contains(source, []byte(edit[0])) {
			t.Fatalf("the conformance schema has no line %q", edit[0])
		}
		source = bytes.ReplaceAll(source, []byte(edit[0]), []byte(edit[1]))
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: protocompile.SourceAccessorFromMap(map[string]string{name: string(source)}),
	})}
	linked, err := compiler.Compile(context.Background(), name)
	if err != nil {
		t.Fatal(err)
	}
	request, err := proto.Marshal(&pluginpb.CodeGeneratorRequest{FileToGenerate: []string{name}, ProtoFile: withImports(linked[0])})
	if err != nil {
		t.Fatal(err)
	}
	plugin := exec.Command("go", "run", "google.golang.org/protobuf/cmd/protoc-gen-go")
	plugin.Stdin, plugin.Stderr = bytes.NewReader(request), os.Stderr
	answer, err := plugin.Output()
	if err != nil {
		t.Fatal(err)
	}
	var response pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(answer, &response); err != nil {
		t.Fatal(err)
	}
	if response.Error != nil {
		t.Fatal(response.GetError())
	}
	return []byte(response.GetFile()[0].GetContent())
}

// withImports returns the files and all that they import. Each file follows its
// imports.
func withImports(files ...linker.File) []*descriptorpb.FileDescriptorProto {
	var list []*descriptorpb.FileDescriptorProto
	seen := map[string]bool{}
	var add func(file protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if seen[file.Path()] {
			return
		}
		seen[file.Path()] = true
		for i := range file.Imports().Len() {
			add(file.Imports().Get(i).FileDescriptor)
		}
		list = append(list, protoutil.ProtoFromFileDescriptor(file))
	}
	for _, file := range files {
		add(file)
	}
	return list
}
