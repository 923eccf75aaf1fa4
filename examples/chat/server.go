package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	pb "github.com/hearsay-gossip/hearsay/examples/chat/gen"
)

// This file has the HTTP API. It believes the parameter "user", where a real service would check a login.

const (
	maxNameBytes = 100
	maxTextBytes = 1000
)

type server struct {
	node     hearsay.AnyNode
	rooms    *rooms
	limiter  *limiter
	presence *presence
}

func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /rooms/{room}/lines", visitHandler(s.post))
	mux.Handle("GET /rooms/{room}/events", visitHandler(s.events))
	mux.HandleFunc("GET /rooms/{room}/users", s.users)
	return mux
}

func (s *server) post(w http.ResponseWriter, r *http.Request, room, user string) {
	text := r.FormValue("text")
	if !isText(text, maxTextBytes) {
		http.Error(w, fmt.Sprintf("give a text of 1 to %d bytes", maxTextBytes), http.StatusBadRequest)
		return
	}
	isAllowed, err := s.limiter.allow(r.Context(), user)
	if isAllowed {
		err = s.rooms.post(r.Context(), room, user, text)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	} else if !isAllowed {
		http.Error(w, "too many posts: wait a minute", http.StatusTooManyRequests)
	}
}

func (s *server) events(w http.ResponseWriter, r *http.Request, room, user string) {
	last, _ := strconv.ParseInt(r.Header.Get("Last-Event-ID"), 10, 64) // a new client has none, and gets all lines
	app.ServeEvents(s.node, w, r, func(ctx context.Context, send func(app.Event) error) error {
		leave, err := s.presence.enter(room, user)
		if err != nil {
			return err
		}
		defer leave()
		return s.rooms.watch(ctx, room, last, func(lines []pb.Line) error { return sendLines(send, lines) })
	})
}

// sendLines sends each line as an event. Without lines it sends an empty one, which keeps proxies from closing an idle stream.
func sendLines(send func(app.Event) error, lines []pb.Line) error {
	if len(lines) == 0 {
		return send(app.Event{})
	}
	for _, line := range lines {
		data, err := json.Marshal(map[string]string{"user": line.User, "text": line.Text})
		if err != nil {
			return err
		}
		if err := send(app.Event{ID: fmt.Sprint(line.Number), Data: string(data)}); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) users(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.presence.usersIn(r.PathValue("room"))) // it fails only if the client has gone
}

// visitHandler gets only requests with valid names of a room and a user.
type visitHandler func(w http.ResponseWriter, r *http.Request, room, user string)

func (h visitHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	room, user := r.PathValue("room"), r.FormValue("user")
	if !isText(room, maxNameBytes) || !isText(user, maxNameBytes) {
		http.Error(w, fmt.Sprintf("give a room and a user of 1 to %d bytes", maxNameBytes), http.StatusBadRequest)
		return
	}
	h(w, r, room, user)
}

func isText(text string, maxBytes int) bool {
	return text != "" && len(text) <= maxBytes && utf8.ValidString(text)
}
