package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"pgregory.net/rapid"
)

func TestExpositionEqualsGoldenFile(t *testing.T) {
	golden(t, "metrics.txt", exposition(families, sampleSnapshot(t), false))
	golden(t, "metrics.openmetrics", exposition(families, sampleSnapshot(t), true))
}

// TestEveryCounterIsMetric fails if a new counter has no family.
// Stats.Transport is the sum of Stats.Networks and has no metrics of its own.
func TestEveryCounterIsMetric(t *testing.T) {
	s := sampleSnapshot(t)
	end := number(&s.stats)
	for _, open := range []bool{false, true} {
		shown := make(map[float64]int)
		for _, sample := range parse(t, string(exposition(families, s, open)), open) {
			if sample.labels["le"] != "+Inf" { // repeats the count
				shown[sample.value]++
			}
		}
		for value := int64(1001); value < end; value++ {
			if shown[float64(value)] != 1 {
				t.Errorf("the field with the value %d has %d samples: find it in testdata/status.json and add a family",
					value, shown[float64(value)])
			}
		}
	}
}

// The exposition is valid for any node ID, cluster name and generation.
func TestExpositionIsValidForAnyText(t *testing.T) {
	base, tested := sampleSnapshot(t), slices.Concat(nodeFamilies, viewFamilies) // the other families contain only numbers
	property.Check(t, func(r *rapid.T) {
		s, view := *base, *base.view
		s.view = &view
		s.id, s.cluster = rapid.String().Draw(r, "id"), rapid.String().Draw(r, "cluster")
		s.generation, s.view.Hash = hearsay.Generation(rapid.Uint64().Draw(r, "generation")), rapid.Uint64().Draw(r, "hash")
		if rapid.Bool().Draw(r, "hangs") {
			s.agreement = nil
		}
		if rapid.Bool().Draw(r, "new") {
			s.view = &hearsay.View{}
		}
		open := rapid.Bool().Draw(r, "open")
		node := find(r, parse(r, string(exposition(tested, &s, open)), open), "hearsay_node_info")
		if node.labels["node"] != s.id || node.labels["cluster"] != s.cluster {
			r.Errorf("node %q of %q has the labels %q", s.id, s.cluster, node.labels)
		}
	})
}

func TestDifferentHashesHaveDifferentValues(t *testing.T) {
	s := sampleSnapshot(t)
	shown := func(hash uint64) float64 {
		s.view.Hash = hash
		return find(t, parse(t, string(exposition(families, s, true)), true), "hearsay_view_hash").value
	}
	last := ^uint64(0)
	if a, b := shown(last), shown(last-1<<12); a == b || a != float64(last>>12) || uint64(a) != last>>12 {
		t.Errorf("%f and %f", a, b)
	}
}

func TestOpenMetricsNeedsAcceptHeader(t *testing.T) {
	for _, test := range []struct {
		accept string
		want   bool
	}{
		{"", false},
		{"*/*", false},
		{"text/plain;version=0.0.4", false},
		{"application/openmetrics-text", true},
		{"application/openmetrics-text;version=1.0.0;q=0.6,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", true},
		{"application/openmetrics-text;version=1.0.0;q=0.4, text/plain;version=0.0.4;q=0.5", false},
		{"application/openmetrics-text;q=0", false},
		{"application/openmetrics-text;q=x", false},
		{"/,;;,\x00, application/openmetrics-text; version=1.0.0", true},
	} {
		if got := prefersOpenMetrics([]string{test.accept}); got != test.want {
			t.Errorf("%q: %v", test.accept, got)
		}
	}
	if !prefersOpenMetrics([]string{"text/html", "application/openmetrics-text"}) {
		t.Error("the second header is ignored")
	}
}

func TestDocumentedMetricsExist(t *testing.T) {
	samples := parse(t, string(exposition(families, sampleSnapshot(t), false)), false)
	for _, name := range []string{"hearsay_isolated", "hearsay_joined", "hearsay_view_hash", "hearsay_members", "hearsay_transport_dropped_total"} {
		find(t, samples, name)
	}
	causes := make(map[string]bool)
	for _, sample := range samples {
		causes[sample.labels["cause"]] = true
		if strings.Contains(sample.labels["cause"], " ") {
			t.Errorf("cause %q contains a space", sample.labels["cause"])
		}
	}
	for _, cause := range []string{"unauthenticated", "inbox_full", "kernel"} {
		if !causes[cause] {
			t.Errorf("no cause %q among %v", cause, causes)
		}
	}
}
