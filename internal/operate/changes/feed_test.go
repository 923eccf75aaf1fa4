package changes

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/synthetic"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// rig is a feed of a node that sees one other member, m, with the role web.
type rig struct {
	*testing.T
	node *synthetic.Node
	feed *Feed
	m    hearsay.Member
}

func inRig(t *testing.T, filter members.Filter, test func(r *rig)) {
	testenv.Virtual(t, func(t *testing.T) {
		r := &rig{T: t, node: synthetic.Start(t, 1), m: synthetic.Member(0)}
		r.publish(web)
		var err error
		if r.feed, err = Follow(t.Context(), r.node, filter); err != nil {
			t.Fatal(err)
		}
		test(r)
	})
}

func web(m *hearsay.Metadata) { m.Roles = []string{"web"} }

func publish(t testing.TB, node *synthetic.Node, m hearsay.Member, write func(*hearsay.Metadata)) {
	written := hearsayv1.NewMetadataReplica()
	if err := written.Update(write); err != nil {
		t.Fatal(err)
	}
	node.Publish(m, written)
}

func (r *rig) publish(write func(*hearsay.Metadata)) {
	publish(r, r.node, r.m, write)
	synctest.Wait()
}

func (r *rig) set(change func(*hearsay.Member)) {
	change(&r.m)
	r.node.Set(r.m)
	synctest.Wait()
}

func (r *rig) status(s hearsay.Status) { r.set(func(m *hearsay.Member) { m.Status = s }) }

// want takes the changes, and compares their kinds and the roles of their member.
func (r *rig) want(want string) {
	r.Helper()
	synctest.Wait()
	var got []string
	for _, c := range r.feed.Take() {
		got = append(got, fmt.Sprint(c.Kinds, c.Member.Roles))
	}
	if strings.Join(got, " ") != want {
		r.Errorf("the changes are %v, want %s", got, want)
	}
}

func TestEachKindIsReported(t *testing.T) {
	inRig(t, members.Filter{}, func(r *rig) {
		r.want("")
		r.publish(func(m *hearsay.Metadata) {
			m.Roles, m.Labels, m.Version = []string{"db"}, map[string]string{"a": "b"}, "2"
		})
		r.want("[labels roles version] [db]")
		r.set(func(m *hearsay.Member) { m.Services, m.Health = nil, hearsay.HealthDegraded })
		r.want("[services health] [db]")
		r.set(func(m *hearsay.Member) {
			m.Endpoints = []hearsay.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort("192.0.2.1:1")}}
		})
		r.want("[addresses] [db]")
		r.status(hearsay.StatusSuspect)
		r.want("")
		r.status(hearsay.StatusDead)
		r.want("[died] [db]")
		r.status(hearsay.StatusUp)
		r.want("[joined] [db]")
		r.status(hearsay.StatusLeaving)
		r.want("[status] [db]")
		r.status(hearsay.StatusRemoved)
		r.want("[left] [db]")
		r.status(hearsay.StatusUp)
		r.want("[joined] [db]")
		r.status(hearsay.StatusUnknown)
		r.want("[left] [db]")
	})
	if !slices.Equal(Kinds, settings.ChangeKinds()) {
		t.Errorf("the configuration accepts %v, want %v", settings.ChangeKinds(), Kinds)
	}
}

func TestSlowReaderGetsNetChanges(t *testing.T) {
	inRig(t, members.Filter{}, func(r *rig) {
		r.status(hearsay.StatusDead)
		r.status(hearsay.StatusUp)
		r.want("")
		r.status(hearsay.StatusRemoved)
		r.set(func(m *hearsay.Member) { m.Status, m.Generation = hearsay.StatusUp, 2 })
		r.publish(web)
		r.want("[restarted] [web]")
		r.m = synthetic.Member(1)
		r.status(hearsay.StatusUp)
		r.publish(web)
		r.status(hearsay.StatusDead)
		if len(r.feed.net.byID)+len(r.feed.held) > 0 {
			r.Error("a member that has come and gone takes memory")
		}
	})
}

func TestMemberEntersAndLeavesFilter(t *testing.T) {
	inRig(t, members.Filter{Role: []string{"web"}, Available: true}, func(r *rig) {
		r.set(func(m *hearsay.Member) { m.Health = hearsay.HealthUnhealthy })
		r.want("[left health] [web]")
		r.set(func(m *hearsay.Member) { m.Services = nil })
		if all, present := r.feed.TakeAll(); len(all)+len(present.Members) > 0 {
			r.Errorf("the feed shows %v and %v", all, present)
		}
		r.set(func(m *hearsay.Member) { m.Health = hearsay.HealthHealthy })
		r.want("[joined health] [web]")
		r.status(hearsay.StatusDead)
		r.want("[died] [web]")
	})
}

func TestKilledMemberLeavesTheAvailableOnesAndThenDies(t *testing.T) {
	for filtersAvailable, want := range map[bool]struct{ closed, reopened string }{true: {"[left] [web]", "[joined] [web]"}, false: {}} {
		inRig(t, members.Filter{Available: filtersAvailable}, func(r *rig) {
			r.status(hearsay.StatusSuspect)
			r.want("")
			r.set(func(m *hearsay.Member) { m.Unreachable = true })
			r.want(want.closed)
			r.set(func(m *hearsay.Member) { m.Unreachable = false })
			r.want(want.reopened)
			r.set(func(m *hearsay.Member) { m.Unreachable = true })
			r.want(want.closed)
			r.set(func(m *hearsay.Member) { m.Status, m.Unreachable = hearsay.StatusDead, false })
			r.want("[died] [web]")
		})
	}
}

func TestNewProcessIsHeldUntilItsMetadataArrives(t *testing.T) {
	inRig(t, members.Filter{}, func(r *rig) {
		r.set(func(m *hearsay.Member) { m.Generation++ })
		if all, present := r.feed.TakeAll(); len(all) > 0 || present.Members[0].Generation != 1 || len(present.Members[0].Roles) != 1 {
			r.Errorf("the feed shows %v and %v", all, present)
		}
		r.publish(web)
		r.want("[restarted] [web]")

		r.m = synthetic.Member(1)
		r.status(hearsay.StatusJoining)
		r.publish(web)
		r.want("")
		r.status(hearsay.StatusUp)
		r.want("[joined] [web]")

		r.m = synthetic.Member(2)
		r.status(hearsay.StatusUp)
		<-time.After(MaxHold / 2)
		r.status(hearsay.StatusSuspect) // does not prolong the hold
		r.want("")
		<-time.After(MaxHold / 2)
		r.want("[joined] []")
		r.publish(web)
		r.want("[roles] [web]")
	})
}

// A node updates its replicas before its view, and a roster can be made in between.
func TestDyingMemberKeepsItsMetadata(t *testing.T) {
	inRig(t, members.Filter{}, func(r *rig) {
		r.node.Metadata().Feed([]replica.Update{{Kind: replica.Died, Member: r.m.ID}})
		r.set(func(m *hearsay.Member) { m.Incarnation++ })
		r.want("")
		r.status(hearsay.StatusDead)
		r.want("[died] [web]")
	})
}

func TestRemovalOfTheLastLabelIsNotHeld(t *testing.T) {
	inRig(t, members.Filter{}, func(r *rig) {
		for _, labels := range []map[string]string{{"a": "b"}, nil} {
			if err := r.node.Metadata().Update(func(m *hearsay.Metadata) { m.Labels = labels }); err != nil {
				r.Fatal(err)
			}
			r.want("[labels] []")
		}
	})
}

func TestCostOfAChangeDoesNotGrowWithTheCluster(t *testing.T) {
	allocations := func(size int) (count float64) {
		testenv.Virtual(t, func(t *testing.T) {
			node, m := synthetic.Start(t, size), synthetic.Member(0)
			feed, err := Follow(t.Context(), node, members.Filter{})
			if err != nil {
				t.Fatal(err)
			}
			count = testing.AllocsPerRun(20, func() {
				m.Health = m.Health%hearsay.HealthUnhealthy + 1
				node.Set(m)
				if synctest.Wait(); len(feed.Take()) != 1 {
					t.Error("no change")
				}
			})
		})
		return count
	}
	if small, large := allocations(10), allocations(5000); large > 2*small {
		t.Errorf("a change takes %v allocations among 10 members, and %v among 5,000", small, large)
	}
}
