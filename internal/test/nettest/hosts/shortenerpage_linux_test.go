package hosts

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// TestShortener must fail when the manual is wrong. So this file takes its files and commands from the pages, and builds its
// programs from them.

const servicePage = "docs/start/service.md"

// shortenerManual has what the manual prints about the shortener. Each command is one line for a shell.
type shortenerManual struct {
	// setup are the blocks before the first run.
	setup []manual.Block
	// startAlone starts the cluster of one. The commands of useAlone are for that cluster, and the last one stops it.
	startAlone string
	useAlone   []string
	// credentials, startThree and useThree are the commands for the cluster of three.
	credentials, startThree, useThree []string
	// clusterFile is the configuration for one host, and productionFile that for three.
	clusterFile, productionFile string
	// addedField is the compatible change of the schema.
	addedField string
}

func TestShortenerMatchesItsPage(t *testing.T) {
	wantFilesOfPage(t, servicePage, "examples/shortener")
	readShortenerManual(t)
}

func readShortenerManual(t *testing.T) shortenerManual {
	t.Helper()
	blocks := manual.ReadPage(t, servicePage).Blocks
	firstRun := slices.IndexFunc(blocks, func(b manual.Block) bool { return strings.HasPrefix(b.Code, "go run ") })
	var commands [][]string
	for _, block := range blocks[max(firstRun, 0):] {
		if block.Language == "sh" {
			commands = append(commands, strings.Split(strings.TrimSpace(block.Code), "\n"))
		}
	}
	// The last block runs the simulation, which CI does in examples/shortener.
	if len(commands) != 7 || len(commands[4]) != 3 {
		t.Fatalf("%s has other commands from the first run on: adapt this function to %q", servicePage, commands)
	}
	return shortenerManual{
		setup:          blocks[:firstRun],
		startAlone:     commands[0][0],
		useAlone:       slices.Concat(commands[1], commands[2]),
		credentials:    commands[3],
		startThree:     commands[4],
		useThree:       commands[5],
		clusterFile:    documented(t, servicePage, "`cluster.yaml`:\n\n```yaml\n(?s:(.*?))```"),
		productionFile: documented(t, "docs/guides/app.md", "(?s)production cluster.*?```yaml\n(.*?)```"),
		addedField:     documented(t, servicePage, "Add a field to `Link`, such as `(.*?)`"),
	}
}

// shortenerBuild is an executable of the shortener.
type shortenerBuild struct {
	path string
	// storesTitles: the schema has the added field, and the service fills it from the request.
	storesTitles bool
}

// build follows the page from an empty directory, and then changes the schema. On the way, the generator must refuse the changes
// that the page says it does.
func (m shortenerManual) build(t *testing.T) (first, second shortenerBuild) {
	t.Helper()
	const schema = "schema/short.proto"
	module, _ := buildTutorial(t, m.setup, "../shortener", "examples/shortener")
	edit := func(name, from, to string) {
		t.Helper()
		file := filepath.Join(module, name)
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, []byte(replaceOnce(t, string(text), from, to)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	generate := func() (string, error) {
		output, err := exec.Command("go", "-C", module, "generate").CombinedOutput()
		return string(output), err
	}

	for _, change := range []struct{ from, to, named string }{
		{"int64 clicks", "string clicks", "clicks"},
		{`map = "links"`, `map = "urls"`, "links"},
	} {
		edit(schema, change.from, change.to)
		for range 2 { // a refused schema must not become the one that the next run compares with
			output, err := generate()
			if err == nil || !strings.Contains(output, change.named) {
				t.Fatalf("go generate with %s: %v, want a failure that names %s\n%s", change.to, err, change.named, output)
			}
		}
		edit(schema, change.to, change.from)
	}

	edit(schema, "message Link {", "message Link {\n  "+m.addedField)
	edit("service.go", "&pb.Link{", `&pb.Link{Title: r.FormValue("title"), `)
	output, err := generate()
	if err != nil {
		t.Fatalf("go generate with %s: %v\n%s", m.addedField, err, output)
	}
	second = shortenerBuild{path: filepath.Join(module, "shortener2"), storesTitles: true}
	if err := process.Build(module, second.path); err != nil {
		t.Fatal(err)
	}
	return shortenerBuild{path: filepath.Join(module, "shortener")}, second
}

// replaceOnce replaces a part that the text must have exactly once.
func replaceOnce(t *testing.T, text, from, to string) string {
	t.Helper()
	if strings.Count(text, from) != 1 {
		t.Fatalf("want %q once in:\n%s", from, text)
	}
	return strings.Replace(text, from, to, 1)
}

// runPrinted runs commands of the page, which must succeed, and returns their output. The hosts run no compiler, so the installed
// hearsay stands for the module's tool.
func (h *host) runPrinted(commands ...string) string {
	h.lab.t.Helper()
	script := strings.ReplaceAll(strings.Join(commands, "\n"), "go tool hearsay", "hearsay")
	shell := h.command("sh", "-exc", script)
	shell.Env = append(os.Environ(), "no_proxy=*") // for curl
	var trace strings.Builder
	shell.Stderr = &trace
	output, err := shell.Output()
	if err != nil {
		h.lab.t.Fatalf("%s: %v\n%s%s", h.name, err, &trace, output)
	}
	return string(output)
}

// wantPrinted is runPrinted for commands whose output must have some texts.
func (h *host) wantPrinted(commands []string, texts ...string) {
	h.lab.t.Helper()
	output := h.runPrinted(commands...)
	for _, text := range texts {
		if !strings.Contains(output, text) {
			h.lab.t.Fatalf("the output of %q lacks %q:\n%s", commands, text, output)
		}
	}
}
