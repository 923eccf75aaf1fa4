package main

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"
)

type column struct {
	variant
	*result
}

func printTable(w io.Writer, columns []column) {
	row := func(title string, cell func(column) string) {
		cells := []string{title}
		for _, c := range columns {
			cells = append(cells, cell(c))
		}
		fmt.Fprintf(w, "| %s |\n", strings.Join(cells, " | "))
	}
	row("", func(c column) string { return c.name })
	fmt.Fprintf(w, "|%s\n", strings.Repeat("---|", len(columns)+1))
	row("`kill -9` → all see it", func(c column) string { return spread(c.kills) })
	row("leave → all see it", func(c column) string { return spread(c.leaves) })
	row("pause → all see it", func(c column) string { return within(c.pauseSeen, pause) })
	row("return after a pause of "+whole(pause), func(c column) string { return within(c.returned, late) })
	row("actors on the paused member", func(c column) string { return strconv.Itoa(c.paused) })
	row("actors active twice, "+whole(soon)+" after the pause", func(c column) string { return strconv.Itoa(c.twiceSoon) })
	row("actors active twice, "+whole(late)+" after it", func(c column) string { return strconv.Itoa(c.twiceLate) })
	row("actors that answer all members then", func(c column) string { return strconv.Itoa(c.answering) })
	row("servers", func(c column) string { return c.servers })
}

// printConditions prints what a reader needs to repeat the measurement. etcdVersion is empty without a server.
func printConditions(w io.Writer, columns []column, etcdVersion string) {
	fmt.Fprintf(w, "\n%d processes on loopback with %d virtual actors. Each process asks each actor again %s after an answer or a failure.\n",
		members, actors, whole(requestInterval))
	fmt.Fprintf(w, "Kills and leaves: median and range of %d. The pause: one, the first of its member.\n\n", rounds)
	for _, c := range columns {
		fmt.Fprintf(w, "- %s: %s.\n", c.name, c.settings)
	}
	fmt.Fprintf(w, "\nprotoactor-go %s with its defaults and disthash", moduleVersion("github.com/asynkron/protoactor-go"))
	if etcdVersion != "" {
		fmt.Fprintf(w, ", etcd %s with client %s", etcdVersion, moduleVersion("go.etcd.io/etcd/client/v3"))
	}
	fmt.Fprintf(w, ", %s, %s/%s, %d cores.\n", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
}

func moduleVersion(path string) string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == path {
				return module.Version
			}
		}
	}
	return "(unknown version)"
}

// spread returns the median and the range of an odd number of times.
func spread(times []time.Duration) string {
	sorted := slices.Sorted(slices.Values(times))
	return fmt.Sprintf("%s s (%s–%s)", seconds(sorted[len(sorted)/2]), seconds(sorted[0]), seconds(sorted[len(sorted)-1]))
}

// within returns a time for which the experiment has waited up to a limit.
func within(d, limit time.Duration) string {
	if d == never {
		return "not within " + whole(limit)
	}
	return seconds(d) + " s"
}

func seconds(d time.Duration) string {
	if d < 100*time.Millisecond {
		return fmt.Sprintf("%.3f", d.Seconds())
	}
	return fmt.Sprintf("%.1f", d.Seconds())
}

func whole(d time.Duration) string { return fmt.Sprintf("%.0f s", d.Seconds()) }
