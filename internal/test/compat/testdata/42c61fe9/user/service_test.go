package user_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	appv1 "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/42c61fe9/user/gen/app/v1"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Members find each other's maps and topics by these names, and that of a map is also its directory.
func TestNamesOfMapsAndTopics(t *testing.T) {
	if links, clicks := appv1.LinkMap.Name(), appv1.ClickedTopic.Name(); links != "links" || clicks != "clicks" {
		t.Errorf("the map has the name %q, and the topic %q", links, clicks)
	}
}

func TestServiceRunsGeneratedMap(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, startLinks)
		put := c.Do("n0", httptest.NewRequest(http.MethodPut, "/docs?manual", nil))
		got := c.Do("n1", httptest.NewRequest(http.MethodGet, "/docs", nil))
		if put.Code != http.StatusOK || got.Body.String() != "manual" {
			t.Errorf("PUT gives %d %s, and GET %d %s", put.Code, put.Body, got.Code, got.Body)
		}
	})
}

func startLinks(a *app.App) (http.Handler, error) {
	links, err := app.Map(a, appv1.LinkMap)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		link := &appv1.Link{URL: r.URL.RawQuery}
		var err error
		if r.Method == http.MethodPut {
			err = links.Put(r.Context(), r.URL.Path, link, 0)
		} else {
			link, err = links.Get(r.Context(), r.URL.Path)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, link.URL)
	}), err
}
