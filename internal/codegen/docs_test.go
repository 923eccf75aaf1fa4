package codegen

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/schema"
)

// schemaPages returns the text of the pages about schemas, starting with the schema reference.
func schemaPages(t *testing.T) (text []byte) {
	t.Helper()
	for _, page := range []string{"reference/schema.md", "guides/cluster-state.md", "guides/schemas.md"} {
		text = append(text, manual.ReadFile(t, "docs/"+page)...)
	}
	return text
}

// TestSchemaDocumentationIsCorrect generates code from the schemas in the manual and
// looks up the names that the text mentions.
func TestSchemaDocumentationIsCorrect(t *testing.T) {
	text := schemaPages(t)
	blocks := regexp.MustCompile("(?s)```proto\n(.*?)```").FindAllStringSubmatch(string(text), -1)
	if len(blocks) == 0 {
		t.Fatal("no schema in the documentation")
	}
	var code strings.Builder
	for _, block := range blocks {
		files, err := Generate(fstest.MapFS{"app/v1/service.proto": {Data: []byte(block[1])}}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			code.Write(file.Content)
		}
	}
	for _, name := range []string{"Weight *uint32", "Checks map[string]Health", "Drain ServiceState_Drain",
		"type ServiceState_Forever struct", "GetWeight() uint32", "GetForever() bool", "HealthPassing ", "Started *wire.Timestamp", runtimeVersion,
		"NewServiceStateReplica()", "SetVersion(", "ClearWeight()", "ClearDrain()", "SetChecksEntry(", "RemoveChecksEntry(",
		"NewControlState(store ", "Banner *clusterstate.Value[string]", "Bans *clusterstate.Map[string, *Ban]",
		"Signups *clusterstate.Counter ", "Hits *clusterstate.Counters[string]", "Update(f func(tx *ControlState) error)",
		`var LinkMap = sharded.Declare[Link]("links")`, `return fileDescriptorSet, "app.v1.Link"`,
		`// CacheDrop removes an entry from the cache of a member. var CacheDrop = hearsay.NewMethod[Key, wire.Empty]("app.v1.Cache/Drop")`} {
		if !strings.Contains(strings.Join(strings.Fields(code.String()), " "), name) {
			t.Errorf("the manual mentions %q, but the generated code does not have it", name)
		}
	}
	options, err := schema.FS.ReadFile(optionsFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, option := range regexp.MustCompile(`(?m)^  \w+ (\w+) = 518\d\d;`).FindAllSubmatch(options, -1) {
		if name := ")." + string(option[1]); !strings.Contains(string(text), name) {
			t.Errorf("the manual does not mention the option %s", name)
		}
	}
}

// TestBufWorksAsDocumented runs the commands with the files of the manual, if buf is installed.
func TestBufWorksAsDocumented(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("buf"); err != nil {
		testenv.Unavailable(t, "no buf in PATH")
	}
	text := schemaPages(t)
	module := t.TempDir()
	writeGoMod(t, module)
	for _, block := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllSubmatch(text, -1) {
		write(t, filepath.Join(module, string(block[1])), block[2])
	}
	source := regexp.MustCompile("(?s)```proto\n(.*?)```").FindSubmatch(text)[1]
	write(t, filepath.Join(module, "schema/app/v1/service.proto"), bytes.ReplaceAll(source, []byte("example.com/app"), []byte("golden.test")))
	const commands = "github.com/hearsay-gossip/hearsay/cmd/"
	runGo(t, module, "mod", "edit", "-tool="+commands+"hearsay-gen", "-tool="+commands+"protoc-gen-hearsay")
	runGo(t, module, "tool", "hearsay-gen", "-protos", "third_party")
	for _, verb := range []string{"lint", "generate"} {
		buf := exec.Command("buf", verb)
		buf.Dir = module
		if output, err := buf.CombinedOutput(); err != nil {
			t.Fatalf("buf %s: %v\n%s", verb, err, output)
		}
	}
	if folders, err := os.ReadDir(filepath.Join(module, "gen")); err != nil || len(folders) != 1 {
		t.Errorf("gen has %v, %v", folders, err)
	}
	runGo(t, module, "vet", "./...")
	checkBufRefusesBreakingChange(t, module)
}

// checkBufRefusesBreakingChange changes the schema of a module with generated code.
func checkBufRefusesBreakingChange(t *testing.T, module string) {
	file := filepath.Join(module, "schema/app/v1/service.proto")
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write(t, file, bytes.Replace(source, []byte("string version"), []byte("int64 version"), 1))
	buf := exec.Command("buf", "generate")
	buf.Dir = module
	if output, err := buf.CombinedOutput(); err == nil || !bytes.Contains(output, []byte("service.proto:14:3: breaking change")) {
		t.Errorf("buf generate: %v\n%s", err, output)
	}
}

func TestWholeSchemasInAllPagesGenerate(t *testing.T) {
	for _, page := range manual.Pages(t) {
		for _, block := range page.BlocksIn("proto") {
			if !strings.HasPrefix(block.Code, "syntax") {
				continue
			}
			if _, err := Generate(fstest.MapFS{"app/v1/service.proto": {Data: []byte(block.Code)}}, Options{}); err != nil {
				t.Errorf("%s: %v", block.Position, err)
			}
		}
	}
}
