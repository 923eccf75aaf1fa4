package otel

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Trace returns an interceptor that records a client span for each call and a server span for each handler, and passes the trace
// between them in headers. Give it to hearsay.Intercept on all members. A nil propagator stands for W3C Trace Context and Baggage.
//
// Spans are named after the method. They do not have the key of a call, which may be personal data, nor the text of an
// error, which may quote a key. A failed span has the attribute error.type, such as "no_answer".
//
// Baggage above 3 KiB is dropped, so that a client cannot make calls fail. The code of an error is in the attribute hearsay.error_code.
func Trace(provider trace.TracerProvider, propagator propagation.TextMapPropagator) hearsay.Interceptor {
	if propagator == nil {
		propagator = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	}
	return tracing{provider.Tracer(scope), propagator}.intercept
}

type tracing struct {
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator
}

var errPanic = errors.New("the call has panicked")

func (t tracing) intercept(ctx context.Context, call hearsay.CallInfo, next func(context.Context) error) error {
	kind := trace.SpanKindClient
	attributes := []attribute.KeyValue{attribute.String("rpc.system.name", "hearsay"), attribute.String("rpc.method", call.Method)}
	if call.Incoming {
		kind, attributes = trace.SpanKindServer, append(attributes, attribute.String("hearsay.caller", hearsay.CallerID(ctx)))
		ctx = t.propagator.Extract(ctx, &carrier{ctx, t.propagator})
	}
	ctx, span := t.tracer.Start(ctx, call.Method, trace.WithSpanKind(kind), trace.WithAttributes(attributes...))
	if !call.Incoming {
		ctx = t.inject(ctx)
	}
	err := errPanic
	defer func() { end(span, call, err) }()
	err = next(ctx)
	return err
}

// inject replaces the headers of an incoming call by those of the present span.
func (t tracing) inject(ctx context.Context) context.Context {
	headers := &carrier{ctx, t.propagator}
	for _, name := range headers.Keys() {
		headers.Set(name, "")
	}
	t.propagator.Inject(ctx, headers)
	return headers.ctx
}

func end(span trace.Span, call hearsay.CallInfo, err error) {
	if err != nil {
		kind := errorType(call, err)
		span.SetStatus(codes.Error, kind)
		span.SetAttributes(attribute.String("error.type", kind))
	}
	if code := hearsay.CodeOf(err); code != 0 {
		span.SetAttributes(attribute.Int64("hearsay.error_code", int64(code)))
	}
	span.End()
}

// errorType classifies an error in the terms of the metrics.
func errorType(call hearsay.CallInfo, err error) string {
	_, isOfHandler := errors.AsType[*hearsay.HandlerError](err)
	switch {
	case err == errPanic:
		return "panic"
	case call.Incoming || isOfHandler:
		return "error"
	case errors.Is(err, hearsay.ErrNoHandler):
		return "no_handler"
	case errors.Is(err, hearsay.ErrGone):
		return "gone"
	case errors.Is(err, context.Canceled):
		return "canceled"
	case errors.Is(err, hearsay.ErrNotCalled) && !errors.Is(err, hearsay.ErrNoAnswer):
		return "refused"
	}
	return "no_answer"
}

// maxHeaderBytes is the size of the largest header that is passed on. Baggage comes from clients, and must not make calls fail.
const maxHeaderBytes = 3 << 10

// carrier implements propagation.TextMapCarrier with the headers of a context.
type carrier struct {
	ctx        context.Context
	propagator propagation.TextMapPropagator
}

// Get returns a header.
func (c *carrier) Get(name string) string { return hearsay.Header(c.ctx, name) }

// Set replaces a header.
func (c *carrier) Set(name, value string) {
	if len(value) <= maxHeaderBytes {
		c.ctx = hearsay.WithHeader(c.ctx, name, value)
	}
}

// Keys returns the names of the propagator's headers that are set.
func (c *carrier) Keys() (names []string) {
	for _, name := range c.propagator.Fields() {
		if c.Get(name) != "" {
			names = append(names, name)
		}
	}
	return names
}
