package apptest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// startOrdinary has a handler with a timeout, goroutines and a timer. It adds four keys, and prints the number of all.
func startOrdinary(a *app.App) (http.Handler, error) {
	texts, err := app.Map(a, sharded.Declare[wire.StringValue]("texts"))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		defer cancel()
		var group sync.WaitGroup
		failures := make([]error, 4)
		for i := range failures {
			group.Go(func() { failures[i] = texts.Put(ctx, fmt.Sprint(r.URL.Path, i), &wire.StringValue{}, 0) })
		}
		group.Wait()
		time.Sleep(time.Second)
		count := 0
		for _, err := range texts.All(ctx) {
			count, failures = count+1, append(failures, err)
		}
		fmt.Fprint(w, count, " ", errors.Join(failures...))
	}), err
}

func TestOrdinaryGoRunsOnRealMembers(t *testing.T) {
	testenv.Slow(t)
	apptest.Run(t, 3, startOrdinary, func(t *testing.T, c *apptest.Members) {
		want := func(id, path, body string) {
			t.Helper()
			if got := c.Do(id, httptest.NewRequest("POST", path, nil)).Body.String(); got != body {
				t.Errorf("%s answers %q, want %q", id, got, body)
			}
		}
		want("n0", "/a", "4 <nil>")
		c.Crash("n0")
		want("n0", "/b", "n0 is down\n")
		want("n1", "/b", "8 <nil>")
		c.Start("n0")
		want("n0", "/c", "12 <nil>")
	})
}
