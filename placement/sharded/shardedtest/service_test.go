package shardedtest_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/wire"
)

// texts is a service that keeps a text for each key. It runs on simulated and real nodes.
type texts struct {
	mu sync.Mutex
	// files has the texts and the notes, each with its prefix.
	files map[string][]byte
	// written is called after each change of a file. It may be nil.
	written func(name string, content []byte)
}

const textPrefix, notePrefix = "text ", "note "

func (s *texts) set(name string, content []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files[name] = slices.Clone(content); content == nil {
		delete(s.files, name)
	}
	if s.written != nil {
		s.written(name, content)
	}
	return nil
}

func (s *texts) Save(key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.files[textPrefix+key]), nil
}

func (s *texts) Load(key string, saved []byte) error { return s.set(textPrefix+key, saved) }

// do does an operation on the holder of its key.
func (s *texts) do(kind shardedtest.Kind, key string, word []byte) []byte {
	text, _ := s.Save(key)
	switch kind {
	case shardedtest.Read:
		return text
	case shardedtest.Append:
		_ = s.Load(key, append(text, word...))
	case shardedtest.Put:
		_ = s.Load(key, word)
	case shardedtest.Delete:
		_ = s.Load(key, nil)
	}
	return nil
}

// durableTexts is the Store for files that outlive the process.
type durableTexts struct{ *texts }

func (s durableTexts) list(prefix string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[string][]byte{}
	for name, content := range s.files {
		if name, ok := strings.CutPrefix(name, prefix); ok {
			found[name] = slices.Clone(content)
		}
	}
	return found
}

func (s durableTexts) Keys() ([]string, error) {
	return slices.Sorted(maps.Keys(s.list(textPrefix))), nil
}

func (s durableTexts) Notes() (map[string][]byte, error) { return s.list(notePrefix), nil }

func (s durableTexts) SetNote(name string, note []byte) error { return s.set(notePrefix+name, note) }

// httpMethods has the method of each kind of operation.
var httpMethods = []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete}

func keyOf(r *http.Request) string { return r.URL.Query().Get("key") }

func targetOf(key string) string { return "/texts?key=" + url.QueryEscape(key) }

// handler returns the HTTP interface.
func (s *texts) handler(service *sharded.Service) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/texts", service.Handler(keyOf, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		word, _ := io.ReadAll(r.Body)
		_, _ = w.Write(s.do(shardedtest.Kind(slices.Index(httpMethods, r.Method)), keyOf(r), word))
	})))
	return mux
}

// handleCalls adds a typed method for each kind of operation, and returns a client that calls them.
func (s *texts) handleCalls(service *sharded.Service) (shardedtest.Client, error) {
	var calls []func(context.Context, *sharded.Service, string, *wire.BytesValue) (*wire.BytesValue, error)
	for kind := shardedtest.Read; kind <= shardedtest.Delete; kind++ {
		method := sharded.ByKey(hearsay.NewMethod[wire.BytesValue, wire.BytesValue]("texts/" + kind.String()))
		if kind == shardedtest.Read {
			method = method.ReadOnly()
		}
		if err := method.Handle(service, func(_ context.Context, key string, word *wire.BytesValue) (*wire.BytesValue, error) {
			return &wire.BytesValue{Value: s.do(kind, key, word.Value)}, nil
		}); err != nil {
			return nil, err
		}
		calls = append(calls, method.Call)
	}
	return func(ctx context.Context, op shardedtest.Operation) (string, error) {
		text, err := calls[op.Kind](ctx, service, op.Key, &wire.BytesValue{Value: []byte(op.Word)})
		if err != nil {
			return "", err
		}
		return string(text.Value), nil
	}, nil
}

// variant is a way to run the service.
type variant struct{ isTyped, isDurable bool }

// variantOf lets the variants take turns.
func variantOf(seed uint64) variant {
	return variant{isTyped: seed%2 == 1, isDurable: seed%4 >= 2}
}

// start starts a simulated member.
func (v variant) start(m *shardedtest.Member) (shardedtest.Client, error) {
	s := &texts{files: map[string][]byte{}}
	store := sharded.Store(s)
	if v.isDurable {
		s.files, store = m.Disk, durableTexts{s}
	}
	service, err := m.Start(store)
	if err != nil {
		return nil, err
	}
	if v.isTyped {
		return s.handleCalls(service)
	}
	m.Handle(s.handler(service))
	return func(ctx context.Context, op shardedtest.Operation) (string, error) {
		return m.Request(ctx, httpMethods[op.Kind], targetOf(op.Key), op.Word)
	}, nil
}
