package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	region  = "<!-- begin generated: speed -->\nold\n<!-- end generated -->\n"
	oldPage = "first\n" + region + "second\n" + region
	header  = "| Load | Rate |\n|---|---:|\n"
	small   = header + "| small | 1 |\n"
	large   = header + "| large | 2 |\n"
)

// writeOutput returns what becomes of oldPage.
func writeOutput(t *testing.T, name, output string) (string, error) {
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(oldPage), 0o666); err != nil {
		t.Fatal(err)
	}
	m := measurement{name: name, command: "go run ./speed", output: output, date: time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC)}
	failure := m.write(filepath.Dir(path))
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(page), failure
}

func TestTablesReplaceTheirRegionsInOrder(t *testing.T) {
	page, err := writeOutput(t, "speed", "progress\n"+small+"\n"+large+"Measured with peer v1.2.3\n")
	if err != nil || strings.Contains(page, "old\n") || strings.Contains(page, "progress") {
		t.Fatalf("%v\n%s", err, page)
	}
	const begin, provenance = "\n<!-- begin generated: speed -->\n\n", "\nMeasured on 2027-01-02 with peer v1.2.3 ("
	for _, want := range []string{"first" + begin + small + provenance, "second" + begin + large + provenance, "\ngo run ./speed\n"} {
		if !strings.Contains(page, want) {
			t.Errorf("no %q in\n%s", want, page)
		}
	}
}

func TestPartialOutputLeavesThePage(t *testing.T) {
	for _, test := range []struct{ name, output string }{
		{"speed", ""},
		{"speed", small},
		{"speed", small + "\n" + header},
		{"speed", small + "\n" + header + "| large |\n"},
		{"speed", small + "\n" + large + "\n" + large},
		{"unknown", small + "\n" + large},
	} {
		if page, err := writeOutput(t, test.name, test.output); err == nil || page != oldPage {
			t.Errorf("%+v: got %v, and the page\n%s", test, err, page)
		}
	}
}
