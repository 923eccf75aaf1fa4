package main

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestCurvePlacesDeathsAgainstDetectionTime(t *testing.T) {
	svg := curvePlot(detectorData{Curve: []curvePoint{
		{Library: "memberlist", Detection: summary{Mean: 4}},
		{Library: "hearsay", Detection: summary{Mean: 2}, PauseDeaths: summary{Mean: 3}},
	}}, pauseDeaths, "Title")
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"424.0 232.0" + curveSeries[0].marker, "245.0 72.0" + curveSeries[1].marker} {
		if !strings.Contains(svg, want) {
			t.Errorf("no %q in\n%s", want, svg)
		}
	}
}

func TestExperimentTableShowsTimeouts(t *testing.T) {
	got := experimentTable([]experimentRow{{Hearsay: summary{Mean: 60, Min: 0.5, Max: 120, Late: 1}}})
	if want := "| 60 (0.50–120); 1 timed out | 0 |\n"; !strings.Contains(got, want) {
		t.Errorf("no %q in\n%s", want, got)
	}
}

func TestEveryLossIsPublished(t *testing.T) {
	won := experimentRow{Title: "won", Memberlist: summary{Mean: 1}}
	lost := experimentRow{Title: "lost", Hearsay: summary{Mean: 1}}
	typical := experimentRow{Title: "Silent crash", Members: 16, Memberlist: summary{Mean: 1}}
	got := detectorData{Detection: []experimentRow{won, lost}, Robustness: []experimentRow{typical}}.publishedRows()
	if want := []experimentRow{typical, lost}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestIncompleteDetectorDataIsRejected(t *testing.T) {
	for _, text := range []string{``, `{}`, `{"Detection": [{}], "Robustness": [{}], "Curve": [{"Library": "hearsay"}]}`} {
		if _, err := readDetectorData(fstest.MapFS{detectorDataPath: {Data: []byte(text)}}); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}
