package methods

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/before"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

func typesBefore(method string) *Types {
	return TypesOf(Signature{Name: method, Request: new(before.Worker), Response: new(before.Worker)})
}

var typesAfter = TypesOf(Signature{Name: "m", Request: new(after.Worker), Response: new(after.Worker)})

// sentHeaders returns the headers of a typed call by n0.
func sentHeaders(ctx context.Context, method string) headers {
	return headersOf(withTrailer(WithOutlines(ctx, method, typesBefore(method).Outlines()), method, "n0"))
}

// receive runs a handler of "m" that returns its request, and returns the headers that this would pass on.
func receive(types *Types, caller string, sent headers, request []byte) (seen headers, err error) {
	handle := types.Guard(func(ctx context.Context, request []byte) ([]byte, error) {
		seen = headersOf(ctx)
		return request, nil
	})
	ctx := context.WithValue(context.Background(), headersKey{}, &sent)
	_, err = NewPipeline("n1", &clock{}).HandleKeyed(ctx, CallInfo{Method: "m"}, caller, handle, request)
	return seen, err
}

func TestTrailerLeavesHeadersAndTheirLimitAlone(t *testing.T) {
	const largestValue = calls.MaxHeaderBytes - 4
	for size := largestValue - 200; size <= largestValue; size++ {
		ctx := WithHeader(t.Context(), "a", strings.Repeat("x", size))
		sent := sentHeaders(ctx, "m")
		seen, err := receive(typesAfter, "n0", sent, nil)
		if err != nil || len(sent) > calls.MaxHeaderBytes || !bytes.Equal(seen, headersOf(ctx)) {
			t.Fatalf("a value of %d bytes: %d are sent and %d seen, with the error %v", size, len(sent), len(seen), err)
		}
	}
}

// The handler of a private method passes a trailer on to the calls that it makes.
func TestTrailerOfAnotherCallIsIgnored(t *testing.T) {
	request := (&before.Worker{Load: 4}).AppendTo(nil)
	for _, test := range []struct {
		method, caller string
		isChecked      bool
	}{{"m", "n0", true}, {"m", "n2", false}, {"other", "n0", false}} {
		_, err := receive(typesAfter, test.caller, sentHeaders(t.Context(), test.method), request)
		if (err != nil) != test.isChecked {
			t.Errorf("%+v: the error is %v", test, err)
		}
	}
}

func TestOwnMethodsSendNoTrailer(t *testing.T) {
	for _, method := range []string{DescribeName, unlinked.RenewalMethod, PrivatePrefix + "m"} {
		if sent := sentHeaders(t.Context(), method); sent != nil {
			t.Errorf("%s sends %x", method, sent)
		}
	}
}

func TestDamagedTrailerCausesNoPanic(t *testing.T) {
	request := (&before.Worker{Name: "a", Part: &before.Part{Next: &before.Part{Name: "b"}}}).AppendTo(nil)
	sent := sentHeaders(WithHeader(t.Context(), "a", "b"), "m")
	for i := range sent {
		_, _ = receive(typesAfter, "n0", sent[:i], request)
		for _, value := range []byte{0, 1, 11, 0x7f, 0x8b, 0xff} {
			damaged := bytes.Clone(sent)
			damaged[i] = value
			_, _ = receive(typesAfter, "n0", damaged, request)
		}
	}
}

// BenchmarkTypeCheck measures the work of both sides of a call.
func BenchmarkTypeCheck(b *testing.B) {
	own, request := typesBefore("m"), (&before.Worker{Name: "a"}).AppendTo(nil)
	for name, receiver := range map[string]*Types{"equal": own, "different": typesAfter} {
		b.Run(name, func(b *testing.B) {
			handle := receiver.Guard(func(_ context.Context, request []byte) ([]byte, error) { return request, nil })
			ctx := &handlerContext{b.Context(), handling{CallInfo: CallInfo{Method: "m"}, caller: "n0"}}
			var sent headers
			for b.Loop() {
				sent = headersOf(withTrailer(WithOutlines(context.Background(), "m", own.Outlines()), "m", "n0"))
				ctx.headers = sent
				ctx.takeTrailer()
				_, _ = handle(ctx, request)
			}
			b.ReportMetric(float64(len(sent)), "sent-B/op")
		})
	}
}
