package benchreport

import (
	"fmt"
	"math"
	"os"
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

// Number formats a value with two significant digits, or as an integer from 100.
func Number(value float64) string {
	places := 0
	for limit := 9.95; value > 0 && value < limit; limit /= 10 {
		places++
	}
	return Fixed(value, places)
}

// Spread formats the median and the range of some values, as in "4.2 (3.5–5.8)". It needs at least one value.
func Spread(values []float64) string { return SpreadWith(Number, values) }

// SpreadOf is like Spread, for one figure of each round.
func SpreadOf[Round any](rounds []Round, figure func(Round) float64) string {
	values := make([]float64, len(rounds))
	for i, r := range rounds {
		values[i] = figure(r)
	}
	return Spread(values)
}

// SpreadWith is like Spread, with another format of numbers. It leaves out a range whose ends look the same.
func SpreadWith(format func(float64) string, values []float64) string {
	median, low, high := format(Median(values)), format(slices.Min(values)), format(slices.Max(values))
	if low == high {
		return median
	}
	return fmt.Sprintf("%s (%s–%s)", median, low, high)
}

// MeasuredWith begins the line in which a comparison prints its Environment. Command figures copies that line to the manual.
const MeasuredWith = "Measured with "

// Processor returns the CPU model, where Linux reports one.
func Processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	if match := regexp.MustCompile(`model name\s*: (.+)`).FindSubmatch(info); match != nil {
		return string(match[1])
	}
	return "unknown processor"
}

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
	cores := fmt.Sprint(runtime.NumCPU(), " CPUs")
	if runtime.NumCPU() == 1 {
		cores = "1 CPU"
	}
	return fmt.Sprintf("%s%s, %s/%s, %s", versions, runtime.Version(), runtime.GOOS, runtime.GOARCH, cores)
}

// VersionIn returns the version that a server has printed about itself, or the whole text if it has none in the usual form.
func VersionIn(printed []byte) string {
	if version := regexp.MustCompile(`[0-9]+\.[0-9]+\.[0-9]+`).Find(printed); version != nil {
		return "v" + string(version)
	}
	return strings.Join(strings.Fields(string(printed)), " ")
}

var majorVersion = regexp.MustCompile(`/v[0-9]+$`)

func libraryName(module string) string { return path.Base(majorVersion.ReplaceAllString(module, "")) }
