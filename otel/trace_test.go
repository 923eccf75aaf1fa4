package otel_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	hearsayotel "github.com/hearsay-gossip/hearsay/otel"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestTracePassesRemoteAndLocalCalls(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	hop := hearsay.NewMethod[wire.Empty, wire.Empty]("test/hop")
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Converged: true, Main: func(node *sim.Node) error {
		err := hearsay.Intercept(node, hearsayotel.Trace(provider, nil))
		return errors.Join(err, hop.Handle(node, func(ctx context.Context, _ *wire.Empty) (*wire.Empty, error) {
			if hearsay.CallerID(ctx) != node.ID() {
				return hop.Call(ctx, node, node.ID(), nil)
			}
			return nil, hearsay.WithCode(errors.New("baggage: "+baggage.FromContext(ctx).String()), 7)
		}))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	long := strings.Repeat("x", 4090)
	for sent, arrives := range map[string]string{"a=b": "a=b", "a=" + long + ",b=" + long: ""} {
		bag, err := baggage.Parse(sent)
		if err != nil {
			t.Fatal(err)
		}
		recorder.Reset()
		if _, err := hop.Call(baggage.ContextWithBaggage(t.Context(), bag), c.Node("n0"), "n1", nil); err == nil || !strings.HasSuffix(err.Error(), "baggage: "+arrives) {
			t.Fatalf("the error is %.200v", err)
		}
		var parent trace.SpanID
		var kinds []string
		for _, span := range slices.Backward(recorder.Ended()) {
			if span.Parent().SpanID() != parent || span.Name() != hop.Name() || span.Status().Code != codes.Error ||
				!slices.Contains(span.Attributes(), attribute.Int("hearsay.error_code", 7)) {
				t.Errorf("below %v is %+v", parent, tracetest.SpanStubFromReadOnlySpan(span))
			}
			parent, kinds = span.SpanContext().SpanID(), append(kinds, span.SpanKind().String())
		}
		if got := strings.Join(kinds, " "); got != "client server client server" {
			t.Errorf("the spans are %s", got)
		}
	}
}
