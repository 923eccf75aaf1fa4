package apptest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// release returns a start function whose handler writes to a map, and answers with the version.
func release(version string, note func(event string)) func(*app.App) (http.Handler, error) {
	return func(a *app.App) (http.Handler, error) {
		note("start " + a.ID() + " " + version)
		a.OnStop(func(context.Context) error { note("stop " + a.ID() + " " + version); return nil })
		notes, err := app.Map(a, notesMap)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := notes.Put(r.Context(), r.URL.Path, &wire.StringValue{}, 0); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
			fmt.Fprint(w, version)
		}), err
	}
}

func TestSimulatedRolloutAndBack(t *testing.T) {
	testenv.Slow(t)
	ignore := func(string) {}
	startOld, startNew := release("old", ignore), release("new", ignore)
	seed := testenv.Seed(1)
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, startOld)
	traffic := func(id string) {
		if response := c.Do(id, httptest.NewRequest("PUT", "/note", nil)); response.Code != http.StatusOK {
			t.Fatalf("%s answers %d %s", id, response.Code, response.Body)
		}
	}
	c.Rollout(startNew, traffic, "n0") // one member first
	c.Rollout(startNew, traffic, "n1", "n2")
	c.Rollout(startOld, traffic) // and all the way back
	wantVersions(t, c, "old old old")
}

func wantVersions(t *testing.T, c *apptest.Cluster, want string) {
	t.Helper()
	var versions []string
	for _, n := range c.Nodes() {
		versions = append(versions, c.Do(n.ID(), httptest.NewRequest("PUT", "/note", nil)).Body.String())
	}
	if got := strings.Join(versions, " "); got != want {
		t.Errorf("the members run %q, want %q", got, want)
	}
}

func TestSimulatedRolloutTakesOneMemberAtATime(t *testing.T) {
	testenv.Slow(t)
	var events []string
	note := func(event string) { events = append(events, event) }
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, release("old", note))
	c.Rollout(release("canary", note), nil, "n1")
	c.Node("n1").Restart()
	must(t, c.Until(func() bool { return hearsay.Ready(c.Node("n1")) == nil }, time.Minute))
	wantVersions(t, c, "old canary old")

	events = nil
	askedWithout := map[string]bool{}
	c.Rollout(release("new", note), func(string) {
		var away []string
		for _, n := range c.Nodes() {
			if !n.Running() || hearsay.Ready(n) != nil {
				away = append(away, n.ID())
			}
		}
		askedWithout[strings.Join(away, " ")] = true
	})
	want := []string{"stop n0 old", "start n0 new", "stop n1 canary", "start n1 new", "stop n2 old", "start n2 new"}
	if !slices.Equal(events, want) {
		t.Errorf("got %q, want %q", events, want)
	}
	c.Add("n3")
	wantVersions(t, c, "new new new new")
	if got := slices.Sorted(maps.Keys(askedWithout)); !slices.Equal(got, []string{"", "n0", "n1", "n2"}) {
		t.Errorf("the members that were not ready during requests are %q", got)
	}
}

// fatalTest turns Fatalf into a panic with the message.
type fatalTest struct{ testing.TB }

func (fatalTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestSimulatedRolloutFailsTheTest(t *testing.T) {
	start := func(a *app.App) (http.Handler, error) {
		a.OnStop(func(context.Context) error { return errors.New("the buffer was not saved") })
		return nil, nil
	}
	for id, want := range map[string]string{"n0": "the buffer was not saved", "n9": "is no member"} {
		t.Run(id, func(t *testing.T) {
			c := apptest.Simulate(fatalTest{t}, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, start)
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the failure is %q, want %q", got, want)
				}
			}()
			c.Rollout(start, nil, id)
		})
	}
}
