package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	regionPattern = regexp.MustCompile(`(?s)<!-- begin generated: (\S+) -->.*?<!-- end generated -->`)
	// figurePattern matches a line of a table with a column that is aligned right, or with a cell that begins with a number.
	figurePattern = regexp.MustCompile(`(?m)^(\|.*)?(-:\||\| [0-9]).*$`)
	// recordPattern matches an entry of .ci/figures that writes the regions with its name.
	recordPattern = regexp.MustCompile(`(?m)^    (\S+)\) ## .*\n(?: +: .*\n)? +record `)
)

func readFiles(t *testing.T, patterns ...string) map[string]string {
	repository, files := os.DirFS("../../.."), map[string]string{}
	for _, pattern := range patterns {
		paths, err := fs.Glob(repository, pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			text, err := fs.ReadFile(repository, path)
			if err != nil {
				t.Fatal(err)
			}
			files[path] = string(text)
		}
	}
	return files
}

func TestTablesOfFiguresAreGenerated(t *testing.T) {
	for path, page := range readFiles(t, "docs/benchmarks/*.md") {
		if line := figurePattern.FindString(regionPattern.ReplaceAllString(page, "")); line != "" {
			t.Errorf("%s has figures outside a generated region: measure them in .ci/figures, or give only the command:\n%s", path, line)
		}
	}
}

// The test empties all regions. Those that this command does not fill again must be those of .ci/figures.
func TestEveryRegionHasAMeasurement(t *testing.T) {
	const empty = "<!-- begin generated: $1 --><!-- end generated -->"
	emptied := fstest.MapFS{}
	for path, text := range readFiles(t, "docs/benchmarks/*", readmePath) {
		emptied[path] = &fstest.MapFile{Data: []byte(regionPattern.ReplaceAllString(text, empty))}
	}
	generated, err := generate(emptied)
	if err != nil {
		t.Fatal(err)
	}
	hasRegion := map[string]bool{} // by the name of an entry
	for _, entry := range recordPattern.FindAllStringSubmatch(readFiles(t, ".ci/figures")[".ci/figures"], -1) {
		hasRegion[entry[1]] = false
	}
	for path, file := range emptied {
		page, ok := generated[path]
		if !ok {
			page = string(file.Data)
		}
		for _, region := range regionPattern.FindAllStringSubmatch(page, -1) {
			name, isFilled := region[1], strings.Contains(region[0], "\n")
			if _, isEntry := hasRegion[name]; isEntry == isFilled {
				t.Errorf("%s: either make plots or an entry of .ci/figures must write the region %s", path, name)
			} else if isEntry {
				hasRegion[name] = true
			}
		}
	}
	for name, ok := range hasRegion {
		if !ok {
			t.Errorf("no page has a region for the entry %s of .ci/figures", name)
		}
	}
}
