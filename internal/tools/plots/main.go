// Command plots draws the benchmark plots, and fills in the generated tables of README.md and
// docs/benchmarks. Run it from the repository root with "make plots". "make figures" runs it too.
//
// It measures nothing. Its inputs are membership.json and detector.json in docs/benchmarks, which the commands
// cluster and faults in internal/tools/compare write.
package main

import (
	"fmt"
	"io/fs"
	"os"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

const (
	dataPath   = "docs/benchmarks/membership.json"
	pagePath   = "docs/benchmarks/membership.md"
	readmePath = "README.md"

	detectorDataPath = "docs/benchmarks/detector.json"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "plots:", err)
		os.Exit(1)
	}
}

func run() error {
	files, err := generate(os.DirFS("."))
	if err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// generate returns the content of every file that depends on the data, by path.
func generate(repository fs.FS) (map[string]string, error) {
	d, err := readData(repository)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dataPath, err)
	}
	detector, err := readDetectorData(repository)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", detectorDataPath, err)
	}
	files := map[string]string{
		"docs/images/false-deaths-pauses.svg":  curvePlot(detector, pauseDeaths, "False deaths in 20 pauses"),
		"docs/images/false-deaths-outages.svg": curvePlot(detector, outageDeaths, "False deaths in 20 outages"),
		"docs/images/detection-time.svg":       plot(d, detection, "Time to declare a killed node dead"),
		"docs/images/update-latency.svg":       plot(d, update, "Time for an update to reach all nodes"),
	}
	for _, path := range []string{readmePath, pagePath} {
		text, err := fs.ReadFile(repository, path)
		if err != nil {
			return nil, err
		}
		files[path] = string(text)
	}
	for _, region := range []struct{ path, name, text string }{
		{readmePath, "headline", metricTable(d, headlineNodes, headline, metric.median)},
		{pagePath, "details", detailTables(d)},
		{pagePath, "run", provenance(d)},
		{pagePath, "faults", experimentTable(detector.publishedRows())},
		{pagePath, "faults-run", detector.provenance()},
	} {
		if files[region.path], err = benchreport.Fill(files[region.path], region.name, region.text); err != nil {
			return nil, fmt.Errorf("%s: %w", region.path, err)
		}
	}
	return files, nil
}
