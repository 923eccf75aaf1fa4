package benchreport

import (
	"math"
	"testing"
)

func TestSpreadShowsMedianAndRange(t *testing.T) {
	for want, values := range map[string][]float64{
		"3.0 (0.52–1234)": {1234.4, 0.52, 3},
		"10":              {9.99, 10.2},
		"0":               {0},
	} {
		if got := Spread(values); got != want {
			t.Errorf("%v: got %q, want %q", values, got, want)
		}
	}
}

func TestVersionInFindsTheVersionOfAServer(t *testing.T) {
	for printed, want := range map[string]string{
		"etcd Version: 3.7.5\nGo Version: go1.26.8\n": "v3.7.5",
		"Redis server v=8.8.0 malloc=jemalloc-5.3.0":  "v8.8.0",
		"a development\nbuild\n":                      "a development build",
	} {
		if got := VersionIn([]byte(printed)); got != want {
			t.Errorf("%q: got %q, want %q", printed, got, want)
		}
	}
}

func TestFillNeedsBothMarkers(t *testing.T) {
	const begin = "<!-- begin generated: a -->\n"
	for _, page := range []string{"", begin, begin + "prose\n<!-- begin generated: b -->\n<!-- end generated -->"} {
		if _, err := Fill(page, "a", "table"); err == nil {
			t.Errorf("accepted %q", page)
		}
	}
}

func TestMedianCountsTimeoutsAsSlowest(t *testing.T) {
	for timeouts, want := range []float64{2, 5.5, 9, math.Inf(1)} {
		got := Median(WithTimeouts([]float64{9, 1, 2}, timeouts))
		if got != want {
			t.Errorf("with %d timeouts: got %v, want %v", timeouts, got, want)
		}
	}
}

func TestPercentileIsTheNearestRank(t *testing.T) {
	for percent, want := range map[int]int64{0: 1, 50: 2, 51: 3, 99: 4, 100: 4} {
		got := Percentile([]int64{4, 1, 3, 2}, percent)
		if got != want {
			t.Errorf("%d%%: got %d, want %d", percent, got, want)
		}
	}
}

func TestTableIsMarkdown(t *testing.T) {
	got := Header("", "n", "ms") + Row[any]("join", 16, Fixed(1.26, 1))
	if want := "| | n | ms |\n|---|---:|---:|\n| join | 16 | 1.3 |\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLibraryNameLeavesOutTheMajorVersion(t *testing.T) {
	for module, want := range map[string]string{"github.com/redis/go-redis/v9": "go-redis", "example.com/vtprotobuf": "vtprotobuf"} {
		if got := libraryName(module); got != want {
			t.Errorf("%s: got %s, want %s", module, got, want)
		}
	}
}
