package methods

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/membership"
)

// clock is a Host whose time a test moves.
type clock struct {
	Host
	now membership.Instant
}

func (c *clock) Elapsed() membership.Instant { return c.now }

func TestInterceptorsCannotRepeatOrFakeACall(t *testing.T) {
	type next = func(context.Context) error
	failure, refusal := errors.New("failure"), errors.New("refusal")
	for name, test := range map[string]struct {
		do   func(context.Context, next) error
		want error
		runs int
	}{
		"refuses":  {func(context.Context, next) error { return refusal }, refusal, 0},
		"skips":    {func(context.Context, next) error { return nil }, errSkipped, 0},
		"hides":    {func(ctx context.Context, n next) error { _ = n(ctx); return nil }, failure, 1},
		"replaces": {func(ctx context.Context, n next) error { _ = n(ctx); return refusal }, refusal, 1},
		"repeats":  {func(ctx context.Context, n next) error { _ = n(ctx); return n(ctx) }, errRepeated, 1},
		"adds too much": {func(ctx context.Context, n next) error {
			return n(WithHeader(ctx, "a", strings.Repeat("x", calls.MaxHeaderBytes)))
		}, membership.ErrCallTooLarge, 0},
	} {
		p, runs := NewPipeline("n0", &clock{}), 0
		p.Intercept(func(ctx context.Context, _ CallInfo, n next) error { return test.do(ctx, n) })
		send := func(context.Context) ([]Answer[[]byte], error) { runs++; return nil, failure }
		if _, err := p.Call(t.Context(), CallInfo{Method: "m"}, send); !errors.Is(err, test.want) || runs != test.runs || errors.Is(err, ErrNotCalled) != (runs == 0) {
			t.Errorf("%s: %d runs, and the error %v", name, runs, err)
		}
		if _, err := p.Call(t.Context(), CallInfo{Method: unlinked.RenewalMethod}, send); err != failure {
			t.Errorf("%s: a private call has the error %v", name, err)
		}
	}
}

func TestHeadersReplaceEachOtherAndSurviveAnyCut(t *testing.T) {
	first := WithHeader(WithHeader(t.Context(), "Tenant", "a"), "other", "\xff\x00")
	second := WithHeader(first, "tenant", "b")
	got := []string{Header(first, "TENANT"), Header(second, "Tenant"), Header(second, "other"), Header(WithHeader(second, "other", ""), "other")}
	if !slices.Equal(got, []string{"a", "b", "\xff\x00", ""}) {
		t.Errorf("the headers are %q", got)
	}
	for size := range headersOf(second) {
		if value := Header(context.WithValue(first, headersKey{}, new(headersOf(second)[:size])), "tenant"); value != "" {
			t.Errorf("the first %d bytes give %q", size, value)
		}
	}
}

func TestCodeSurvivesWrapping(t *testing.T) {
	err := fmt.Errorf("load: %w", WithCode(fs.ErrNotExist, 404))
	if CodeOf(err) != 404 || !errors.Is(err, fs.ErrNotExist) || CodeOf(WithCode(err, 0)) != 0 || WithCode(nil, 1) != nil || CodeOf((*fs.PathError)(nil)) != 0 {
		t.Errorf("%v has the code %d", err, CodeOf(err))
	}
}

func TestDurationsHaveBoundedLabels(t *testing.T) {
	host := &clock{}
	p := NewPipeline("n0", host)
	call := func(method string, err error) {
		_, _ = p.Call(t.Context(), CallInfo{Method: method}, func(context.Context) ([]Answer[[]byte], error) {
			host.now = host.now.Add(250 * time.Millisecond)
			return nil, err
		})
	}
	for i := range 1000 {
		call(fmt.Sprint("typo", i), ErrNoHandler)
		call(fmt.Sprint(PrivatePrefix, "sharded/key/", i), errOverloaded)
	}
	buckets := [...]uint64{4: 1000, 1000, 1000}
	if got, want := p.Durations(), []Series{
		{Labels{"outgoing", PrivatePrefix + "sharded/key", "overloaded"}, buckets, 1000, 250},
		{Labels{"outgoing", "other", "no_handler"}, buckets, 1000, 250},
	}; !slices.Equal(got, want) {
		t.Errorf("the series are %v, want %v", got, want)
	}
	for i := range 1000 {
		call(fmt.Sprint("method", i), nil)
	}
	if got := len(p.Durations()); got != maxLabels+2 {
		t.Errorf("there are %d series", got)
	}
}
