// Package otel exports the metrics of a node to OpenTelemetry, and traces its calls. It is a module of its own, so
// that programs without OpenTelemetry do not depend on it.
//
//	go get github.com/hearsay-gossip/hearsay/otel
//
//	import hearsayotel "github.com/hearsay-gossip/hearsay/otel"
//
//	registration, err := hearsayotel.Register(provider, node)
//	err = hearsay.Intercept(node, hearsayotel.Trace(tracerProvider, nil))
//
// The metrics are those of package status. Their names begin with "hearsay." instead of
// "hearsay_", and counters have no suffix _total: hearsay_probes_sent_total is
// hearsay.probes_sent. Labels are attributes.
//
// OpenTelemetry has no asynchronous histogram. Each histogram is therefore exported as three
// counters, which end in _bucket, _sum and _count.
//
// OpenTelemetry's exporter for Prometheus restores the names of package status, and adds _total
// to the three counters of a histogram.
package otel

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/status"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// scope is the name of the meter and the tracer.
const scope = "github.com/hearsay-gossip/hearsay/otel"

// Register creates an instrument for each of a node's metrics. Each collection reads the node once, and nothing runs
// between collections. After the node stops, collections return its last values. To stop exporting, call Unregister on
// the result.
//
// Every sample and the scope carry the node ID in the attribute hearsay.node. This keeps the series of two nodes apart,
// even within one process or behind an OTLP receiver that drops the scope.
func Register(provider metric.MeterProvider, node *hearsay.Node) (metric.Registration, error) {
	id := attribute.String("hearsay.node", node.ID())
	meter := provider.Meter(scope, metric.WithInstrumentationAttributes(id))
	collect := status.Collector(node)
	var instruments []metric.Float64Observable
	var observables []metric.Observable
	var failed error
	for _, m := range collect(context.Background()) {
		instrument, err := newInstrument(meter, &m)
		failed = errors.Join(failed, err)
		instruments, observables = append(instruments, instrument), append(observables, instrument)
	}
	if failed != nil {
		return nil, fmt.Errorf("hearsay/otel: %w", failed)
	}
	registration, err := meter.RegisterCallback(func(ctx context.Context, observer metric.Observer) error {
		for i, m := range collect(ctx) {
			for _, sample := range m.Samples {
				attributes := []attribute.KeyValue{id}
				for _, label := range sample.Labels {
					attributes = append(attributes, attribute.String(label.Name, label.Value))
				}
				observer.ObserveFloat64(instruments[i], sample.Value, metric.WithAttributes(attributes...))
			}
		}
		return nil
	}, observables...)
	if err != nil {
		return nil, fmt.Errorf("hearsay/otel: %w", err)
	}
	return registration, nil
}

func newInstrument(meter metric.Meter, m *status.Metric) (metric.Float64Observable, error) {
	name := strings.Replace(m.Name, "_", ".", 1)
	description, unit := metric.WithDescription(m.Help), metric.WithUnit(unitOf(m.Name))
	if m.IsCounter {
		return meter.Float64ObservableCounter(name, description, unit)
	}
	return meter.Float64ObservableGauge(name, description, unit)
}

// unitOf returns the unit of a metric in the notation of UCUM, or "" for a number of things.
func unitOf(name string) string {
	switch {
	case strings.HasSuffix(name, "_seconds"), strings.HasSuffix(name, "_seconds_sum"):
		return "s"
	case strings.HasSuffix(name, "_bytes"):
		return "By"
	}
	return ""
}
