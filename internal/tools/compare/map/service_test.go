//go:build linux

package main

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestServiceOnAppAnswersPutsAndGets(t *testing.T) {
	testenv.Long(t)
	var out strings.Builder
	err := compareServices(t.Context(), []string{"-systems=hearsay", "-keys=50", "-clients=4", "-each=10ms"}, &out)
	for _, want := range []string{"| hearsay | put |", "| hearsay | get |", "go-redis v9."} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("got %v, and want %q in:\n%s", err, want, &out)
		}
	}
}

// brokenStore refuses all requests.
type brokenStore struct{}

func (brokenStore) put(context.Context, string, []byte) error   { return errors.New("refused") }
func (brokenStore) get(context.Context, string) ([]byte, error) { return nil, errors.New("refused") }

func TestFailuresBehindHTTPAreNoResult(t *testing.T) {
	testenv.Kernel(t)
	server := httptest.NewServer(serviceHandler(brokenStore{}))
	defer server.Close()
	var w Worker
	if err := w.OpenHTTP([]string{server.Listener.Addr().String()}, nil); err != nil {
		t.Fatal(err)
	}
	for _, request := range []Request{put, get} {
		err := w.Run(Load{Clients: 2, Keys: 10, Bytes: smallBytes, Request: request}, new(Outcome))
		if err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("the load of each %s has ended with %v", request, err)
		}
	}
}
