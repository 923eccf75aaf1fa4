package snippets_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	pb "github.com/hearsay-gossip/hearsay/docs/snippets/internal/gen"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the code of docs/guides/sharded-map.md.

type Session = pb.Session

func startSessions(node hearsay.AnyNode) (*sharded.Map[Session], io.Closer, error) {
	if _, err := quorum.Start(node, quorum.Config{Expect: 3}); err != nil {
		return nil, nil, err
	}
	store, err := diskstore.OpenIn(node, pb.SessionMap.Name())
	if err != nil {
		return nil, nil, err
	}
	sessions, err := pb.SessionMap.Start(node, sharded.Config{}, store)
	if err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	return sessions, store, nil
}

func logIn(ctx context.Context, sessions *sharded.Map[Session], token, user string) error {
	return sessions.Put(ctx, token, &Session{Value: user}, 24*time.Hour)
}

func isLoggedIn(ctx context.Context, sessions *sharded.Map[Session], token string) (bool, error) {
	_, err := sessions.Get(ctx, token)
	if errors.Is(err, sharded.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func logInAll(ctx context.Context, sessions *sharded.Map[Session], byToken map[string]*Session) error {
	return sessions.PutMany(ctx, byToken, 24*time.Hour)
}

func logOutEverywhere(ctx context.Context, sessions *sharded.Map[Session], user string) error {
	for item, err := range sessions.All(ctx) {
		if err == nil && item.Value.Value == user {
			err = sessions.Delete(ctx, item.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rename changes the user of a session, and keeps its time to live.
func rename(ctx context.Context, sessions *sharded.Map[Session], token, user string) error {
	return sessions.Modify(ctx, token, func(item *sharded.Item[Session]) error {
		if item.Value == nil {
			return sharded.ErrNotFound
		}
		item.Value.Value = user
		return nil
	})
}

// tokensOf returns a page of a tenant's tokens. after is the last token of the previous page, or empty.
func tokensOf(ctx context.Context, sessions *sharded.Map[Session], tenant, after string) (tokens []string, _ error) {
	for item, err := range sessions.Range(ctx, sharded.Keys{Prefix: tenant + "/", After: after, Limit: 100}) {
		if err != nil {
			return nil, err
		}
		tokens = append(tokens, item.Key)
	}
	return tokens, nil
}

func sessionRoutes(node hearsay.AnyNode, sessions *sharded.Map[Session]) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /sessions/{token}", app.JSON(func(_ http.ResponseWriter, r *http.Request, _ *wire.Empty) (*Session, error) {
		return sessions.Get(r.Context(), r.PathValue("token"))
	}))
	mux.Handle("PUT /sessions/{token}", app.JSON(func(_ http.ResponseWriter, r *http.Request, body *Session) (*wire.Empty, error) {
		return nil, sessions.Put(r.Context(), r.PathValue("token"), body, time.Hour)
	}))
	mux.HandleFunc("GET /logouts/{tenant}", func(w http.ResponseWriter, r *http.Request) {
		app.ServeEvents(node, w, r, func(ctx context.Context, send func(app.Event) error) error {
			for change, err := range sessions.Changes(ctx, r.PathValue("tenant")+"/") {
				if err == nil && change.Removed {
					_ = send(app.Event{Data: change.Key}) // a failure ends ctx, and so the loop
				}
			}
			return nil
		})
	})
	return mux
}

func stopSessions(ctx context.Context, node hearsay.AnyNode, store io.Closer) error {
	return errors.Join(node.Drain(ctx), node.LeaveAndWait(ctx), store.Close())
}

func backUp(ctx context.Context, sessions *sharded.Map[Session], path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = sessions.Export(ctx, file)
	return errors.Join(err, file.Sync(), file.Close())
}

func TestSessionsSurviveRestartsOfAllAndAPartition(t *testing.T) {
	testenv.Long(t)
	s, ctx := startSite(t), context.Background()
	a, b, c := s.Node("n0"), s.Node("n1"), s.Node("n2")
	s.must(s.on(a, func() error {
		return errors.Join(logIn(ctx, s.maps[a], "t1", "ada"), logInAll(ctx, s.maps[a], map[string]*Session{"t2": {Value: "bob"}}))
	}))
	s.want(b, "t2", true)

	s.Split([]*sim.Node{a})
	s.must(s.on(b, func() error { return s.maps[b].Delete(ctx, "t2") }))
	if err := s.on(a, func() error { _, err := isLoggedIn(ctx, s.maps[a], "t2"); return err }); err == nil {
		t.Error("the minority side answers")
	}

	// After a power cut, the member with the stale disk returns, and one of the two others.
	for _, n := range s.Nodes() {
		n.Crash()
	}
	s.Heal()
	a.Start()
	b.Start()
	s.want(a, "t1", true)
	s.want(a, "t2", false)
	c.Start()
	s.must(s.Run(10 * time.Second))

	backup := filepath.Join(t.TempDir(), "backup")
	s.must(s.on(c, func() error { return errors.Join(backUp(ctx, s.maps[c], backup), s.maps[c].Delete(ctx, "t1")) }))
	file, err := os.Open(backup)
	s.must(err)
	defer file.Close()
	s.must(s.on(b, func() error { _, err := s.maps[b].Import(ctx, file); return err }))

	for _, n := range s.Nodes() {
		s.must(s.on(n, func() error { return stopSessions(n.Context(25*time.Second), n, s.stores[n]) }))
	}
	for _, n := range s.Nodes() {
		n.Start()
	}
	s.want(c, "t1", true)
	s.want(c, "t2", false)
	s.must(s.on(a, func() error { return logOutEverywhere(ctx, s.maps[a], "ada") }))
	s.want(c, "t1", false)
}

func TestSessionsOfATenant(t *testing.T) {
	testenv.Long(t)
	s, ctx := startSite(t), context.Background()
	a, b := s.Node("n0"), s.Node("n1")
	var tokens []string
	routes, logouts, session := sessionRoutes(b, s.maps[b]), httptest.NewRecorder(), httptest.NewRecorder()
	b.Go(func() { routes.ServeHTTP(logouts, httptest.NewRequest("GET", "/logouts/acme", nil)) })
	s.must(s.on(a, func() (err error) {
		err = logInAll(ctx, s.maps[a], map[string]*Session{"acme/1": {}, "acme/2": {}, "acme/3": {}, "other/1": {}})
		if err = errors.Join(err, rename(ctx, s.maps[a], "acme/2", "ada"), rename(ctx, s.maps[a], "other/1", "ada")); err == nil {
			tokens, err = tokensOf(ctx, s.maps[a], "acme", "acme/1")
		}
		return err
	}))
	b.Go(func() { routes.ServeHTTP(session, httptest.NewRequest("GET", "/sessions/acme%2F2", nil)) })
	if s.must(s.Run(time.Second)); session.Body.String() != `{"value":"ada"}`+"\n" {
		t.Errorf("the session is %q", session.Body)
	}
	s.must(s.on(a, func() error { return logOutEverywhere(ctx, s.maps[a], "ada") }))
	if s.must(s.Run(time.Second)); !slices.Equal(tokens, []string{"acme/2", "acme/3"}) || logouts.Body.String() != "data: acme/2\n\n" {
		t.Errorf("the page has %q, and %q have ended", tokens, logouts.Body)
	}
}

// site is a simulated cluster that keeps sessions.
type site struct {
	*sim.Cluster
	t      *testing.T
	maps   map[*sim.Node]*sharded.Map[Session]
	stores map[*sim.Node]io.Closer
}

func startSite(t *testing.T) *site {
	s := &site{t: t, maps: map[*sim.Node]*sharded.Map[Session]{}, stores: map[*sim.Node]io.Closer{}}
	var err error
	s.Cluster, err = sim.New(sim.Options{
		Nodes: 3, SeedNodes: 3, Seed: testenv.Seed(1), Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
		Main: func(n *sim.Node) (err error) {
			s.maps[n], s.stores[n], err = startSessions(n)
			return err
		},
	})
	s.must(err)
	t.Cleanup(s.Close)
	s.must(s.Run(15 * time.Second))
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// on calls f on a node, and runs the simulation until it returns.
func (s *site) on(n *sim.Node, f func() error) (err error) {
	s.t.Helper()
	s.must(s.Run(0))
	isDone := false
	n.Go(func() { err, isDone = f(), true })
	s.must(s.Until(func() bool { return isDone }, time.Minute))
	return err
}

func (s *site) want(n *sim.Node, token string, want bool) {
	s.t.Helper()
	var got bool
	s.must(s.on(n, func() (err error) { got, err = isLoggedIn(context.Background(), s.maps[n], token); return err }))
	if got != want {
		s.t.Errorf("%s is logged in: %v, want %v", token, got, want)
	}
}
