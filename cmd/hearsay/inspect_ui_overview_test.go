package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// shop is a cluster of an agent without a quorum, the voter v, and the members m1 to m3. These store the map "carts" with 8 keys and
// 2 tombstones. The job "invoices" fails on m1, which also publishes the topic "orders" to m2.
type shop struct {
	h       host
	agent   agentUnderTest
	voter   *gossip.Node
	members []*gossip.Node
}

func startShop(t *testing.T, h host, agentArgs ...string) shop {
	s := shop{h: h, agent: h.startAgent(t, "agent", append(agentArgs, "-set=probe_interval=1s", "-set=cluster=test")...)}
	s.voter, _ = s.startMember(t, "v", quorum.Config{Expect: 1})
	var carts *sharded.Map[wire.StringValue]
	for _, id := range []string{"m1", "m2", "m3"} {
		node, group := s.startMember(t, id, quorum.Config{})
		s.members = append(s.members, node)
		var err error
		config := sharded.Config{Placement: placement.Config{Name: "carts", Shards: 4, Copies: 3, Quorum: group}}
		if carts, err = sharded.StartMap[wire.StringValue](node, config, nil); err != nil {
			t.Fatal(err)
		}
		if id == "m1" {
			go holdFailingJob(t.Context(), node, group)
		}
	}
	_, publisherErr := topic.Bytes("orders").Publisher(s.members[0])
	_, err := topic.Bytes("orders").Subscribe(t.Context(), s.members[1])
	time.Sleep(20 * time.Second)
	for i := range 10 {
		err = errors.Join(err, carts.Put(t.Context(), fmt.Sprint("secret", i), &wire.StringValue{Value: "secret"}, 0))
	}
	if err = errors.Join(err, publisherErr, carts.Delete(t.Context(), "secret0"), carts.Delete(t.Context(), "secret1")); err != nil {
		t.Fatal(err)
	}
	time.Sleep(2 * time.Second)
	return s
}

func (s shop) startMember(t *testing.T, id string, config quorum.Config) (*gossip.Node, *quorum.Group) {
	node, err := s.h.Start(t.Context(), gossip.Config{
		NodeID: id, Cluster: "test", Seeds: []string{s.agent.bound},
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	group, err := quorum.Start(node, config)
	if err != nil {
		t.Fatal(err)
	}
	return node, group
}

// The runs of the job. A bubble begins at midnight on 1 January 2000.
var (
	lastInvoices = time.Date(1999, 12, 31, 23, 0, 0, 0, time.UTC)
	nextInvoices = lastInvoices.Add(2 * time.Hour)
)

func holdFailingJob(ctx context.Context, node *gossip.Node, group *quorum.Group) {
	_ = group.Lead(ctx, "job/invoices", func(ctx context.Context, _ uint64) error {
		node.Report("job/invoices", gossip.Report{
			Findings: []gossip.Finding{{Kind: "job_failed", Problem: "the job \"invoices\" has failed: no \x1b[31mroute"}},
			Gauges: map[string]float64{
				"last_run_timestamp_seconds": float64(lastInvoices.Unix()),
				"next_run_timestamp_seconds": float64(nextInvoices.Unix()),
			},
		})
		<-ctx.Done()
		return nil
	})
}

// adminOf serves an admin API, and returns its address.
func adminOf(t *testing.T, handler http.Handler) string {
	return "tcp://" + testnode.Serve(t, admin.Serve, handler)
}

func (s shop) pageThrough(t *testing.T, address string) string {
	return s.h.servedPage(t, "ui", "-admin", address, "-web", "127.0.0.1:0")
}

// shownOverview is a part of the event "overview".
type shownOverview struct {
	Verdict  string
	Problems []diagnosis.Problem
	Gaps     []string
	Maps     []inventory.Map
	Jobs     []inventory.Job
	Topics   []inventory.Topic
	Notes    map[string]string
}

// watchPage keeps a page open for a time, and returns its last overview.
func watchPage(t *testing.T, url string, d time.Duration) (last shownOverview) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url+"frames", nil)
	answer, err := testnode.Client(t).Do(request)
	if err != nil {
		t.Error(err)
		return last
	}
	defer answer.Body.Close()
	stream, _ := io.ReadAll(answer.Body) // it ends with ctx
	for lines := bufio.NewScanner(strings.NewReader(string(stream))); lines.Scan(); {
		if lines.Text() == "event: overview" && lines.Scan() {
			last = shownOverview{}
			if err := json.Unmarshal([]byte(strings.TrimPrefix(lines.Text(), "data: ")), &last); err != nil {
				t.Error(err)
			}
		}
	}
	return last
}

func requireEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\ngot  %+v\nwant %+v", what, got, want)
	}
}

var (
	failedInvoices = inventory.Job{Name: "invoices", Member: "m1", State: inventory.JobFailed, Error: `no \u001b[31mroute`}
	orders         = []inventory.Topic{{Name: "orders", Publishers: []string{"m1"}, Subscribers: []string{"m2"}}}
)

func TestPageShowsTheWholeCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		s := startShop(t, h, "-web", "127.0.0.1:9747")
		s.members[1].Report("store", gossip.Report{Findings: []gossip.Finding{
			{Kind: "shard_store_failed", Problem: `sharded/carts: key "secret3": cannot save secret`},
		}})
		job := failedInvoices
		job.LastRun, job.NextRun = lastInvoices, nextInvoices
		carts := inventory.Map{
			Name: "carts", Type: "google.protobuf.StringValue", Shards: 4, Copies: 3, Members: []string{"m1", "m2", "m3"},
			Keys: 8, CountedShards: 4, Findings: []string{"shard_store_failed"},
		}
		page := s.pageThrough(t, s.agent.address)
		for name, url := range map[string]string{
			"agent -web":           h.pageOf(t, s.agent),
			"ui of the agent":      page,
			"ui of a map's member": s.pageThrough(t, adminOf(t, admin.Handler(s.members[1], admin.Config{}))),
		} {
			got := watchPage(t, url, 2*time.Second)
			requireEqual(t, name+": problems", fmt.Sprint(got.Verdict, len(got.Problems), got.Gaps), "problems2 []")
			requireAll(t, fmt.Sprint(got.Problems), `key "secret3": cannot save secret`)
			requireEqual(t, name+": maps", got.Maps, []inventory.Map{carts})
			requireEqual(t, name+": jobs", got.Jobs, []inventory.Job{job})
			requireEqual(t, name+": topics", got.Topics, orders)
		}

		_ = s.members[2].Close()
		carts.Members, carts.Faults = carts.Members[:2], []inventory.Fault{{Kind: "shard_below_copies", Text: "4 of 4 shards short of a replica"}}
		time.Sleep(30 * time.Second)
		requireEqual(t, "after a crash", watchPage(t, page, 2*time.Second).Maps, []inventory.Map{carts})
	})
}

func TestPageSaysWhatItsNodeCannotTell(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		s := startShop(t, h)
		placements := []inventory.Map{{Name: "carts", Shards: 4}}

		got := watchPage(t, s.pageThrough(t, adminOf(t, admin.ReadOnlyHandler(s.voter, admin.Config{}))), 2*time.Second)
		requireEqual(t, "read-only: verdict", got.Verdict, "incomplete")
		requireEqual(t, "read-only: maps", got.Maps, placements)
		requireEqual(t, "read-only: topics", got.Topics, orders)
		for _, text := range []string{fmt.Sprint(got.Gaps), got.Notes["maps"], got.Notes["jobs"], got.Notes["locks"]} {
			requireAll(t, text, string(inventory.ReadOnly))
		}

		file := filepath.Join(t.TempDir(), "node.yaml")
		text := "cluster: test\nnode_id: o\nudp: {listen: '127.0.0.1:0', insecure: true}\nseeds: ['" + s.agent.bound + "']\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got = watchPage(t, h.servedPage(t, "ui", "-config", file, "-web", "127.0.0.1:0"), 15*time.Second)
		requireEqual(t, "observer: gaps", got.Gaps, nil)
		requireEqual(t, "observer: jobs", got.Jobs, []inventory.Job{failedInvoices})
		requireEqual(t, "observer: maps", got.Maps, placements)
		requireEqual(t, "observer: topics", got.Topics, orders)
		for _, list := range []string{"maps", "jobs", "locks"} {
			requireAll(t, got.Notes[list], string(inventory.Observer))
		}
	})
}

func TestManyPagesCostNoMoreThanOne(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		s := startShop(t, h)
		var mu sync.Mutex
		requests := map[string]int{}
		handler := admin.Handler(s.voter, admin.Config{})
		url := s.pageThrough(t, adminOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			requests[r.URL.Path]++
			mu.Unlock()
			handler.ServeHTTP(w, r)
		})))
		// costOf returns the requests by path that some pages cause. They open at different times, and close together.
		costOf := func(pages int) map[string]int {
			const period = 15*time.Second + time.Millisecond
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(12 * time.Second))) // until the last checks are outdated
			mu.Lock()
			clear(requests)
			mu.Unlock()
			var open sync.WaitGroup
			for i := range pages {
				open.Go(func() {
					delay := time.Duration(i) * 17 * time.Millisecond
					time.Sleep(delay)
					watchPage(t, url, period-delay)
				})
			}
			time.Sleep(period + time.Second)
			open.Wait()
			mu.Lock()
			defer mu.Unlock()
			delete(requests, "/v1/open-calls") // a sample makes it if it happens to meet a call
			return maps.Clone(requests)
		}
		requireEqual(t, "the requests before the first page", costOf(0), map[string]int{})
		one, many := costOf(1), costOf(10)
		for _, path := range []string{"/v1/diagnose", "/v1/reports", "/v1/maps/list"} {
			requireEqual(t, path, []int{one[path], many[path]}, []int{2, 2})
		}
		for path, count := range many {
			if count > one[path] {
				t.Errorf("ten pages make %d requests of %s, and one makes %d", count, path, one[path])
			}
		}
		requireEqual(t, "the requests after the last page", costOf(0), map[string]int{})
	})
}

func TestStatusListsTheJobsOfOtherMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		s := startShop(t, h)
		voter := adminOf(t, admin.Handler(s.voter, admin.Config{}))
		job := failedInvoices
		job.LastRun, job.NextRun, job.Error = lastInvoices, nextInvoices, "no \x1b[31mroute"
		for _, address := range []string{s.agent.address, voter} {
			text := unaligned(h.mustRun(t, "status", "-admin", address))
			requireAll(t, text, "job invoices on m1: failed, last run 1h0m", ", next in 59m", "; no ", "[31mroute")
			var status struct {
				admin.Status
				jobList
			}
			if err := json.Unmarshal([]byte(h.mustRun(t, "status", "-json", "-admin", address)), &status); err != nil {
				t.Fatal(err)
			}
			requireEqual(t, "the JSON", status.jobList, jobList{Jobs: []inventory.Job{job}})
			if !status.Node.Joined || strings.Contains(text, "\x1b") {
				t.Errorf("the status is %+v, and its text %q", status.Node, text)
			}
		}
		requireAll(t, h.mustRun(t, "status", "-admin", adminOf(t, admin.ReadOnlyHandler(s.members[0], admin.Config{}))),
			"invoices on m1: failed, last run", "the list may be incomplete: a read-only address")
		_ = s.members[0].Close()
		requireAll(t, h.mustRun(t, "status", "-admin", voter), "invoices on m1: unknown\n", "no answer from m1")
	})
}

func TestStatusEndsWithinASecondInAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		s := startShop(t, h)
		for _, silent := range []*gossip.Node{s.voter, s.members[0]} {
			_ = silent.Close()
			began := time.Now()
			requireAll(t, h.mustRun(t, "status", "-json", "-admin", s.agent.address), "no answer from")
			if took := time.Since(began); took >= time.Second {
				t.Errorf("without %s, the status takes %v", silent.ID(), took)
			}
		}
	})
}

func TestStatusCallsNobodyInAClusterWithoutAQuorum(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		node := cluster(t, plain, "a", "b")[0]
		requireAll(t, h.mustRun(t, "status", "-json", "-admin", adminOf(t, admin.Handler(node, admin.Config{}))), `"jobs": []`)
		requireEqual(t, "calls", node.Stats().Membership.CallsStarted, 0)
	})
}
