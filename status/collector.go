package status

import (
	"context"

	"github.com/hearsay-gossip/hearsay"
)

// Metric is one metric of a node, without the syntax of a format.
type Metric struct {
	// Name is the name in the text format of Prometheus, but without the suffix _total.
	Name string
	// Help is one English sentence.
	Help string
	// IsCounter is true if the values only rise while the node is running. Otherwise the
	// metric is a gauge.
	IsCounter bool
	// Samples can be empty. Each has different labels.
	Samples []Sample
	// HistogramHelp is the help of the histogram that the metric is a part of, or empty.
	HistogramHelp string
}

// Sample is a value of a Metric.
type Sample struct {
	Value  float64
	Labels []Label
}

// Label is a name with a value.
type Label struct{ Name, Value string }

// Collector returns a function that reads the metrics of a node, for programs with another
// metrics library. Each call returns the same metrics in the same order, with new samples.
// A histogram consists of three counters: _bucket, _sum and _count.
//
// The function can be called concurrently, even after the node has stopped. If the node's
// loop hangs, it returns after a second, or when ctx is done.
func Collector(node *hearsay.Node) func(ctx context.Context) []Metric {
	s := newSource(node)
	return func(ctx context.Context) []Metric { return metricsOf(s.snapshot(ctx)) }
}

func metricsOf(s *snapshot) []Metric {
	metrics := make([]Metric, 0, len(families))
	var histogramHelp string
	for _, f := range families {
		if f.kind == histogram {
			histogramHelp = f.help
			continue // its parts follow
		}
		m := Metric{Name: prefix + f.name, Help: f.help, IsCounter: f.kind == counter || f.kind == part}
		if f.kind == part {
			m.HistogramHelp = histogramHelp
		}
		if f.kind == info {
			m.Name += suffixes[info]
		}
		f.collect(s, func(value float64, labels ...Label) { m.Samples = append(m.Samples, Sample{value, labels}) })
		metrics = append(metrics, m)
	}
	return metrics
}
