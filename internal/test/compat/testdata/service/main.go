// Command service is a service of package app, with two maps, three jobs, cluster state and a call. It has the routes of the command
// map for keys. The tests build it with today's code, and with that of the previous release, whose generator has written gen.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	pb "github.com/hearsay-gossip/hearsay/internal/test/compat/testdata/service/gen/service/v1"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	// hung is a time that no request needs.
	hung = 100 * time.Second
	// century is a period of which no second one begins before the year 2099.
	century = 100 * 365 * 24 * time.Hour
)

var shards = flag.Int("shards", 0, "the number of shards of each map (default: that of app.Map)")

var appendText = sharded.NewUpdate("append", func(item *sharded.Item[pb.Note], suffix *pb.Note) (*wire.Empty, error) {
	if item.Value == nil {
		item.Value = &pb.Note{}
	}
	item.Value.Text += suffix.Text
	return &wire.Empty{}, nil
})

type service struct {
	app     *app.App
	notes   *sharded.Map[pb.Note]
	control *pb.ControlState
}

func main() { app.Main(start) }

func start(a *app.App) (http.Handler, error) {
	notes, notesErr := startMap(a, pb.NoteMap, appendText)
	_, spareErr := startMap(a, pb.SpareMap)
	s := &service{a, notes, pb.NewControlState(a.State)}
	routes := http.NewServeMux()
	routes.Handle("/keys/{key}", route(s.key))
	routes.Handle("/motto", route(s.motto))
	routes.Handle("/members/{id}", route(s.call))
	routes.HandleFunc("/events", s.stream)
	return routes, errors.Join(
		notesErr,
		spareErr,
		pb.PeerGreet.Handle(a, s.greet),
		a.Job("once", century, s.countRun),
		a.Job("tick", time.Second, s.tick),
		a.JobAt("calendar", inACentury, func(context.Context, time.Time, uint64) error { return nil }),
	)
}

// inACentury is the calendar of a job that never runs in a test.
func inACentury(after time.Time) time.Time {
	return after.Add(century)
}

func startMap[T any](a *app.App, declared sharded.Declaration[T], updates ...sharded.AnyUpdate[T]) (*sharded.Map[T], error) {
	if *shards == 0 {
		return app.Map(a, declared, updates...)
	}
	store, err := diskstore.OpenIn(a.AnyNode, declared.Name())
	if err != nil {
		return nil, err
	}
	return declared.Start(a.AnyNode, sharded.Config{Placement: placement.Config{Quorum: a.Quorum, Shards: *shards}}, store, updates...)
}

// stream stays open until its context ends, as an event stream does. It makes the member write a key when it stops. Other members
// write none, because a stop of all has no quorum for that.
func (s *service) stream(w http.ResponseWriter, r *http.Request) {
	s.app.OnStop(func(ctx context.Context) error {
		return s.notes.Put(ctx, "stopped-"+s.app.ID(), &pb.Note{Text: "goodbye"}, 0)
	})
	w.Header().Set("Content-Type", "text/event-stream")
	_ = http.NewResponseController(w).Flush() // the context ends if the client has gone
	<-r.Context().Done()
}

func (s *service) countRun(ctx context.Context, _ uint64) error {
	_, err := appendText.Call(ctx, s.notes, "once", &pb.Note{Text: "+run"})
	return err
}

func (s *service) tick(ctx context.Context, _ uint64) error {
	return s.notes.Put(ctx, "tick", &pb.Note{Text: time.Now().String()}, 0)
}

func (s *service) greet(_ context.Context, greeting *pb.Note) (*pb.Note, error) {
	return &pb.Note{Text: greeting.Text + " from " + s.app.ID()}, nil
}

func (s *service) key(ctx context.Context, r *http.Request, body *pb.Note) (*pb.Note, error) {
	key := r.PathValue("key")
	switch r.Method {
	case http.MethodPut:
		return nil, s.notes.Put(ctx, key, body, 24*time.Hour)
	case http.MethodPost:
		_, err := appendText.Call(ctx, s.notes, key, body)
		return nil, err
	case http.MethodDelete:
		return nil, s.notes.Delete(ctx, key)
	}
	return s.notes.Get(ctx, key)
}

// motto confirms a write when all three members have it.
func (s *service) motto(ctx context.Context, r *http.Request, body *pb.Note) (*pb.Note, error) {
	if r.Method == http.MethodGet {
		motto, _ := s.control.Motto.Get()
		return &pb.Note{Text: motto}, nil
	}
	if err := s.control.Motto.Set(body.Text); err != nil {
		return nil, err
	}
	return nil, s.app.State.Wait(ctx, 3)
}

func (s *service) call(ctx context.Context, r *http.Request, _ *pb.Note) (*pb.Note, error) {
	return pb.PeerGreet.Call(ctx, s.app, r.PathValue("id"), &pb.Note{Text: "hello"})
}

// route is a handler that returns a note only for a GET.
type route func(ctx context.Context, r *http.Request, body *pb.Note) (*pb.Note, error)

// ServeHTTP never gives the status 504, which the clients would excuse: a planned restart leaves no write in doubt.
func (handle route) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), hung)
	defer cancel()
	var note *pb.Note
	body, err := io.ReadAll(r.Body)
	if err == nil {
		note, err = handle(ctx, r, &pb.Note{Text: string(body)})
	}
	switch {
	case errors.Is(err, sharded.ErrNotFound):
		w.WriteHeader(http.StatusNotFound)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case note == nil:
		w.WriteHeader(http.StatusNoContent)
	default:
		_, _ = io.WriteString(w, note.Text)
	}
}
