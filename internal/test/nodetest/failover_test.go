package nodetest_test

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// rack is a cluster with state files, whose hosts report closed ports. The first node is the seed.
type rack struct {
	*testing.T
	hosts   hosts
	network *memory.Network
	config  hearsay.Config
	dir     string
	nodes   []*hearsay.Node
}

func withRack(t *testing.T, size int, config hearsay.Config, run func(*rack)) {
	inVirtualTime(t, func(t *testing.T, open func(string) transport.Opener) {
		r := &rack{T: t, network: open("").(memory.Config).Network, config: config, dir: t.TempDir(), nodes: make([]*hearsay.Node, size)}
		r.hosts = hosts{t, func(_ string, at netip.AddrPort) transport.Opener {
			return memory.Config{Network: r.network, Address: at}
		}}
		for i := range size {
			r.start(i)
		}
		after(15 * time.Second)
		run(r)
	})
}

func (r *rack) start(i int) {
	config := r.config
	config.StateFile = filepath.Join(r.dir, fmt.Sprint("state", i))
	r.nodes[i] = r.hosts.start(i, config)
}

// split separates the first hosts from the others.
func (r *rack) split(count int) {
	var all []netip.AddrPort
	for i := range r.nodes {
		all = append(all, hostAddress(i))
	}
	r.network.Partition(all[:count], all[count:])
}

func (r *rack) want(freshness hearsay.Freshness, members int, nodes ...*hearsay.Node) {
	r.Helper()
	for _, n := range nodes {
		wantFreshness(r.T, n, freshness, members)
	}
}

func (r *rack) stopInTurn() {
	for _, n := range r.nodes {
		succeed(r.T, n.Leave(r.Context()))
	}
}

func (r *rack) stopAtOnce() {
	var stopping sync.WaitGroup
	for _, n := range r.nodes {
		stopping.Go(func() { _ = n.Leave(r.Context()) })
	}
	stopping.Wait()
}

var minorities = []struct{ small, all int }{{1, 2}, {1, 3}, {2, 5}}

func TestStartAloneAfterEndsEachStaleView(t *testing.T) {
	for _, size := range minorities {
		t.Run(fmt.Sprint(size.small, " of ", size.all), func(t *testing.T) {
			withRack(t, size.all, hearsay.Config{StartAloneAfter: 30 * time.Second}, func(r *rack) {
				for range 2 {
					survivors := r.nodes[:size.small]
					r.split(size.small)
					for _, n := range r.nodes[size.small:] {
						_ = n.Close()
					}
					after(29 * time.Second)
					r.want(hearsay.FreshnessStale, size.all, survivors...)
					after(30 * time.Second)
					r.want(hearsay.FreshnessCurrent, size.small, survivors...)

					r.network.Heal()
					for i := size.small; i < size.all; i++ {
						r.start(i)
					}
					after(20 * time.Second)
					r.want(hearsay.FreshnessCurrent, size.all, r.nodes...)
				}
			})
		})
	}
}

func TestEachSideOfAPartitionGetsEachDeathOnce(t *testing.T) {
	testenv.Slow(t)
	for _, size := range minorities {
		for _, seconds := range []time.Duration{13, 14, 15, 40, 90} { // around the timeout, and long after it
			withRack(t, size.all, hearsay.Config{StartAloneAfter: 10 * time.Second}, func(r *rack) {
				var feeds []*changes.Feed
				for _, n := range r.nodes {
					feed, err := changes.FollowDeaths(r.Context(), n, members.Filter{})
					succeed(r.T, err)
					feeds = append(feeds, feed)
				}
				r.split(size.small)
				time.AfterFunc(seconds*time.Second, r.network.Heal)
				deaths := map[string]int{}
				for range (seconds + 40) * 25 {
					after(40 * time.Millisecond)
					for i, feed := range feeds {
						if r.nodes[i].View().LastGood().Len() == 0 {
							r.Fatalf("%v, %d s: n%d routes to nobody", size, seconds, i)
						}
						for _, c := range feed.Take() {
							if c.Has(changes.Died) {
								deaths[fmt.Sprintf("%s at n%d", c.Member.ID, i)]++
							}
						}
					}
				}
				if size.all == 2 && seconds >= 40 && len(deaths) != 2 {
					r.Errorf("%d s: want only the death of the other host at each, got %v", seconds, deaths)
				}
				for death, count := range deaths {
					if count > 1 {
						r.Errorf("%v, %d s: %s has died %d times", size, seconds, death, count)
					}
				}
				r.want(hearsay.FreshnessCurrent, size.all, r.nodes...)
			})
		}
	}
}

// The node that gives up must serve its own services, and its verdicts must not harm the others.
func TestStartAloneAfterWithALinkInOneDirection(t *testing.T) {
	for _, isHeard := range []bool{true, false} {
		withRack(t, 3, hearsay.Config{StartAloneAfter: 10 * time.Second}, func(r *rack) {
			for i := range 2 {
				if isHeard {
					r.network.Cut(hostAddress(i), hostAddress(2))
				} else {
					r.network.Cut(hostAddress(2), hostAddress(i))
				}
			}
			after(time.Minute)
			for range 60 {
				after(time.Second)
				r.want(hearsay.FreshnessCurrent, 2, r.nodes[:2]...)
				r.want(hearsay.FreshnessCurrent, 1, r.nodes[2])
			}
			r.network.Heal()
			after(time.Minute)
			r.want(hearsay.FreshnessCurrent, 3, r.nodes...)
		})
	}
}

func TestStartAloneAfterGrantsNoLease(t *testing.T) {
	testenv.Slow(t)
	for _, size := range minorities {
		t.Run(fmt.Sprint(size.small, " of ", size.all), func(t *testing.T) {
			withRack(t, size.all, hearsay.Config{StartAloneAfter: 10 * time.Second}, func(r *rack) {
				large := size.all - size.small
				var leaders atomic.Int32 // on the small side
				lead := func(ctx context.Context, _ uint64) error {
					leaders.Add(1)
					defer leaders.Add(-1)
					<-ctx.Done()
					return ctx.Err()
				}
				for i, n := range r.nodes {
					config := quorum.Config{Expect: size.all}
					if size.all == 2 { // only the first one votes
						config.Expect = 1 - i
					}
					group, err := quorum.Start(n, config)
					succeed(r.T, err)
					if i >= large {
						go func() { _ = group.Lead(r.Context(), "job", lead) }()
					}
				}
				after(time.Minute)
				if leaders.Load() != 1 {
					r.Fatal("nobody leads before the partition")
				}
				r.split(large)
				after(5 * time.Second)
				for range beyondTimers / time.Second {
					after(time.Second)
					if leaders.Load() > 0 {
						r.Fatalf("the small side has %d leaders", leaders.Load())
					}
				}
				r.want(hearsay.FreshnessCurrent, size.small, r.nodes[large:]...)
				r.network.Heal()
				after(time.Minute)
				r.want(hearsay.FreshnessCurrent, size.all, r.nodes...)
			})
		})
	}
}

func TestSerialStartAfterACleanStopOfAll(t *testing.T) {
	testenv.Slow(t)
	for name, stop := range map[string]func(*rack){"in turn": (*rack).stopInTurn, "at once": (*rack).stopAtOnce} {
		for _, size := range []int{2, 3, 5} {
			t.Run(fmt.Sprint(size, " ", name), func(t *testing.T) {
				withRack(t, size, hearsay.Config{}, func(r *rack) {
					for range 2 {
						stop(r)
						for i := range size {
							r.start(i)
							_, err := clusterstate.Open(r.nodes[i], clusterstate.Config{}) // no data outlasts the stop
							succeed(r.T, err)
							_, err = placement.Start(r.nodes[i], placement.Config{Shards: 4})
							succeed(r.T, err)
							after(12 * time.Second)
							r.want(hearsay.FreshnessCurrent, i+1, r.nodes[i])
							succeed(r.T, hearsay.Ready(r.nodes[i]))
						}
					}
				})
			})
		}
	}
}

func TestSerialStartWaitsForMembersThatMayRunOrHaveData(t *testing.T) {
	stopWith := func(r *rack, err error) {
		succeed(r.T, err)
		after(20 * time.Second)
		r.stopInTurn()
	}
	for name, stop := range map[string]func(*rack){
		"one host is silent": func(r *rack) {
			r.stopInTurn()
			r.split(2)
		},
		"a crash": func(r *rack) {
			for _, n := range r.nodes {
				_ = n.Close()
			}
		},
		"cluster state in a file": func(r *rack) {
			_, err := clusterstate.Open(r.nodes[2], clusterstate.Config{File: filepath.Join(r.dir, "kv")})
			stopWith(r, err)
		},
		"a quorum": func(r *rack) {
			_, err := quorum.Start(r.nodes[2], quorum.Config{Expect: 1})
			stopWith(r, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRack(t, 3, hearsay.Config{}, func(r *rack) {
				stop(r)
				for range 2 {
					r.start(0)
					after(time.Minute)
					r.want(hearsay.FreshnessPending, 1, r.nodes[0])
					finding := whyNotCurrent(r.T, r.nodes[0].Findings)
					if !strings.Contains(finding.Remedy, "start_alone_after") {
						r.Errorf("the finding does not name the setting: %v", finding)
					}
					succeed(r.T, r.nodes[0].Leave(r.Context()))
				}
			})
		})
	}
}
