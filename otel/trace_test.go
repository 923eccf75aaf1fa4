package otel_test

import (
	"context"
	"errors"
	"fmt"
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

func TestSpansLackTheTextOfErrors(t *testing.T) {
	const key = "secret-session-token"
	recorder := tracetest.NewSpanRecorder()
	intercept := hearsayotel.Trace(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)), nil)
	failWith := func(cause error) func(context.Context) error {
		return func(context.Context) error { return fmt.Errorf("key %q: %w", key, cause) }
	}
	for _, c := range []struct {
		isIncoming bool
		next       func(context.Context) error
		want       string
	}{
		{false, failWith(hearsay.ErrNoHandler), "no_handler"},
		{false, failWith(context.Canceled), "canceled"},
		{true, failWith(context.Canceled), "error"},
		{true, func(context.Context) error { panic(key) }, "panic"},
	} {
		recorder.Reset()
		func() {
			defer func() { _ = recover() }()
			_ = intercept(t.Context(), hearsay.CallInfo{Method: "test/put", Key: key, Incoming: c.isIncoming}, c.next)
		}()
		span := recorder.Ended()[0]
		text := fmt.Sprint(span.Name(), span.Status(), span.Attributes(), span.Events())
		if strings.Contains(text, key) || !slices.Contains(span.Attributes(), attribute.String("error.type", c.want)) {
			t.Errorf("for %s, the span has %s", c.want, text)
		}
	}
}
