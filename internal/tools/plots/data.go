package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// data is one run of internal/tools/compare/cluster.
type data struct {
	Command, Date, Processor, Environment string
	Results                               []result
}

type result struct {
	Variant string
	Nodes   int
	Metrics map[string]sample
}

// sample holds the measurements of one metric, in seconds or bytes.
type sample struct {
	Values []float64
	Late   int // the number of measurements that timed out
}

// series is a column of the tables and a line of the plots.
type series struct {
	variant, label string
	colour, marker string // the marker is a relative SVG path
	// undercounts is set if traffic counts omit the transport's own packets or encryption, and so cannot be compared.
	undercounts bool
}

// allSeries has only encrypted variants, because QUIC and TCP always use TLS.
var allSeries = []series{
	{"memberlist, encrypted", "memberlist", "#bc4c00", "m-3.5 -3.5h7v7h-7z", false},
	{"hearsay, encrypted", "hearsay UDP", "#0969da", "m-4 0a4 4 0 1 0 8 0a4 4 0 1 0 -8 0", false},
	{"hearsay, QUIC", "hearsay QUIC", "#1a7f37", "m0 -5l4.5 8.5h-9z", true},
	{"hearsay, TCP", "hearsay TCP", "#8250df", "m0 -5l5 5l-5 5l-5 -5z", true},
}

func readData(repository fs.FS) (d data, err error) {
	text, err := fs.ReadFile(repository, dataPath)
	if err != nil {
		return d, err
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return d, err
	}
	for _, nodes := range d.sizes() {
		if err := d.require(nodes, detection, update, join); err != nil {
			return d, err
		}
	}
	return d, d.require(headlineNodes, headline...)
}

// require returns an error unless every series has samples of the metrics.
func (d data) require(nodes int, metrics ...metric) error {
	for _, m := range metrics {
		for _, s := range allSeries {
			if d.sample(s, nodes, m).count() == 0 {
				return fmt.Errorf("no samples of %q for %q with %d nodes", m.key, s.variant, nodes)
			}
		}
	}
	return nil
}

// sizes returns the cluster sizes in ascending order.
func (d data) sizes() (sizes []int) {
	for _, r := range d.Results {
		sizes = append(sizes, r.Nodes)
	}
	slices.Sort(sizes)
	return slices.Compact(sizes)
}

func (d data) sample(s series, nodes int, m metric) sample {
	for _, r := range d.Results {
		if r.Variant == s.variant && r.Nodes == nodes {
			return r.Metrics[m.key]
		}
	}
	return sample{}
}

func (s sample) count() int { return len(s.Values) + s.Late }

// spread returns the minimum, median and maximum of a non-empty sample. A timeout counts as infinitely slow.
func (s sample) spread() (low, median, high float64) {
	all := benchreport.WithTimeouts(s.Values, s.Late)
	return slices.Min(all), benchreport.Median(all), slices.Max(all)
}
