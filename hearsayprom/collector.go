// Package hearsayprom adds the metrics of a node to a registry of prometheus/client_golang, so that a service
// serves them together with its own. It is a module of its own:
//
//	go get github.com/hearsay-gossip/hearsay/hearsayprom
//
//	prometheus.MustRegister(hearsayprom.NewCollector(node))
//
// The series are those of package status, so its alerts and dashboard apply. Several nodes of a process need
// a label that tells them apart:
//
//	prometheus.WrapRegistererWith(prometheus.Labels{"hearsay_node": node.ID()}, registry)
package hearsayprom

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/status"
)

// NewCollector returns a collector that reads the node once per scrape. After the node stops, it reports the last
// values. A program that restarts its node must unregister the old collector before registering the new one.
func NewCollector(node *hearsay.Node) prometheus.Collector { return &collector{status.Collector(node)} }

type collector struct {
	read func(context.Context) []status.Metric
}

// Describe implements prometheus.Collector. A registry can unregister only a collector that describes its metrics. It
// recognizes them by their names, so it does not matter that the labels are known only with the first sample.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	ended, cancel := context.WithCancel(context.Background())
	cancel() // names need no answer of the node
	for _, m := range c.read(ended) {
		family, isCount := strings.CutSuffix(m.Name, "_count")
		switch isHistogram := m.HistogramHelp != ""; {
		case isHistogram && isCount:
			out <- prometheus.NewDesc(family, m.HistogramHelp, nil, nil)
		case isHistogram:
		case m.IsCounter:
			out <- prometheus.NewDesc(m.Name+"_total", m.Help, nil, nil)
		default:
			out <- prometheus.NewDesc(m.Name, m.Help, nil, nil)
		}
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	metrics := c.read(context.Background())
	byName := make(map[string]status.Metric, len(metrics))
	for _, m := range metrics {
		byName[m.Name] = m
	}
	for _, m := range metrics {
		family, isCount := strings.CutSuffix(m.Name, "_count")
		isHistogram := m.HistogramHelp != ""
		for i, sample := range m.Samples {
			switch {
			case isHistogram && isCount:
				desc, buckets := describe(family, m.HistogramHelp, sample), byName[family+"_bucket"]
				metric, err := prometheus.NewConstHistogram(desc, uint64(sample.Value), byName[family+"_sum"].Samples[i].Value, counts(buckets, sample),
					values(sample)...)
				out <- checked(desc, metric, err)
			case isHistogram:
			case m.IsCounter:
				out <- single(describe(m.Name+"_total", m.Help, sample), prometheus.CounterValue, sample)
			default:
				out <- single(describe(m.Name, m.Help, sample), prometheus.GaugeValue, sample)
			}
		}
	}
}

func describe(name, help string, sample status.Sample) *prometheus.Desc {
	var names []string
	for _, label := range sample.Labels {
		names = append(names, label.Name)
	}
	return prometheus.NewDesc(name, help, names, nil)
}

func values(sample status.Sample) (all []string) {
	for _, label := range sample.Labels {
		all = append(all, label.Value)
	}
	return all
}

func single(desc *prometheus.Desc, kind prometheus.ValueType, sample status.Sample) prometheus.Metric {
	metric, err := prometheus.NewConstMetric(desc, kind, sample.Value, values(sample)...)
	return checked(desc, metric, err)
}

// checked passes an error on to the registry.
func checked(desc *prometheus.Desc, metric prometheus.Metric, err error) prometheus.Metric {
	if err != nil {
		return prometheus.NewInvalidMetric(desc, err)
	}
	return metric
}

// counts returns the buckets with the labels of a sample, by their finite bounds.
func counts(buckets status.Metric, of status.Sample) map[float64]uint64 {
	byBound := make(map[float64]uint64)
	for _, bucket := range buckets.Samples {
		i := slices.IndexFunc(bucket.Labels, func(l status.Label) bool { return l.Name == "le" })
		bound, err := strconv.ParseFloat(bucket.Labels[i].Value, 64)
		if err == nil && !math.IsInf(bound, 1) && slices.Equal(slices.Concat(bucket.Labels[:i], bucket.Labels[i+1:]), of.Labels) {
			byBound[bound] = uint64(bucket.Value)
		}
	}
	return byBound
}
