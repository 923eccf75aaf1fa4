package apptest_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The errors of a real map tell bad input from an outage.
func TestHandlerFuncGivesTheErrorsOfAMapTheirStatus(t *testing.T) {
	testenv.Slow(t)
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		texts, err := app.Map(a, sharded.Declare[wire.StringValue]("texts"))
		return app.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) (err error) {
			switch key := r.FormValue("key"); r.URL.Path {
			case "/put":
				err = texts.Put(r.Context(), key, &wire.StringValue{Value: r.FormValue("text")}, 0)
			case "/get":
				_, err = texts.Get(r.Context(), key)
			case "/many":
				_, err = texts.GetMany(r.Context(), []string{key})
			case "/modify":
				err = texts.Modify(r.Context(), key, func(*sharded.Item[wire.StringValue]) error { return nil })
			case "/list":
				for _, failure := range texts.All(r.Context()) {
					err = errors.Join(err, failure)
				}
			}
			return err
		}), err
	})
	want := func(target string, status int) {
		t.Helper()
		if got := c.Do("n2", httptest.NewRequest("POST", target, nil)); got.Code != status {
			t.Errorf("%.20s gives %d %s, want %d", target, got.Code, got.Body, status)
		}
	}
	want("/put?key=k", http.StatusOK)
	want("/get?key=other", http.StatusNotFound)
	want("/put?key=k&text=%ff", http.StatusBadRequest)
	want("/get?key="+strings.Repeat("k", 3000), http.StatusRequestEntityTooLarge)
	c.Split(c.Nodes()[2:])
	if err := c.Run(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/put", "/get", "/many", "/modify", "/list"} {
		want(path+"?key=k", http.StatusServiceUnavailable)
	}
}
