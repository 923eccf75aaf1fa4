package presence

import (
	"math"
	"testing"
	"time"

	"golden.test/presence/byflag"
	"golden.test/presence/byvalue"
)

type encoder interface {
	Size() int
	AppendTo(b []byte) []byte
	Unmarshal(b []byte) error
}

// BenchmarkEncoding compares Size and AppendTo with both meanings, for messages with the same bytes. It alternates between
// them and reports the fastest batch of each, so that other work on the machine affects neither.
//
//	.ci/generated go test ./presence -run='^$' -bench=Encoding
func BenchmarkEncoding(b *testing.B) {
	full := &byvalue.Scalars{
		ABool: true, AnInt32: 2, AnInt64: 300, AUint32: 4, AUint64: 1 << 40, ASint32: -6, ASint64: -700, AFixed32: 8, AFixed64: 9,
		ASfixed32: 10, ASfixed64: 11, AFloat: 12, ADouble: 13, AString: "https://example.com", SomeBytes: []byte("bytes"), AColour: 1,
	}
	offer := &byvalue.Offer{Seller: "https://example.com", Price: 700, Turns: 3}
	job := &byvalue.Job{Name: "resize", Text: "done", One: full}
	for _, test := range []struct {
		name            string
		flagged, valued encoder
	}{
		{"16 of 16 fields", new(byflag.Scalars), full},
		{"1 of 16 fields", new(byflag.Scalars), &byvalue.Scalars{AString: "https://example.com"}},
		{"small oneof", new(byflag.Offer), offer},
		{"large oneofs", new(byflag.Job), job},
	} {
		if err := test.flagged.Unmarshal(test.valued.AppendTo(nil)); err != nil {
			b.Fatal(err)
		}
		b.Run(test.name, func(b *testing.B) {
			flagged, valued := math.Inf(1), math.Inf(1)
			for b.Loop() {
				flagged = min(flagged, nanosToEncode(test.flagged))
				valued = min(valued, nanosToEncode(test.valued))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(flagged, "ns/flag")
			b.ReportMetric(valued, "ns/value")
		})
	}
}

// nanosToEncode returns the mean time of a batch.
func nanosToEncode(m encoder) float64 {
	const batch = 2000
	buffer := make([]byte, 0, 1024)
	start := time.Now()
	for range batch {
		buffer = m.AppendTo(buffer[:0:m.Size()])
	}
	return float64(time.Since(start)) / batch
}
