package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

// values returns the values that a run has of a measurement: none, one or many.
type values func(r scenario.Result) []float64

// value makes values of a measurement that every run has once.
func value(of func(r scenario.Result) float64) values {
	return func(r scenario.Result) []float64 { return []float64{of(r)} }
}

func (v values) all(rows []Row) []float64 {
	var all []float64
	for _, r := range rows {
		all = append(all, v(r.Result)...)
	}
	return all
}

// measurement combines several runs. It returns NaN if there are no values.
type measurement func(rows []Row) float64

// quantile returns the smallest value that is not exceeded by a share of the values.
func (v values) quantile(share float64) measurement {
	return func(rows []Row) float64 { return quantile(v.all(rows), share) }
}

func quantile(values []float64, share float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	return scenario.Quantile(values, share)
}

func (v values) median(rows []Row) float64 { return v.quantile(0.5)(rows) }

func (v values) max(rows []Row) float64 { return v.quantile(1)(rows) }

func (v values) sum(rows []Row) float64 {
	all := v.all(rows)
	if len(all) == 0 {
		return math.NaN()
	}
	sum := 0.0
	for _, x := range all {
		sum += x
	}
	return sum
}

func (v values) mean(rows []Row) float64 { return v.sum(rows) / float64(len(v.all(rows))) }

// format formats a value with about three digits.
func format(x float64) string {
	switch {
	case math.IsNaN(x):
		return "–"
	case math.IsInf(x, 1):
		return "never"
	case x == math.Trunc(x) && math.Abs(x) < 1e6, math.Abs(x) >= 100:
		return strconv.FormatFloat(x, 'f', 0, 64)
	case x >= 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	case x >= 0.01:
		return strconv.FormatFloat(x, 'f', 2, 64)
	}
	return strconv.FormatFloat(x, 'g', 2, 64)
}

// column shows one value.
func column(name string, m measurement) Metric {
	return Metric{name, func(rows []Row) string { return format(m(rows)) }}
}

// distribution shows the median, the 99th percentile and the maximum.
func (v values) distribution(name string) Metric {
	return Metric{name + ": p50 / p99 / max", func(rows []Row) string {
		all := v.all(rows)
		if len(all) == 0 {
			return format(math.NaN())
		}
		return strings.Join([]string{format(quantile(all, 0.5)), format(quantile(all, 0.99)), format(quantile(all, 1))}, " / ")
	}}
}

// falseDeathsColumn shows the false deaths of healthy members, and in brackets those
// that healthy nodes reported.
func falseDeathsColumn(name string) Metric {
	return Metric{name, func(rows []Row) string {
		all := falseDeaths.sum(rows)
		if !(all > 0) {
			return format(all)
		}
		return fmt.Sprintf("%s (%s)", format(all), format(falseDeathsByHealthy.sum(rows)))
	}}
}

// Measurements of the runs.
var (
	detection            values = func(r scenario.Result) []float64 { return r.Detection }
	dissemination        values = func(r scenario.Result) []float64 { return r.Dissemination }
	crashCount                  = value(func(r scenario.Result) float64 { return float64(r.Crashes + r.Missed) })
	undetected                  = value(func(r scenario.Result) float64 { return float64(r.Undetected + r.Missed) })
	deathUpdates                = value(func(r scenario.Result) float64 { return float64(r.DeathUpdates) })
	falseDeaths                 = value(func(r scenario.Result) float64 { return float64(r.FalseDeaths.Healthy) })
	falseDeathsByHealthy        = value(func(r scenario.Result) float64 { return float64(r.FalseDeaths.ByHealthy) })
	impairedDeaths              = value(func(r scenario.Result) float64 { return float64(r.FalseDeaths.Impaired) })
	lateUpdates                 = value(func(r scenario.Result) float64 { return float64(r.LateUpdates) })
	updateCount                 = value(func(r scenario.Result) float64 { return float64(len(r.Updates)) })
	tableGrowth                 = value(func(r scenario.Result) float64 { return r.TableGrowth })
	replaced                    = value(func(r scenario.Result) float64 { return float64(r.Superseded + r.Evicted) })
	kilobytesPerNode            = value(func(r scenario.Result) float64 { return float64(r.Traffic.TotalBytes) / float64(r.Nodes) / 1000 })

	// lastDetection is the detection time of the last crash.
	lastDetection values = func(r scenario.Result) []float64 {
		if len(r.Detection) == 0 {
			return nil
		}
		return []float64{slices.Max(r.Detection)}
	}
	failures = value(func(r scenario.Result) float64 {
		if r.OK {
			return 0
		}
		return 1
	})
)

// updateDelays returns one of the delays of each update.
func updateDelays(of func(u scenario.UpdateResult) float64) values {
	return func(r scenario.Result) []float64 {
		all := make([]float64, len(r.Updates))
		for i, u := range r.Updates {
			all[i] = of(u)
		}
		return all
	}
}

// sinceMark returns a time of a mark. Never is infinite.
func sinceMark(mark string, of func(m scenario.MarkResult) float64) values {
	return func(r scenario.Result) []float64 {
		m, ok := r.Marks[mark]
		switch {
		case !ok:
			return nil
		case of(m) < 0:
			return []float64{math.Inf(1)}
		}
		return []float64{of(m)}
	}
}

func tablesAgree(mark string) values {
	return sinceMark(mark, func(m scenario.MarkResult) float64 { return m.Tables })
}

func viewsAgree(mark string) values {
	return sinceMark(mark, func(m scenario.MarkResult) float64 { return m.Views })
}

// statusChanges returns the status changes of one member until a mark.
func statusChanges(mark string) values {
	return sinceMark(mark, func(m scenario.MarkResult) float64 { return float64(m.StatusChanges) })
}

func windowBytes(window string) values {
	return value(func(r scenario.Result) float64 { return r.Windows[window].Bytes })
}

func windowPackets(window string) values {
	return value(func(r scenario.Result) float64 { return r.Windows[window].Packets })
}

// antiEntropyPackets returns the packets of anti-entropy that all nodes sent in a
// window.
func antiEntropyPackets(window string) values {
	return value(func(r scenario.Result) float64 { return float64(r.Windows[window].PartPackets["anti-entropy"]) })
}
