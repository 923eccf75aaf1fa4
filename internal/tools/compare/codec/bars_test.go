package codec

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

var (
	bars   = flag.Bool("bars", false, "measure all codecs, print a table and fail if hearsay is slower than the bars")
	rounds = flag.Int("rounds", 150, "number of measurements of each codec with -bars, of which the median counts")
)

// bar is the minimum speed of hearsay's codec relative to another one.
type bar struct {
	contenders  []contender
	ours, other string
	factor      float64
}

// The fastest mode of vtprotobuf does less work: its decoded strings refer to the input and may
// not be UTF-8. On our machine, hearsay is 1.4 times as fast. The bar of 1.3 allows for other
// machines.
var allBars = []bar{
	{encoders, "hearsay", "protobuf-go", 6},
	{encoders, "hearsay", "vtprotobuf, reused buffer", 1.3},
	{encoders, "hearsay", "msgpack as memberlist calls it", 20},
	{decoders, "hearsay, same nodes", "protobuf-go", 6},
	{decoders, "hearsay, same nodes", "vtprotobuf, unsafe and pool", 1.3},
	{decoders, "hearsay, same nodes", "msgpack as memberlist calls it", 20},
	{decoders, "hearsay, new message", "vtprotobuf", 1},
}

// result has the short measurements of one codec.
type result struct {
	nanoseconds   []float64 // for each round
	bytes, allocs int64
}

// speedup compares the codecs round by round. A virtual machine has rare moments of double speed, so
// their best times would only tell which one has met such a moment.
func (r result) speedup(other result) float64 {
	ratios := make([]float64, len(r.nanoseconds))
	for round, took := range r.nanoseconds {
		ratios[round] = other.nanoseconds[round] / took
	}
	return benchreport.Median(ratios)
}

// TestHearsayReachesMinimumSpeeds measures the codecs alternately, so that other load on the
// machine affects all of them.
func TestHearsayReachesMinimumSpeeds(t *testing.T) {
	if !*bars {
		t.Skip("takes 15 seconds: run it with -bars")
	}
	measured := map[string]result{}
	for _, group := range [][]contender{encoders, decoders} {
		for name, r := range measure(t, group) {
			measured[key(group, name)] = r
		}
	}
	var table strings.Builder
	for _, group := range [][]contender{encoders, decoders} {
		ours := measured[key(group, group[0].name)]
		table.WriteString("\n" + benchreport.Header(direction(group), "ns", "×", "bytes", "allocations"))
		for _, c := range group {
			r := measured[key(group, c.name)]
			took := benchreport.Fixed(benchreport.Median(r.nanoseconds), 0)
			table.WriteString(benchreport.Row[any](c.name, took, benchreport.Fixed(ours.speedup(r), 1), r.bytes, r.allocs))
		}
		if ours.allocs > 0 {
			t.Errorf("%s, %s: %d allocations, want none", group[0].name, direction(group), ours.allocs)
		}
	}
	t.Log(table.String())
	for _, b := range allBars {
		ours, theirs := measured[key(b.contenders, b.ours)], measured[key(b.contenders, b.other)]
		if got := ours.speedup(theirs); got < b.factor {
			t.Errorf("%s: %q is %.2f times as fast as %q, want at least %.1f", direction(b.contenders), b.ours, got, b.other, b.factor)
		}
	}
}

func direction(group []contender) string {
	if group[0].name == encoders[0].name {
		return "encode"
	}
	return "decode"
}

func key(group []contender, name string) string { return direction(group) + " " + name }

func measure(t *testing.T, group []contender) map[string]result {
	if err := flag.Set("test.benchtime", "2ms"); err != nil {
		t.Fatal(err)
	}
	results := map[string]result{}
	order := slices.Clone(group)
	for range max(*rounds, 1) {
		// While a codec allocates nothing, the runtime returns memory to the system. In a fixed order, the next codec
		// would pay for the page faults in every round.
		slices.Reverse(order)
		for _, c := range order {
			r := testing.Benchmark(c.run)
			took := float64(r.T.Nanoseconds()) / float64(r.N)
			results[c.name] = result{append(results[c.name].nanoseconds, took), r.AllocedBytesPerOp(), r.AllocsPerOp()}
		}
	}
	return results
}
