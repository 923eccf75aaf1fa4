package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	silencesv1 "github.com/hearsay-gossip/hearsay/examples/silences/gen/silences/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// maxLife is the longest time from the creation of a silence to its end.
const maxLife = 30 * 24 * time.Hour

// confirmTimeout limits the time for which a change waits for a second member.
var confirmTimeout = 2 * time.Second

var (
	errRequest = errors.New("bad request")
	errUnknown = errors.New("this member has no active silence with that ID: GET /silences lists them")
)

// server is the HTTP API of a member, on a real or simulated node. Any member accepts any request.
type server struct {
	http.ServeMux
	node    hearsay.AnyNode
	store   *clusterstate.Store
	board   *silencesv1.BoardState
	created atomic.Uint64
}

func newServer(node hearsay.AnyNode, store *clusterstate.Store) *server {
	s := &server{node: node, store: store, board: silencesv1.NewBoardState(store)}
	s.HandleFunc("GET /silences", s.list)
	s.HandleFunc("POST /silences", s.change(s.create))
	s.HandleFunc("PATCH /silences/{id}", s.change(s.extend))
	s.HandleFunc("DELETE /silences/{id}", s.change(s.expire))
	return s
}

// listed is an element of the answer to GET.
type listed struct {
	ID       string    `json:"id"`
	Matchers []string  `json:"matchers"`
	Comment  string    `json:"comment"`
	Ends     time.Time `json:"ends"`
}

func (s *server) list(w http.ResponseWriter, _ *http.Request) {
	if !s.store.IsLoaded() {
		http.Error(w, clusterstate.ErrNotLoaded.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Hearsay-Freshness", s.node.View().Freshness.String()) // a stale list can lack the changes of others
	active := []listed{}
	for id, silence := range s.board.Silences.All() {
		if _, isRevoked := s.board.Revocations.Get(id); !isRevoked {
			active = append(active, listed{id, silence.Matchers, silence.Comment, silence.Ends.Time()})
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(active) // fails only if the client has gone
}

func (s *server) create(tx *silencesv1.BoardState, id string, r *http.Request) error {
	query := r.URL.Query()
	if !query.Has("match") || slices.ContainsFunc(query["match"], func(m string) bool { return strings.Index(m, "=") < 1 }) {
		return fmt.Errorf("%w: give one or more matchers, as in match=alertname=DiskFull", errRequest)
	}
	silence := &silencesv1.Silence{Matchers: query["match"], Comment: query.Get("comment"), Limit: wire.NewTimestamp(s.node.Now().Add(maxLife))}
	return s.setEnd(tx, id, silence, r)
}

func (s *server) extend(tx *silencesv1.BoardState, id string, r *http.Request) error {
	silence, ok := tx.Silences.Get(id)
	if _, isRevoked := tx.Revocations.Get(id); !ok || isRevoked {
		return errUnknown
	}
	return s.setEnd(tx, id, silence, r)
}

// setEnd writes a silence with the duration of a request. The schema's rule ignores an earlier end.
func (s *server) setEnd(tx *silencesv1.BoardState, id string, silence *silencesv1.Silence, r *http.Request) error {
	d, err := time.ParseDuration(r.URL.Query().Get("for"))
	silence.Ends = wire.NewTimestamp(s.node.Now().Add(d))
	if err != nil || d <= 0 || silence.Ends.Time().After(silence.Limit.Time()) {
		return fmt.Errorf("%w: give a duration, as in for=2h, that ends before %s", errRequest, silence.Limit.Time().Format(time.RFC3339))
	}
	return tx.Silences.Set(id, silence)
}

func (s *server) expire(tx *silencesv1.BoardState, id string, _ *http.Request) error {
	if _, isRevoked := tx.Revocations.Get(id); isRevoked {
		return nil // a client may retry its request
	}
	silence, ok := tx.Silences.Get(id)
	if !ok {
		return errUnknown
	}
	// The minute is for list, which reads the clock for the revocation later than for the silence.
	until := wire.NewTimestamp(silence.Limit.Time().Add(time.Minute))
	return errors.Join(tx.Silences.Remove(id), tx.Revocations.Set(id, &silencesv1.Revocation{Until: until}))
}

// change returns a handler that writes, waits for a second member, and answers with the ID of the silence.
func (s *server) change(write func(tx *silencesv1.BoardState, id string, r *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		unique := sha256.Sum256(fmt.Appendf(nil, "%q %v %d", s.node.ID(), s.node.Generation(), s.created.Add(1)))
		id, err := cmp.Or(r.PathValue("id"), fmt.Sprintf("%x", unique[:10])), clusterstate.ErrNotLoaded
		if s.store.IsLoaded() {
			err = s.board.Update(func(tx *silencesv1.BoardState) error { return write(tx, id, r) })
		}
		if err != nil {
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		ctx, cancel := s.node.WithTimeout(r.Context(), confirmTimeout)
		defer cancel()
		if s.store.Wait(ctx, 2) != nil {
			w.WriteHeader(http.StatusAccepted) // the change holds here, and spreads when it can
		}
		fmt.Fprintln(w, id)
	}
}

func statusOf(err error) int {
	switch {
	case errors.Is(err, errUnknown):
		return http.StatusNotFound
	case errors.Is(err, errRequest), errors.Is(err, clusterstate.ErrInvalid), errors.Is(err, clusterstate.ErrTooLarge):
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable
}
