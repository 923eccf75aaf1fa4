package placement_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// member is a node with a replica for placements.
type member struct {
	*hearsay.Node
	replica *hearsayv1.PlacementStateReplica
	log     *journal
}

// journal has the lines of a logger.
type journal struct {
	mu    sync.Mutex
	lines []string
}

func (j *journal) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, string(line))
	return len(line), nil
}

// about returns the lines that contain a text.
func (j *journal) about(text string) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.lines), func(line string) bool { return !strings.Contains(line, text) })
}

func (m member) open(t *testing.T, config placement.Config) *placement.Shards {
	t.Helper()
	shards, err := placement.Start(m.Node, config)
	if err != nil {
		t.Fatal(err)
	}
	return shards
}

// withMembers runs a test in virtual time, with nodes that have joined. The role of each node is
// its ID.
func withMembers(t *testing.T, ids string, run func(t *testing.T, members []member)) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		var driver sync.WaitGroup
		driver.Go(func() { _ = memory.Drive(ctx, network, time.Millisecond) })
		defer driver.Wait()
		defer cancel()
		var members []member
		for _, id := range strings.Fields(ids) {
			log := &journal{}
			config := hearsay.Config{
				NodeID: id, Cluster: "test", Transport: memory.Config{Network: network}, Roles: []string{id},
				Logger: slog.New(slog.NewTextHandler(log, nil)),
			}
			if len(members) > 0 {
				config.Seeds = []string{members[0].LocalAddr().String()}
			}
			n, err := hearsay.Start(ctx, config)
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			replica, err := hearsay.Attach(n, hearsayv1.NewPlacementStateReplica())
			if err != nil {
				t.Fatal(err)
			}
			if err := n.WaitJoined(t.Context()); err != nil {
				t.Fatal(err)
			}
			members = append(members, member{n, replica, log})
		}
		run(t, members)
	})
}

// awaitOwners waits until exactly these members own shards.
func awaitOwners(t *testing.T, shards *placement.Shards, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	owners := make([][]string, shards.Table().Shards())
	var got []string
	for change := range shards.Changes(ctx) {
		owners[change.Shard] = change.To
		got = slices.Compact(slices.Sorted(slices.Values(slices.Concat(owners...))))
		if slices.Equal(got, want) {
			return
		}
	}
	t.Fatalf("the owners are %q, want %q", got, want)
}

func TestShardsFollowMembers(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		var all []*placement.Shards
		for _, m := range members {
			all = append(all, m.open(t, placement.Config{Shards: 64}))
		}
		for _, shards := range all {
			awaitOwners(t, shards, "a", "b", "c")
		}
		if a, b := all[0], all[1]; a.Epoch() != b.Epoch() || a.Owner([]byte("key")) != b.Owner([]byte("key")) {
			t.Error("two members have different owners")
		}
		if err := members[1].SetHealth(hearsay.HealthUnhealthy); err != nil {
			t.Fatal(err)
		}
		if err := all[1].WaitDrained(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitOwners(t, all[0], "a", "c")
		all[2].Close()
		all[2].Close()
		awaitOwners(t, all[0], "a")
		if owner := all[2].Owner(nil); owner != "" {
			t.Errorf("after Close, the owner is %q, want none", owner)
		}
		members[2].open(t, placement.Config{Shards: 64})
		awaitOwners(t, all[0], "a", "c")
	})
}

func TestRealNodesHoldShards(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		var all []*placement.Shards
		for _, m := range members {
			all = append(all, m.open(t, placement.Config{Shards: 64, Quorum: startGroup(t, m.Node, 3)}))
		}
		for _, shards := range all {
			for table := range shards.Tables(t.Context()) { // wakes when this member takes shards
				isHeld := false
				for shard := range table.Shards() {
					isHeld = isHeld || shards.HoldsShard(shard)
				}
				if isHeld {
					break
				}
			}
		}
		<-time.After(time.Second)
		for shard := range 64 {
			holders := 0
			for _, shards := range all {
				if shards.Fence(shard) > 0 {
					holders++
				}
			}
			if holders != 1 {
				t.Errorf("shard %d has %d holders", shard, holders)
			}
		}
		members[0].Close()
		if all[0].Holds([]byte("key")) || all[0].Fence(0) > 0 {
			t.Error("a node holds shards after its end")
		}
	})
}

// watchedTransport calls onClose when its node has stopped, and before the node's libraries hear of that.
type watchedTransport struct {
	transport.Transport
	opener  transport.Opener
	onClose func()
}

func (w *watchedTransport) Open(local transport.LocalNode) (_ transport.Transport, err error) {
	w.Transport, err = w.opener.Open(local)
	return w, err
}

func (w *watchedTransport) Close() error {
	w.onClose()
	return w.Transport.Close()
}

func TestLeasesEndWithTheNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		watched := &watchedTransport{opener: memory.Config{Network: network}}
		n, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Transport: watched})
		if err != nil {
			t.Fatal(err)
		}
		shards := member{Node: n}.open(t, placement.Config{Shards: 1, Quorum: startGroup(t, n, 1)})
		for range shards.Tables(t.Context()) {
			if shards.HoldsShard(0) {
				break
			}
		}
		holds := true
		watched.onClose = func() { holds = shards.HoldsShard(0) }
		if n.Close(); holds {
			t.Error("the node holds its shard after it has stopped")
		}
	})
}

func TestChangesEndWithNode(t *testing.T) {
	withMembers(t, "a", func(t *testing.T, members []member) {
		shards := members[0].open(t, placement.Config{Shards: 8, Copies: 2})
		var changes []placement.Change
		for change := range shards.Changes(t.Context()) {
			if changes = append(changes, change); len(changes) == 8 {
				members[0].Close()
			}
		}
		if len(changes) != 16 {
			t.Fatalf("got %d changes, want 8 when the node joins and 8 when it ends", len(changes))
		}
		for i, c := range changes {
			if i < 8 && (len(c.From) != 0 || !slices.Equal(c.To, []string{"a"}) || c.Missing != 1) {
				t.Errorf("got %+v, want a as the new owner, and 1 missing copy", c)
			}
			if i >= 8 && (!slices.Equal(c.From, []string{"a"}) || len(c.To) != 0 || c.Missing != 2) {
				t.Errorf("got %+v, want no owner after the end of the node", c)
			}
		}
	})
}

func TestFilterSelectsOwners(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		var shards *placement.Shards
		for _, m := range members {
			shards = m.open(t, placement.Config{Name: "leader", Shards: 1, Filter: placement.Role("b")})
		}
		awaitOwners(t, shards, "b")
		metadata := members[0].Metadata()
		if err := errors.Join(metadata.SetRoles([]string{"b"}), members[1].Metadata().SetRoles(nil)); err != nil {
			t.Fatal(err)
		}
		awaitOwners(t, shards, "a")
		if err := metadata.SetRoles(nil); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		if owner := shards.Owner(nil); owner != "" {
			t.Errorf("the owner is %q, but the filter excludes all members", owner)
		}
	})
}

func TestMismatchNamesFieldAndMember(t *testing.T) {
	withMembers(t, "a b", func(t *testing.T, members []member) {
		found := make(chan placement.Mismatch, 10)
		report := func(m placement.Mismatch) { found <- m }
		members[0].open(t, placement.Config{Shards: 64, OnMismatch: report})
		members[1].open(t, placement.Config{Shards: 128, Copies: 2, Weight: 7, Filter: placement.Role("b")})
		for _, want := range []string{
			`placement "": b has Shards 128, and this node has 64`,
			`placement "": b has Copies 2, and this node has 1`,
			`placement "": b has Filter "role b", and this node has ""`,
		} {
			if got := (<-found).String(); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		if err := members[1].SetHealth(hearsay.HealthDegraded); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		if len(found) > 0 {
			t.Errorf("reported again: %v", <-found)
		}
	})
}

// Without OnMismatch, the log has one line for each field and member.
func TestMismatchIsLogged(t *testing.T) {
	withMembers(t, "a b", func(t *testing.T, members []member) {
		members[0].open(t, placement.Config{Name: "jobs", Shards: 64})
		members[1].open(t, placement.Config{Name: "jobs", Shards: 128, Copies: 2})
		<-time.After(time.Second)
		if err := members[1].SetHealth(hearsay.HealthDegraded); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		for i, m := range members {
			lines := m.log.about("placement settings differ")
			if len(lines) != 2 {
				t.Errorf("%s has %d lines, want 2: %q", m.ID(), len(lines), lines)
			}
			want := []string{"placement=jobs member=b field=Shards here=64 there=128", "placement=jobs member=a field=Copies here=2 there=1"}[i]
			want += " finding=settings_differ"
			if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, want) && strings.Contains(line, "node="+m.ID()) }) {
				t.Errorf("%s has no line with %q: %q", m.ID(), want, lines)
			}
		}
	})
}

func TestStartReportsMistakes(t *testing.T) {
	withMembers(t, "a", func(t *testing.T, members []member) {
		a := members[0]
		a.open(t, placement.Config{Name: "used", Shards: 1})
		_, err := placement.Start(a.Node, placement.Config{
			Name: strings.Repeat("x", 65), Copies: -1, Weight: 1001, Handover: -1,
			Filter: placement.Filter{Name: "only"},
		})
		for _, field := range []string{"Name", "Shards", "Copies", "Weight", "Handover", "Filter"} {
			if !strings.Contains(fmt.Sprint(err), field+" ") {
				t.Errorf("the error does not name %s: %v", field, err)
			}
		}
		valid := placement.Config{Name: "used", Shards: 1}
		if _, err := placement.Start(a.Node, valid); !errors.Is(err, placement.ErrOpen) {
			t.Errorf("got %v, want ErrOpen", err)
		}
		a.Close()
		if _, err := placement.Start(a.Node, valid); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
	})
}

func TestNewTableReportsMistakes(t *testing.T) {
	_, err := placement.NewTable(0, 17, []placement.Member{{ID: "a", Weight: -1}, {ID: "b"}, {ID: "b", Weight: 1}})
	for _, part := range []string{"Shards is 0", "Copies is 17", `"a": Weight is -1`, `"b" is listed twice`} {
		if !strings.Contains(fmt.Sprint(err), part) {
			t.Errorf("the error does not contain %q: %v", part, err)
		}
	}
}

func TestInspectReturnsTheTablesOfTheMembers(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		configs := []placement.Config{
			{Shards: 64, Copies: 2},
			{Name: "by role", Shards: 8, Filter: placement.Role("b")},
			{Name: "by name", Shards: 8, Filter: placement.Filter{Name: "not a", Accept: func(c placement.Candidate) bool { return c.ID != "a" }}},
		}
		var all []*placement.Shards
		for _, m := range members[1:] {
			for _, config := range configs {
				all = append(all, m.open(t, config))
			}
		}
		awaitOwners(t, all[0], "b", "c")
		awaitOwners(t, all[1], "b")
		if _, err := members[0].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		huge := &hearsayv1.PlacementSettings{Rule: 1, Shards: 1 << 20, Copies: 16}
		if err := members[1].replica.SetPlacementsEntry("a huge one", huge); err != nil {
			t.Fatal(err)
		}
		if _, err := members[1].WaitConverged(t.Context()); err != nil {
			t.Fatal(err)
		}
		tables, err := placement.Inspect(members[0].Node)
		if err != nil || len(tables) != 2 {
			t.Fatalf("%d tables, want 2, %v", len(tables), err)
		}
		for i, config := range configs[:2] {
			if got := tables[config.Name]; got == nil || got.Epoch() != all[i].Epoch() || got.Owner([]byte("key")) != all[i].Owner([]byte("key")) {
				t.Errorf("placement %q differs", config.Name)
			}
		}
		members[0].Close()
		if _, err := placement.Inspect(members[0].Node); !errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("after the end of the node: %v", err)
		}
	})
}
