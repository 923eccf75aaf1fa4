package shardedtest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

// notes is the service under test. A real one needs a lock, too.
type notes map[string]string

func (n notes) Save(name string) ([]byte, error) {
	if n[name] == "" {
		return nil, nil
	}
	return []byte(n[name]), nil
}

func (n notes) Load(name string, saved []byte) error {
	n[name] = string(saved)
	return nil
}

func (n notes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch name := nameOf(r); r.Method {
	case http.MethodGet:
		fmt.Fprint(w, n[name])
	case http.MethodPost:
		n[name] += string(body)
	case http.MethodPut:
		n[name] = string(body)
	case http.MethodDelete:
		delete(n, name)
	}
}

func nameOf(r *http.Request) string { return r.PathValue("name") }

// This checks a service that keeps notes. A test tries many seeds, with sim.Seeds.
func ExampleRun() {
	methods := map[shardedtest.Kind]string{
		shardedtest.Read: "GET", shardedtest.Append: "POST", shardedtest.Put: "PUT", shardedtest.Delete: "DELETE",
	}
	start := func(m *shardedtest.Member) (shardedtest.Client, error) {
		store := notes{}
		service, err := m.Start(store) // in the program: sharded.Start(node, config, store)
		if err != nil {
			return nil, err
		}
		mux := http.NewServeMux()
		mux.Handle("/notes/{name}", service.Handler(nameOf, store))
		m.Handle(mux) // in the program: http.Serve(listener, service.Routes(mux))
		return func(ctx context.Context, op shardedtest.Operation) (string, error) {
			return m.Request(ctx, methods[op.Kind], "/notes/"+op.Key, op.Word)
		}, nil
	}
	summary, err := shardedtest.Run(shardedtest.Options{Seed: 1, Copies: 2, Keys: []string{"ann", "bob", "eve"}, Start: start})
	fmt.Println(summary.Keys, "keys, error:", err)
	// Output: 3 keys, error: <nil>
}
