package app

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestStreamOfAClientThatDoesNotReadEnds(t *testing.T) {
	testenv.Kernel(t)
	testenv.Slow(t)
	ended := make(chan struct{}, 1)
	web := httptest.NewServer(HandlerFunc(func(w http.ResponseWriter, _ *http.Request) error {
		for writeInTime(w, strings.Repeat("x", 1<<16)) == nil {
		}
		ended <- struct{}{}
		return nil
	}))
	defer web.Close()
	response, err := web.Client().Get(web.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	testenv.Receive(t, "the end of the handler", ended)
}
