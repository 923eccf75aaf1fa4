package snippets_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the code of docs/guides/map-indexes.md.

type Text = wire.StringValue

// directory has users, each with a name that no other has.
type directory struct {
	users  *sharded.Map[Text] // the name of each ID, or an empty one
	claims *sharded.Map[Text] // the ID that has last wanted each name
}

var errTaken = hearsay.WithCode(errors.New("the name is taken"), http.StatusConflict)

// setName gives a name to a user who exists.
func (d directory) setName(ctx context.Context, id, name string) error {
	return d.users.Modify(ctx, id, func(user *sharded.Item[Text]) error {
		if user.Value == nil {
			return sharded.ErrNotFound
		}
		user.Value.Value, user.TTL = name, 0
		return d.claim(ctx, id, name)
	})
}

// claim takes the claim to a name, unless the previous claimant has that name.
func (d directory) claim(ctx context.Context, id, name string) error {
	return d.claims.Modify(ctx, name, func(claim *sharded.Item[Text]) error {
		previous := claim.Value
		claim.Value = &Text{Value: id}
		if previous == nil || previous.Value == id {
			return nil
		}
		return d.users.Modify(ctx, previous.Value, func(rival *sharded.Item[Text]) error {
			if rival.Value.GetValue() == name {
				return errTaken
			}
			return nil // the rival's record gets a new version
		})
	})
}

// addUser creates a user with a name. After a failure, the empty record expires.
func (d directory) addUser(ctx context.Context, id, name string) error {
	if _, err := d.users.Create(ctx, id, &Text{}, time.Minute); err != nil {
		return err
	}
	return d.setName(ctx, id, name)
}

// teams has the team of each user, and an index with a key TEAM/ID for each.
type teams struct{ ofUser, index *sharded.Map[Text] }

func (t teams) join(ctx context.Context, id, team string) error {
	if err := t.index.Put(ctx, team+"/"+id, &Text{Value: id}, 0); err != nil {
		return err
	}
	return t.ofUser.Put(ctx, id, &Text{Value: team}, 0)
}

func (t teams) members(ctx context.Context, team string) (ids []string, _ error) {
	for item, err := range t.index.Range(ctx, sharded.Keys{Prefix: team + "/"}) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, item.Value.Value)
	}
	records, err := t.ofUser.GetMany(ctx, ids)
	return slices.DeleteFunc(ids, func(id string) bool { return records[id].GetValue() != team }), err
}

// startPairs starts a cluster with two maps.
func startPairs(t *testing.T, seed uint64) (*site, map[*sim.Node]directory) {
	pairs := map[*sim.Node]directory{}
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, func(a *app.App) (http.Handler, error) {
		users, err := app.Map(a, sharded.Declare[Text]("users"))
		claims, claimsErr := app.Map(a, sharded.Declare[Text]("claims"))
		pairs[a.AnyNode.(*sim.Node)] = directory{users, claims}
		return nil, errors.Join(err, claimsErr)
	})
	return &site{Cluster: c.Cluster, t: t}, pairs
}

// Three members race for each of many names, and one crashes in the middle.
func TestSimulatedNameHasOneUserAndIsNeverStuck(t *testing.T) {
	testenv.Slow(t)
	const names = 60
	s, directories := startPairs(t, testenv.Seed(1))
	ctx, first := context.Background(), s.Node("n0")
	for _, n := range s.Nodes() {
		for i := range names {
			n.After(time.Duration(i)*time.Millisecond+time.Duration(n.Rand().Int64N(int64(5*time.Millisecond))), func() {
				n.Go(func() { _ = directories[n].addUser(ctx, fmt.Sprint(n.ID(), "-", i), fmt.Sprint(i)) })
			})
		}
	}
	s.At(s.Now()+names*time.Millisecond*2/3, s.Node("n2").Crash)
	s.must(s.Run(time.Minute))
	d, holders := directories[first], map[string]int{}
	s.must(s.on(first, func() (failure error) {
		for i := range names {
			if err := d.addUser(ctx, fmt.Sprint("late-", i), fmt.Sprint(i)); !errors.Is(err, errTaken) {
				failure = errors.Join(failure, err)
			}
		}
		for user, err := range d.users.All(ctx) {
			holders[user.Value.GetValue()]++
			failure = errors.Join(failure, err)
		}
		return failure
	}))
	for i := range names {
		if holders[fmt.Sprint(i)] != 1 {
			t.Errorf("the name %d has %d users", i, holders[fmt.Sprint(i)])
		}
	}
}

// A user has the claim, and stalls before the last write, until another has taken the name.
func TestSimulatedLateWriteGetsNoName(t *testing.T) {
	testenv.Slow(t)
	s, directories := startPairs(t, testenv.Seed(1))
	ctx, n := context.Background(), s.Node("n0")
	d := directories[n]
	s.must(s.on(n, func() error {
		version, err := d.users.PutIf(ctx, "slow", &Text{}, 0, 0)
		err = errors.Join(err, d.claim(ctx, "slow", "ada"), d.addUser(ctx, "quick", "ada"))
		if _, late := d.users.PutIf(ctx, "slow", &Text{Value: "ada"}, 0, version); !errors.Is(late, sharded.ErrConflict) {
			t.Errorf("the late write gives %v", late)
		}
		return err
	}))
}

func TestSimulatedIndexSkipsStaleKeys(t *testing.T) {
	testenv.Slow(t)
	s, pairs := startPairs(t, testenv.Seed(1))
	ctx, n := context.Background(), s.Node("n0")
	all := teams{pairs[n].users, pairs[n].claims}
	s.must(s.on(n, func() error {
		crashed := all.index.Put(ctx, "red/cy", &Text{Value: "cy"}, 0)
		joined := errors.Join(all.join(ctx, "ada", "red"), all.join(ctx, "bob", "red"), all.join(ctx, "bob", "blue"))
		ids, err := all.members(ctx, "red")
		if !slices.Equal(ids, []string{"ada"}) {
			t.Errorf("the team has %q", ids)
		}
		return errors.Join(crashed, joined, err)
	}))
}

// start serves links. It is for the test in docs/guides/testing.md.
func start(a *app.App) (http.Handler, error) {
	links, err := app.Map(a, sharded.Declare[Text]("links"))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		defer cancel()
		if r.Method == http.MethodPut {
			_ = links.Put(ctx, r.URL.Path, &Text{Value: r.FormValue("url")}, 0)
		} else if link, err := links.Get(ctx, r.URL.Path); err == nil {
			http.Redirect(w, r, link.Value, http.StatusFound)
		}
	}), err
}

func TestLinkSurvivesACrash(t *testing.T) {
	apptest.Run(t, 3, start, func(t *testing.T, c *apptest.Members) {
		c.Do("n0", httptest.NewRequest("PUT", "/l/go?url=https://go.dev", nil))
		c.Crash("n0")
		if got := c.Do("n1", httptest.NewRequest("GET", "/l/go", nil)); got.Code != http.StatusFound {
			t.Errorf("n1 answers %d", got.Code)
		}
	})
}
