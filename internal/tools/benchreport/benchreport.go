// Package benchreport summarises samples and formats Markdown tables, so that all comparisons report their results alike.
package benchreport

import (
	"fmt"
	"math"
	"path"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// Median returns the middle value, or the mean of the two middle values. It needs at least one value, and changes none.
func Median[T ~int64 | ~float64](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Percentile returns the smallest of the values that at least the given percentage of them do not exceed (the nearest rank).
// It returns zero if there are no values, and changes none.
func Percentile[T ~int64 | ~float64](values []T, percent int) T {
	if len(values) == 0 {
		return 0
	}
	rank := max(1, (len(values)*percent+99)/100)
	return slices.Sorted(slices.Values(values))[rank-1]
}

// WithTimeouts returns a copy of the values with +Inf for each measurement that timed out. Leaving timeouts out of a median
// would favour the system that has them.
func WithTimeouts(values []float64, timeouts int) []float64 {
	return slices.Concat(values, slices.Repeat([]float64{math.Inf(1)}, timeouts))
}

// Header returns the first two lines of a table whose first column has labels, and whose other columns have numbers.
func Header(titles ...string) string { return HeaderWithText([]int{0}, titles...) }

// HeaderWithText is like Header, but takes the indexes of the columns with text. These are aligned left, and the others right.
func HeaderWithText(textColumns []int, titles ...string) string {
	rules := slices.Repeat([]string{"---:"}, len(titles))
	for _, column := range textColumns {
		rules[column] = "---"
	}
	return Row(titles...) + "|" + strings.Join(rules, "|") + "|\n"
}

// Row returns a line of a table, with each cell formatted as by fmt.Sprint.
func Row[T any](cells ...T) string {
	line := "|"
	for _, cell := range cells {
		text := fmt.Sprint(cell)
		if text != "" {
			line += " " + text
		}
		line += " |"
	}
	return line + "\n"
}

// Fixed formats a number with the given number of decimal places.
func Fixed(value float64, places int) string { return strconv.FormatFloat(value, 'f', places, 64) }

// Environment returns the versions of some libraries, and the machine on which the numbers depend. The name of a library is
// the last element of its module's path, apart from a major version.
func Environment(libraries ...string) string {
	build, _ := debug.ReadBuildInfo()
	return EnvironmentOf(build, libraries...)
}

// EnvironmentOf is like Environment, but takes the versions from the build of another program. With nil, it gives none.
func EnvironmentOf(build *debug.BuildInfo, libraries ...string) string {
	var versions string
	if build != nil {
		for _, m := range build.Deps {
			if name := libraryName(m.Path); slices.Contains(libraries, name) {
				versions += name + " " + m.Version + ", "
			}
		}
	}
	return fmt.Sprintf("%s%s, %s/%s, %d CPUs", versions, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
}

var majorVersion = regexp.MustCompile(`/v[0-9]+$`)

func libraryName(module string) string { return path.Base(majorVersion.ReplaceAllString(module, "")) }
