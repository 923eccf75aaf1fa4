package main

import (
	"encoding/xml"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestPlotsAndTablesMatchTheData(t *testing.T) {
	repository := os.DirFS("../../..")
	files, err := generate(repository)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if got, err := fs.ReadFile(repository, path); err != nil {
			t.Error(err)
		} else if string(got) != want {
			t.Errorf(`%s differs from its data: run "make plots"`, path)
		}
	}
}

func TestCellCountsTimeoutsAsSlowest(t *testing.T) {
	for want, s := range map[string]sample{
		"–":                                 {},
		"10 s":                              {Values: []float64{9.99}},
		"2.5 s (0.50–120)":                  {Values: []float64{120, 2, 3, 0.5}},
		"2.0 s (1.0–2.0); 1 of 3 timed out": {Values: []float64{1, 2}, Late: 1},
		"1 of 2 timed out":                  {Values: []float64{1}, Late: 1},
	} {
		if got := detection.cell(s, true); got != want {
			t.Errorf("%+v: got %q, want %q", s, got, want)
		}
	}
}

func TestPlotPlacesMediansAndMarksTimeouts(t *testing.T) {
	var d data
	for i, s := range []sample{{Values: []float64{0, 2, 4}}, {Values: []float64{1, 1}, Late: 1}, {Late: 1}, {Late: 1}} {
		d.Results = append(d.Results, result{allSeries[i].variant, 16, map[string]sample{detection.key: s}})
	}
	svg := plot(d, detection, "Title")
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || strings.Contains(svg, "Inf") {
		t.Errorf("invalid SVG (%v):\n%s", err, svg)
	}
	for _, want := range []string{"242.0h6m-3 0V72.0m-3", "157.0" + allSeries[0].marker, "199.5h6m-3 0V72.0m-4", "timeouts"} {
		if !strings.Contains(svg, want) {
			t.Errorf("no %q in\n%s", want, svg)
		}
	}
}

func TestIncompleteDataIsRejected(t *testing.T) {
	for _, text := range []string{``, `{}`, `{"Results": [{"Variant": "hearsay", "Nodes": 128}]}`} {
		if _, err := readData(fstest.MapFS{dataPath: {Data: []byte(text)}}); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}
