package app

import (
	"net/http"
	"testing"

	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestWritesToClusterStateNeedAFileUnlessItIsEphemeral(t *testing.T) {
	for args, isRefused := range map[string]bool{"": true, "agent.kv_ephemeral=true": false, "-data-dir data2": false} {
		inEmptyDirectory(t, func(t *testing.T) {
			run := func(args string) *kvv1.KVState {
				started := make(chan *App, 1)
				launch(t, args, func(a *App) (http.Handler, error) { started <- a; return nil, nil })
				store := (<-started).State
				must(t, store.WaitLoaded(testenv.Context(t)))
				must(t, store.Wait(testenv.Context(t), 1))
				return kvv1.NewKVState(store)
			}
			must(t, run("-id n1 -expect 0").Counters.Add("n", 1))
			second := run("-id n2 -listen 127.0.0.2:7946 -join 127.0.0.1 -expect 0 " + args)
			if sum := second.Counters.Get("n"); sum != 1 {
				t.Errorf("%q: the member reads %d", args, sum)
			}
			if err := second.Counters.Add("n", 1); (err != nil) != isRefused {
				t.Errorf("%q: the write gives %v", args, err)
			} else if isRefused {
				want(t, err, "add -data-dir")
				want(t, err, "add -set agent.kv_ephemeral=true")
			}
		})
	}
}
