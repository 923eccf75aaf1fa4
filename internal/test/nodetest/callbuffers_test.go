package nodetest_test

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Raw handlers keep their requests and share one response, while typed calls of the same size reuse buffers on a link that loses.
func TestReusedBuffersChangeNoMessage(t *testing.T) {
	onLinks(t, link{roundTrip: time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
		filled := func(b byte) *wire.BytesValue { return &wire.BytesValue{Value: bytes.Repeat([]byte{b}, 20_000)} }
		keep := hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("test/keep")
		nodes, kept, shared := startCallees(t, open, 2), make(chan []byte, 100), filled('s').AppendTo(buffers.Get(filled('s').Size()))
		for _, n := range nodes {
			must(t, n.HandleCalls(hearsay.Signature{Name: keep.Name()}, func(_ context.Context, request []byte) ([]byte, error) {
				kept <- request
				return shared, nil
			}))
		}
		l.update(func() { l.loss = 0.03 })
		var callers sync.WaitGroup
		for caller := range byte(4) {
			callers.Go(func() {
				for i := range byte(6) {
					for _, c := range []struct {
						method        hearsay.Method[wire.BytesValue, wire.BytesValue]
						request, want byte
					}{{echo, 1 + 10*caller + i, 1 + 10*caller + i}, {keep, 'k', 's'}} {
						answers, err := c.method.CallAll(context.Background(), nodes[0], filled(c.request))
						if err != nil || slices.ContainsFunc(answers, func(a hearsay.Answer[*wire.BytesValue]) bool { return !a.Response.Equal(filled(c.want)) }) {
							t.Errorf("%s has a wrong response, or the error %v", c.method.Name(), err)
						}
					}
				}
			})
		}
		callers.Wait()
		for len(kept) > 0 {
			if !bytes.Equal(<-kept, filled('k').AppendTo(nil)) {
				t.Fatal("a request that a handler has kept has changed")
			}
		}
	})
}
