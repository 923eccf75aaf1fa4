package snippets_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	pb "github.com/hearsay-gossip/hearsay/docs/snippets/internal/gen"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the code of docs/guides/map-indexes.md.

// directory has users by their IDs.
type directory struct {
	users  *sharded.Map[pb.User]
	teams  *sharded.Map[wire.Empty] // the index: a key TEAM/ID for each user
	emails *sharded.Unique[pb.User]
}

func openDirectory(a *app.App) (directory, error) {
	users, usersErr := app.Map(a, pb.UserMap)
	teams, teamsErr := app.Map(a, sharded.Declare[wire.Empty]("teams"))
	claims, claimsErr := app.Map(a, sharded.Declare[wire.StringValue]("emails"))
	if err := errors.Join(usersErr, teamsErr, claimsErr); err != nil {
		return directory{}, err
	}
	emails, err := sharded.NewUnique(users, claims, (*pb.User).GetEmail)
	return directory{users, teams, emails}, err
}

// index claims the email of a user, and adds the user to the index. It runs before Modify writes the item.
func (d directory) index(ctx context.Context, item *sharded.Item[pb.User]) error {
	if err := d.emails.Claim(ctx, item); err != nil {
		return err
	}
	return d.teams.Put(ctx, item.Value.Team+"/"+item.Key, &wire.Empty{}, 0)
}

// change edits a user who exists.
func (d directory) change(ctx context.Context, id string, edit func(*pb.User)) error {
	return d.users.Modify(ctx, id, func(item *sharded.Item[pb.User]) error {
		if item.Value == nil {
			return sharded.ErrNotFound
		}
		edit(item.Value)
		return d.index(ctx, item)
	})
}

func (d directory) add(ctx context.Context, id string, user *pb.User) error {
	return d.users.Modify(ctx, id, func(item *sharded.Item[pb.User]) error {
		if item.Value != nil {
			return hearsay.WithCode(errors.New("the user exists"), http.StatusConflict)
		}
		item.Value = user
		return d.index(ctx, item)
	})
}

// list serves GET /users?team=TEAM&after=ID, as app.JSON(d.list). Both parameters are optional.
func (d directory) list(_ http.ResponseWriter, r *http.Request, _ *wire.Empty) (*pb.UserPage, error) {
	keys := sharded.Keys{After: r.FormValue("after"), Limit: 100}
	items := d.users.Range(r.Context(), keys)
	if team := r.FormValue("team"); team != "" {
		items = d.users.RangeBy(r.Context(), d.teams, (*pb.User).GetTeam, team, keys)
	}
	page := &pb.UserPage{}
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		page.LastID = item.Key
		page.Users = append(page.Users, *item.Value)
	}
	return page, nil
}

// startDirectories starts a cluster, and returns the directory of each member.
func startDirectories(t *testing.T) (*site, map[*sim.Node]directory) {
	directories := map[*sim.Node]directory{}
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (_ http.Handler, err error) {
		directories[a.AnyNode.(*sim.Node)], err = openDirectory(a)
		return nil, err
	})
	return &site{Cluster: c.Cluster, t: t}, directories
}

// Three members race for each of many emails, and one crashes in the middle.
func TestSimulatedEmailHasOneUserAndIsNeverStuck(t *testing.T) {
	testenv.Slow(t)
	const emails = 60
	s, directories := startDirectories(t)
	ctx, first := context.Background(), s.Node("n0")
	user := func(i int) *pb.User { return &pb.User{Email: fmt.Sprint(i), Team: "red"} }
	for _, n := range s.Nodes() {
		for i := range emails {
			n.After(time.Duration(i)*time.Millisecond+time.Duration(n.Rand().Int64N(int64(5*time.Millisecond))), func() {
				n.Go(func() { _ = directories[n].add(ctx, fmt.Sprint(n.ID(), "-", i), user(i)) })
			})
		}
	}
	s.At(s.Now()+emails*time.Millisecond*2/3, s.Node("n2").Crash)
	s.must(s.Run(time.Minute))
	d, holders, listed := directories[first], map[string]int{}, 0
	s.must(s.on(first, func() (failure error) {
		for i := range emails {
			if err := d.add(ctx, fmt.Sprint("late-", i), user(i)); !errors.Is(err, sharded.ErrTaken) {
				failure = errors.Join(failure, err)
			}
			_, err := d.emails.Get(ctx, fmt.Sprint(i))
			failure = errors.Join(failure, err)
		}
		for item, err := range d.users.All(ctx) {
			holders[item.Value.GetEmail()]++
			failure = errors.Join(failure, err)
		}
		page, err := d.list(nil, httptest.NewRequest("GET", "/users?team=red", nil), nil)
		listed = len(page.GetUsers())
		return errors.Join(failure, err)
	}))
	if len(holders) != emails {
		t.Errorf("the users have %d different emails", len(holders))
	}
	for i := range emails {
		if holders[fmt.Sprint(i)] != 1 {
			t.Errorf("the email %d has %d users", i, holders[fmt.Sprint(i)])
		}
	}
	if listed != emails {
		t.Errorf("the index finds %d users", listed)
	}
}

func TestSimulatedDirectoryFollowsChanges(t *testing.T) {
	testenv.Slow(t)
	s, directories := startDirectories(t)
	ctx, n := context.Background(), s.Node("n0")
	d := directories[n]
	s.must(s.on(n, func() error {
		err := errors.Join(
			d.add(ctx, "1", &pb.User{Email: "ada", Team: "red"}),
			d.add(ctx, "2", &pb.User{Email: "bob", Team: "red"}),
			d.change(ctx, "2", func(user *pb.User) { user.Email, user.Team = "rob", "blue" }),
		)
		if err := d.add(ctx, "3", &pb.User{Email: "ada", Team: "red"}); !errors.Is(err, sharded.ErrTaken) {
			t.Errorf("a second user with an email gives %v", err)
		}
		if err := d.add(ctx, "1", &pb.User{Email: "cy"}); hearsay.CodeOf(err) != http.StatusConflict {
			t.Errorf("a second user with an ID gives %v", err)
		}
		if err := d.change(ctx, "3", func(*pb.User) {}); !errors.Is(err, sharded.ErrNotFound) {
			t.Errorf("the change of a user who was refused gives %v", err)
		}
		if _, err := d.emails.Get(ctx, "bob"); !errors.Is(err, sharded.ErrNotFound) {
			t.Errorf("a former email gives %v", err)
		}
		for query, want := range map[string]string{
			"team=red": `{"users":[{"email":"ada","team":"red"}],"lastId":"1"}`,
			"after=1":  `{"users":[{"email":"rob","team":"blue"}],"lastId":"2"}`,
			"after=2":  `{}`,
		} {
			page := httptest.NewRecorder()
			app.JSON(d.list).ServeHTTP(page, httptest.NewRequest("GET", "/users?"+query, nil))
			if page.Body.String() != want+"\n" {
				t.Errorf("%s gives %s", query, page.Body)
			}
		}
		return errors.Join(err, d.add(ctx, "3", &pb.User{Email: "bob"}))
	}))
}

type Text = wire.StringValue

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
