//go:build linux

package main

import (
	"fmt"
	"slices"
	"time"
)

// bar is the greatest ratio of hearsay's median to etcd's that passes.
const bar = 1.2

const takeoverHeading = "| Takeover: median (range), ms | hearsay | etcd | Ratio | Samples |\n|---|---:|---:|---:|---:|\n"

// takeovers has the samples of a scenario, at least one of each system.
type takeovers map[system][]time.Duration

func (t takeovers) median(s system) time.Duration {
	sorted := slices.Sorted(slices.Values(t[s]))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func (t takeovers) ratio() float64 {
	return float64(t.median(systemHearsay)) / float64(t.median(systemEtcd))
}

func (t takeovers) checkBar(name string) error {
	if t.ratio() > bar {
		return fmt.Errorf("%s: hearsay takes %.2f times as long as etcd, and may take %v", name, t.ratio(), bar)
	}
	return nil
}

func (t takeovers) row(name string) string {
	row := "| " + name
	for _, s := range systems {
		row += fmt.Sprintf(" | %s (%s–%s)", milliseconds(t.median(s)), milliseconds(slices.Min(t[s])), milliseconds(slices.Max(t[s])))
	}
	return row + fmt.Sprintf(" | %.2f | %d, %d |\n", t.ratio(), len(t[systemHearsay]), len(t[systemEtcd]))
}

func milliseconds(d time.Duration) string {
	if d >= 100*time.Millisecond {
		return fmt.Sprint(d.Milliseconds())
	}
	return fmt.Sprintf("%.1f", d.Seconds()*1000)
}

func idleTable(costs map[system]usage) string {
	table := "| Idle, sum of three hosts | hearsay | etcd and its contenders |\n|---|---:|---:|\n"
	row := func(name string, value func(usage) float64) {
		table += fmt.Sprintf("| %s | %.1f | %.1f |\n", name, value(costs[systemHearsay]), value(costs[systemEtcd]))
	}
	row("CPU, ms/s", func(u usage) float64 { return u.cpuSeconds * 1000 })
	row("Resident memory, MiB", func(u usage) float64 { return u.residentKiB / 1024 })
	row("The same without mapped files, MiB", func(u usage) float64 { return u.anonymousKiB / 1024 })
	row("Traffic with headers, kB/s", func(u usage) float64 { return u.bytes / 1000 })
	row("Packets/s", func(u usage) float64 { return u.packets })
	row("Disk writes, kB/s", func(u usage) float64 { return u.diskBytes / 1000 })
	return table
}
