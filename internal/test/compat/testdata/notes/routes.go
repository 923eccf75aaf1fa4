package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

type text = wire.StringValue

// notes offers the texts of a store in two ways. /keys/ calls a typed method, and /forwarded/ is a handler of the service.
type notes struct {
	service *sharded.Service
	store   sharded.Store
}

func (n notes) addRoutes(routes *http.ServeMux) {
	for _, verb := range []string{http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete} {
		routes.Handle(verb+" /keys/{key}", n.typed(verb))
	}
	keyOf := func(r *http.Request) string { return r.PathValue("key") }
	routes.Handle("/forwarded/{key}", withTimeout(n.service.Handler(keyOf, n)))
	routes.Handle("/holders/{key}", withTimeout(n.service.All(http.HandlerFunc(n.tellIfHeld))))
}

// apply carries out a request on the leaseholder. It returns a text only for a GET.
func (n notes) apply(verb, key, body string) string {
	saved, err := n.store.Save(key)
	must(err)
	switch verb {
	case http.MethodGet:
		return string(saved)
	case http.MethodPut:
		saved = []byte(body)
	case http.MethodPost:
		saved = append(saved, body...)
	case http.MethodDelete:
		saved = nil
	}
	must(n.store.Load(key, saved))
	return ""
}

// typed registers the method for a verb, and returns a handler that calls it.
func (n notes) typed(verb string) http.HandlerFunc {
	method := sharded.ByKey(hearsay.NewMethod[text, text]("notes/" + verb))
	if verb == http.MethodGet {
		method = method.ReadOnly()
	}
	must(method.Handle(n.service, func(_ context.Context, key string, body *text) (*text, error) {
		return &text{Value: n.apply(verb, key, body.Value)}, nil
	}))
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := method.Call(r.Context(), n.service, r.PathValue("key"), &text{Value: bodyOf(r)})
		switch {
		case errors.Is(err, sharded.ErrUnconfirmed):
			http.Error(w, err.Error(), http.StatusGatewayTimeout)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			respond(w, r, result.Value)
		}
	}
}

func (n notes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	respond(w, r, n.apply(r.Method, r.PathValue("key"), bodyOf(r)))
}

// tellIfHeld writes the text of a key if this member is its leaseholder. So the answers of all members have it once.
func (n notes) tellIfHeld(w http.ResponseWriter, r *http.Request) {
	if key := r.PathValue("key"); n.service.Shards().Holds([]byte(key)) {
		fmt.Fprint(w, n.apply(http.MethodGet, key, ""))
	}
}

// withTimeout ends a request after the time in its query, if that has one.
func withTimeout(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if timeout, err := time.ParseDuration(r.URL.RawQuery); err == nil {
			ctx, cancel := context.WithTimeout(r.Context(), timeout)
			defer cancel()
			r = r.WithContext(ctx)
		}
		next.ServeHTTP(w, r)
	}
}

func bodyOf(r *http.Request) string {
	body, err := io.ReadAll(r.Body)
	must(err)
	return string(body)
}

func respond(w http.ResponseWriter, r *http.Request, result string) {
	switch {
	case r.Method != http.MethodGet:
		w.WriteHeader(http.StatusNoContent)
	case result == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		fmt.Fprint(w, result)
	}
}
