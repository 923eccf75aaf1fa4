package otel_test

import (
	"maps"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	hearsayotel "github.com/hearsay-gossip/hearsay/otel"
	"github.com/hearsay-gossip/hearsay/status"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// start starts a node that is alone in its cluster.
func start(t *testing.T, id string) *hearsay.Node {
	t.Helper()
	network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Transport: memory.Config{Network: network}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	if err := node.WaitJoined(t.Context()); err != nil {
		t.Fatal(err)
	}
	return node
}

// collect returns the metrics by scope, one for each node.
func collect(t *testing.T, reader metric.Reader) []metricdata.ScopeMetrics {
	t.Helper()
	var collected metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &collected); err != nil {
		t.Fatal(err)
	}
	return collected.ScopeMetrics
}

// samples returns the series of a scope in the notation of Prometheus, with their values.
func samples(t *testing.T, scope metricdata.ScopeMetrics) map[string]float64 {
	t.Helper()
	values := make(map[string]float64)
	for _, m := range scope.Metrics {
		name, points := strings.Replace(m.Name, "hearsay.", "hearsay_", 1), []metricdata.DataPoint[float64](nil)
		switch data := m.Data.(type) {
		case metricdata.Gauge[float64]:
			points = data.DataPoints
		case metricdata.Sum[float64]:
			if points = data.DataPoints; !data.IsMonotonic || data.Temporality != metricdata.CumulativeTemporality {
				t.Errorf("%s is no counter", m.Name)
			}
			if !regexp.MustCompile(`_(bucket|sum|count)$`).MatchString(name) {
				name += "_total"
			}
		default:
			t.Errorf("%s has data of type %T", m.Name, data)
		}
		if m.Description == "" {
			t.Errorf("%s has no description", m.Name)
		}
		for _, point := range points {
			labels, node := point.Attributes.Filter(attribute.NewDenyKeysFilter("hearsay.node"))
			if !slices.Equal(node, scope.Scope.Attributes.ToSlice()) {
				t.Errorf("%s names the node by %v", m.Name, node)
			}
			values[name+"{"+labels.Encoded(attribute.DefaultEncoder())+"}"] = point.Value
		}
	}
	return values
}

func TestMetricsEqualThoseOfStatus(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node, reader := start(t, "a"), metric.NewManualReader()
		if _, err := hearsayotel.Register(metric.NewMeterProvider(metric.WithReader(reader)), node); err != nil {
			t.Fatal(err)
		}
		if _, err := node.WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = node.Close() // the values remain the same
		got := samples(t, collect(t, reader)[0])

		page := httptest.NewRecorder()
		status.Metrics(node).ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
		want := make(map[string]float64)
		for _, line := range regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (\S+)$`).FindAllStringSubmatch(page.Body.String(), -1) {
			labels := strings.Split(strings.ReplaceAll(line[2], `"`, ""), ",")
			slices.Sort(labels)
			value, err := strconv.ParseFloat(line[3], 64)
			if err != nil {
				t.Fatal(err)
			}
			want[line[1]+"{"+strings.Join(labels, ",")+"}"] = value
		}
		if !maps.Equal(got, want) || want["hearsay_convergence_wait_seconds_count{}"] != 1 {
			t.Errorf("OpenTelemetry has\n%v\nand package status has\n%v", got, want)
		}
	})
}

func TestNodesOfOneProcessHaveSeparateMetrics(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		reader := metric.NewManualReader()
		provider := metric.NewMeterProvider(metric.WithReader(reader))
		for _, id := range []string{"a", "b"} {
			if _, err := hearsayotel.Register(provider, start(t, id)); err != nil {
				t.Fatal(err)
			}
		}
		var ids []string
		for _, scope := range collect(t, reader) {
			id, _ := scope.Scope.Attributes.Value("hearsay.node")
			ids = append(ids, id.AsString())
			if series := "hearsay_node_info{cluster=test,node=" + id.AsString() + "}"; samples(t, scope)[series] != 1 {
				t.Errorf("the scope of %s has no %s", id.AsString(), series)
			}
		}
		if slices.Sort(ids); !slices.Equal(ids, []string{"a", "b"}) {
			t.Errorf("there are scopes for %q", ids)
		}
	})
}

func TestUnregisterEndsExport(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		reader := metric.NewManualReader()
		registration, err := hearsayotel.Register(metric.NewMeterProvider(metric.WithReader(reader)), start(t, "a"))
		if err != nil {
			t.Fatal(err)
		}
		if err := registration.Unregister(); err != nil {
			t.Fatal(err)
		}
		for _, scope := range collect(t, reader) {
			if values := samples(t, scope); len(values) > 0 {
				t.Errorf("after Unregister: %v", values)
			}
		}
	})
}
