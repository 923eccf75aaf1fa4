//go:build linux

package main

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// bar is the greatest ratio of hearsay's median to etcd's that passes.
const bar = 1.2

var takeoverHeading = benchreport.Header("Takeover: median (range), ms", "hearsay", "etcd", "Ratio", "Samples")

// takeovers has the samples of a scenario, at least one of each system.
type takeovers map[system][]time.Duration

func (t takeovers) ratio() float64 {
	return float64(benchreport.Median(t[systemHearsay])) / float64(benchreport.Median(t[systemEtcd]))
}

func (t takeovers) checkBar(name string) error {
	if *hasBars && t.ratio() > bar {
		return fmt.Errorf("%s: hearsay takes %.2f times as long as etcd, and may take %v", name, t.ratio(), bar)
	}
	return nil
}

func (t takeovers) row(name string) string {
	cells := []string{name}
	for _, s := range systems {
		cells = append(cells, benchreport.SpreadOf(t[s], func(d time.Duration) float64 { return d.Seconds() * 1000 }))
	}
	cells = append(cells, benchreport.Fixed(t.ratio(), 2), fmt.Sprintf("%d, %d", len(t[systemHearsay]), len(t[systemEtcd])))
	return benchreport.Row(cells...)
}
