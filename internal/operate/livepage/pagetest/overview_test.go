package pagetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/reportcalls"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// serve serves a page until the test ends, and returns its URL. Call it before open, so that the browser ends first.
func serve(t *testing.T, page http.Handler) string {
	server := httptest.NewServer(page)
	t.Cleanup(server.Close)
	return server.URL
}

// pageOf returns the page of an agent with -web.
func pageOf(node *hearsay.Node) http.Handler {
	return livepage.Handler(livepage.NodeSource(node), inventory.Local(node))
}

// awaitText waits until the visible text of an element, with single spaces, matches a pattern.
func (b *browser) awaitText(selector, pattern string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`new RegExp(%q).test(document.querySelector(%q)?.innerText.replace(/\s+/g, " ").trim())`, pattern, selector))
}

// show clicks on a tab.
func (b *browser) show(view string) {
	b.t.Helper()
	b.await(`document.querySelector("#tabs [href='#` + view + `']:not([hidden])")`)
	b.click("#tabs [href='#" + view + "']")
	b.await(`document.body.dataset.view === "` + view + `"`)
}

// search replaces the text in the search field.
func (b *browser) search(text string) {
	b.t.Helper()
	b.evaluate(`document.querySelector("#search").focus(), document.querySelector("#search").select()`)
	b.call("Input.insertText", map[string]any{"text": text}, nil)
}

// requireProblemsAboveTheFold fails if the verdict or a card can be read only after scrolling.
func (b *browser) requireProblemsAboveTheFold() {
	b.t.Helper()
	hidden := b.evaluate(`(() => {
		const bottom = Math.min(document.querySelector("#findings").getBoundingClientRect().bottom, innerHeight) + 1;
		return [...document.querySelectorAll("#verdict, #findings summary")].filter(e => e.getBoundingClientRect().bottom > bottom).length;
	})()`)
	if hidden != 0.0 {
		b.t.Errorf("%v problems are below the fold", hidden)
	}
}

func startQuorum(t *testing.T, nodes []*hearsay.Node, voters int) (groups []*quorum.Group) {
	for i, node := range nodes {
		var config quorum.Config
		if i < voters {
			config.Expect = voters
		}
		group, err := quorum.Start(node, config)
		check(t, err)
		groups = append(groups, group)
	}
	return groups
}

func startMap(t *testing.T, node *hearsay.Node, config placement.Config) *sharded.Map[wire.StringValue] {
	m, err := sharded.StartMap[wire.StringValue](node, sharded.Config{Placement: config}, nil)
	check(t, err)
	return m
}

func fill(t *testing.T, m *sharded.Map[wire.StringValue], keys int) {
	for i := range keys {
		testenv.Eventually(t, "a write", func() bool {
			return m.Put(t.Context(), fmt.Sprint("secret-key-", i), &wire.StringValue{Value: "secret-value"}, 0) == nil
		})
	}
}

// hold returns once a member holds a lock, which it keeps.
func hold(t *testing.T, group *quorum.Group, name string, ttl time.Duration) {
	isHeld := make(chan struct{}, 1)
	go func() {
		_ = group.LeadWith(t.Context(), name, quorum.LeadOptions{TTL: ttl}, func(ctx context.Context, _ uint64) error {
			isHeld <- struct{}{}
			<-ctx.Done()
			return nil
		})
	}()
	testenv.Receive(t, "the lock", isHeld)
}

// jobReport returns what package app reports of a job that ran 90 minutes ago. failure may be empty.
func jobReport(name, failure string) hearsay.Report {
	report := hearsay.Report{Gauges: map[string]float64{
		"last_run_timestamp_seconds": float64(time.Now().Add(-90 * time.Minute).Unix()),
		"next_run_timestamp_seconds": float64(time.Now().Add(50 * time.Minute).Unix()),
	}}
	if failure != "" {
		report.Findings = []hearsay.Finding{{
			Kind: "job_failed", Subject: hearsay.Subject{Type: "job", Names: []string{name}}, Problem: fmt.Sprintf("the job %q has failed: %s", name, failure),
			Remedy: "remove the cause, which the member's log has in full; the job is retried until it succeeds",
		}}
	}
	return report
}

func useTopic(t *testing.T, name string, publisher *hearsay.Node, subscribers ...*hearsay.Node) {
	_, err := topic.Bytes(name).Publisher(publisher)
	check(t, err)
	for _, node := range subscribers {
		_, err := topic.Bytes(name).Subscribe(t.Context(), node)
		check(t, err)
	}
}

// TestPageShowsWhatIsWrongOnOtherMembers opens the page of a member that holds no job and stores no map.
func TestPageShowsWhatIsWrongOnOtherMembers(t *testing.T) {
	testenv.Long(t)
	nodes := startNamed(t, 5, "web%d")
	groups := startQuorum(t, nodes, 3)
	var carts *sharded.Map[wire.StringValue]
	for i, node := range nodes {
		check(t, node.UpdateServices(map[string]string{"http": "8080"}))
		check(t, node.SetServiceHealth("http", hearsay.HealthHealthy))
		check(t, node.Metadata().SetLabelsEntry("rack", fmt.Sprint("r", i%2)))
		if i >= 2 {
			carts = startMap(t, node, placement.Config{Name: "carts", Shards: 64, Copies: 3, Quorum: groups[i]})
		}
	}
	fill(t, carts, 120)
	hold(t, groups[1], "job/invoices", 0)
	hold(t, groups[2], "job/sweep", 0)
	hold(t, groups[4], "migration", time.Hour)
	nodes[1].Report("job/invoices", jobReport("invoices", ""))
	nodes[2].Report("job/sweep", jobReport("sweep", ""))
	useTopic(t, "orders", nodes[1], nodes[2], nodes[3])

	page := open(t, serve(t, pageOf(nodes[0])), 1366, 768, false)
	page.awaitText("#banner", `^Nothing is wrong 5 of 5 members checked \d+ s ago`)
	page.settle()
	page.screenshot("live-page-healthy")

	nodes[1].Report("job/invoices", jobReport("invoices", "dial tcp 10.0.3.7:5432: connection refused"))
	check(t, nodes[4].Close())
	for _, problem := range []string{
		"Job failed: invoices web2", `Dead web5 .*As a result, lock stranded \(migration\).*quorum free \d+`,
		`Dead web5 .*As a result, shard below copies \(carts\): \d+ of 64 shards short of a replica start the members`,
	} {
		page.awaitText("#findings", problem)
	}
	page.awaitText("#problems", `^2 problems 4 of 4 members checked \d+ s ago [A-Z]`)
	page.await(`document.querySelector(".node.troubled[data-id=web2]") && !document.querySelector(".node.troubled[data-id=web4]")`)
	page.requireProblemsAboveTheFold()
	page.settle()
	page.screenshot("live-page")

	for view, rows := range map[string]string{
		"members":  `^web. up .*web5 dead north .* rack=r0 http`,
		"services": `^http web5 127.0.0.1:8080 member dead http web1 127.0.0.1:8080 healthy`,
		"maps":     `^carts google.protobuf.StringValue 120 3 64 web3 web4 64 of 64 shards short of a replica`,
		"jobs":     `^invoices web2 1 h \d+ min ago in \d+ min failed dial tcp 10.0.3.7:5432: connection refused sweep web3 .* ok$`,
		"topics":   `^orders web2 web3 web4$`,
		"locks":    `^migration web5 \d+ .* min stranded .*job/invoices web2 .*held`,
	} {
		page.show(view)
		page.awaitText("#rows", rows)
		page.screenshot("live-page-" + view)
	}

	page.call("Page.reload", nil, nil)
	page.await(`performance.getEntriesByType("navigation")[0]?.type === "reload"`)
	page.awaitText("#changes", "web5 dead")
	page.awaitText("#changes", `web2 problem: job_failed \(invoices\)`)
	page.awaitText("#changes", `problem: shard_below_copies \(carts\)`)
}

// troubled returns the first cell of each red row.
func (b *browser) troubled() any {
	return b.evaluate(`[...document.querySelectorAll("#rows tr.troubled td:first-child")].map(cell => cell.innerText.trim()).join()`)
}

// requireNothingResolved fails if the changes have ever called a finding of a kind resolved.
func (b *browser) requireNothingResolved(kind string) {
	b.t.Helper()
	if changes := b.evaluate(`document.querySelector("#changes").textContent`).(string); strings.Contains(changes, "resolved: "+kind) {
		b.t.Errorf("the changes are %s", changes)
	}
}

// TestPageBlamesOnlyTheDead kills one of three members with a map, and then a second.
func TestPageBlamesOnlyTheDead(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 3)
	var carts *sharded.Map[wire.StringValue]
	for i, group := range startQuorum(t, nodes, 3) {
		carts = startMap(t, nodes[i], placement.Config{Name: "carts", Shards: 16, Quorum: group})
	}
	fill(t, carts, 4)
	page := open(t, serve(t, pageOf(nodes[0])), 1366, 768, false)
	page.awaitText("#verdict", "Nothing is wrong")
	page.show("members")

	check(t, nodes[2].Close())
	page.awaitText("#problems", "^1 problem .*Dead n3 .*As a result, quorum degraded")
	page.awaitText("#findings", "short of a replica")
	if page.awaitText("#rows", "^n3 dead"); page.troubled() != "n3" {
		t.Errorf("the red rows are %v", page.troubled())
	}
	page.screenshot("one-dead")

	check(t, nodes[1].Close())
	page.show("cluster")
	page.awaitText("#quorum", "no leader, 1 of 3 voters")
	page.awaitText("#changes", `problem: shards_not_served \(carts\)`)
	page.await(`document.querySelectorAll(".node.dead").length === 2`)
	page.awaitText("#findings", "Cut off (n1|n2,? ?n3) .*quorum lost") // the others, once n1 has seen both ports closed
	page.settle()
	page.screenshot("two-dead")
	page.requireNothingResolved("quorum")
	text := page.evaluate(`document.querySelector("#status").textContent`).(string)
	if strings.Contains(text, "quorum recover") || strings.Contains(text, "moved from n2") {
		t.Errorf("the page says %s", text)
	}
}

// TestPageKeepsStrandedLocksWhenTheLeaderDies looks from a client of the quorum, and lets another one strand two locks.
func TestPageKeepsStrandedLocksWhenTheLeaderDies(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 5)
	groups := startQuorum(t, nodes, 3)
	for _, name := range []string{"backup", "report"} {
		isHeld := make(chan struct{})
		go func() {
			_ = nodeapi.Quorum(nodeapi.Of(nodes[4]).Host).Hold(t.Context(), name, locks.Options{TTL: time.Hour}, func(held locks.Tenure, _ uint64) error {
				held.Abandon(time.Hour, func() {})
				close(isHeld)
				<-t.Context().Done()
				return nil
			})
		}()
		testenv.Receive(t, "the lock", isHeld)
	}
	page := open(t, serve(t, pageOf(nodes[3])), 1366, 768, false)
	status, err := groups[3].Status(t.Context())
	check(t, err)
	for _, lock := range status.Locks {
		page.awaitText("#findings", fmt.Sprintf("Lock stranded: %s n5 .*quorum free %d", lock.Name, lock.Token))
		page.show("locks")
		page.awaitText("#rows", fmt.Sprintf("%s n5 %d ", lock.Name, lock.Token))
	}
	page.awaitText("#verdict", "^2 problems$")
	page.awaitText("#changes", `n5 problem: lock_stranded \(report\)`)
	if page.show("members"); page.troubled() != "n5" {
		t.Errorf("the red rows are %v", page.troubled())
	}
	page.screenshot("stranded-locks")

	check(t, nodes[slices.IndexFunc(nodes, func(n *hearsay.Node) bool { return n.ID() == status.Leader })].Close())
	page.show("cluster")
	page.awaitText("#quorum", "ready, 2 of 3 voters.*Raft leader")
	page.await(`!document.querySelector("#findings em") && document.querySelectorAll("#findings details").length === 3`)
	page.requireNothingResolved("lock_stranded")
}

func TestPageHasACardForEachUnhealthyService(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 3)
	for _, node := range nodes[:2] {
		check(t, node.UpdateServices(map[string]string{"redis": "6379", "http": "80"}))
	}
	check(t, nodes[1].SetServiceHealth("http", hearsay.HealthUnhealthy))
	page := open(t, serve(t, pageOf(nodes[2])), 1366, 768, false)
	page.awaitText("#findings", "^Unhealthy: http n2 .* repair it")
	page.awaitText("#tabs", "Members ?3 ?1 ")
	page.search("unhealthy")
	page.awaitText("#rows", "^n2 up unhealthy north [^n]*$")
	page.show("services")
	page.awaitText("#rows", "^http n2 withdrawn unhealthy$")
	for _, node := range nodes[:2] {
		check(t, node.SetServiceHealth("redis", hearsay.HealthUnhealthy))
	}
	page.awaitText("#problems", "^2 problems .*Unhealthy: http n2 .*Service unavailable: redis n1 n2 .*start or repair")
}

func TestPageSearchesMembersAndServices(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 4)
	check(t, nodes[1].Metadata().SetLabelsEntry("rack", "R12"))
	check(t, nodes[2].UpdateServices(map[string]string{"redis": "6379", "http": "80"}))
	page := open(t, serve(t, pageOf(nodes[0])), 1366, 768, false)
	page.awaitText("#tabs", "Members ?4 Services ?2")
	page.search("rack=r12")
	page.awaitText("#rows", `^n2 up north \S+ \S+ rack=R12$`)
	page.click("#rows button")
	page.awaitText("#member", "^n2 up .*rack=R12")
	page.search("n3 red")
	page.awaitText("#rows", "^n3 up west")
	page.show("services")
	page.awaitText("#rows", "^redis n3 127.0.0.1:6379 no health reported$")
	page.search("absent")
	page.awaitText("#list-empty", "No services match")
}

// hostile is markup with a script, a terminal escape and a mark that reverses text. It fits every name.
const hostile = "<img id=pwn src=x onerror=f()>\x1b[31m\u202e"

// shownHostile matches hostile as the page shows it.
const shownHostile = `<img id=pwn src=x onerror=f\(\)>\\u001b\[31m\\u202e`

// padded fills a name up to a length, without a place to break the line.
func padded(name string, length int) string { return name + strings.Repeat("W", length-len(name)) }

func TestOthersTextStaysText(t *testing.T) {
	testenv.Long(t)
	viewer := startNodes(t, 1)[0]
	other, err := hearsay.Start(t.Context(), hearsay.Config{
		NodeID: padded(hostile, 64), Cluster: "shop", Zone: hostile, Seeds: []string{viewer.LocalAddr().String()},
		Roles: []string{hostile}, Labels: map[string]string{hostile: padded(hostile, 250)}, AppVersion: hostile,
		Services:  map[string]string{padded(hostile, 64): "80"},
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	})
	check(t, err)
	t.Cleanup(func() { _ = other.Close() })
	group := startQuorum(t, []*hearsay.Node{viewer, other}, 1)[1]
	fill(t, startMap(t, other, placement.Config{Name: padded(hostile, 60), Shards: 2, Copies: 1, Quorum: group}), 1)
	job := padded(hostile, 60)
	hold(t, group, "job/"+job, 0)
	hold(t, group, padded(hostile, 128), 0)
	other.Report("job/"+job, jobReport(job, padded("</script><script>f()</script>"+hostile, 400)))
	useTopic(t, padded(strings.ReplaceAll(hostile, "\x1b", ""), 60), other, other) // a topic's name has no control character

	page := open(t, serve(t, pageOf(viewer)), 1366, 768, true)
	page.awaitText("#findings", `Job failed: .*has failed: </script><script>f\(\)</script>`+shownHostile)
	for view, rows := range map[string]string{
		"members":  "(<img id=pwn.*){6}",
		"services": "^" + shownHostile + "W+ <img",
		"maps":     "^" + shownHostile + "W+ .* 1 1 2 ",
		"jobs":     "^" + shownHostile + "W+ .* failed </script><script>",
		"topics":   `^<img id=pwn src=x onerror=f\(\)>\[31m\\u202eW+ `,
		"locks":    "^" + shownHostile + "W+ .*job/" + shownHostile,
	} {
		page.show(view)
		page.awaitText("#rows", rows)
		page.screenshot("hostile-" + view)
		page.requireOnlyText(view)
	}
	page.show("cluster")
	page.click("#findings button")
	page.awaitText("#details", "Roles "+shownHostile)
	page.screenshot("hostile-cluster")
	page.requireOnlyText("cluster")
}

// requireOnlyText fails if a name has become an element, kept a control character, or made a part of the page wider than its place.
func (b *browser) requireOnlyText(view string) {
	b.t.Helper()
	for problem, expression := range map[string]string{
		"an element":          `document.querySelector("#pwn, img, body script") !== null`,
		"a control character": `/[\x1b\u202e]/.test(document.documentElement.outerHTML)`,
		"a part that is too wide": `[...document.querySelectorAll("html, #status, #findings, #changes, #list, aside")]
			.some(e => e.scrollWidth > e.clientWidth + 1)`,
	} {
		if b.evaluate(expression) != false {
			b.t.Errorf("the view %s has %s", view, problem)
		}
	}
}

func TestPageOfReadOnlyAddressSaysWhatIsMissing(t *testing.T) {
	testenv.Long(t)
	nodes := startNodes(t, 2)
	useTopic(t, "orders", nodes[1])
	client, err := admin.NewClient(strings.Replace(serve(t, admin.ReadOnlyHandler(nodes[0], admin.Config{})), "http:", "tcp:", 1))
	check(t, err)
	page := open(t, serve(t, livepage.Handler(livepage.NodeSource(nodes[0]), inventory.Remote(client))), 1366, 768, false)
	page.awaitText("#banner", "^Not fully checked This shows only what n1 knows, because a read-only address")
	page.show("topics")
	page.awaitText("#rows", "^orders n2 none$")
	page.show("locks")
	page.awaitText("#list-note", "The locks are unknown, because a read-only address")
	page.screenshot("read-only")
}

func TestPageWithdrawsItsVerdictWithoutItsNode(t *testing.T) {
	testenv.Long(t)
	node := startNodes(t, 1)[0]
	var isGone atomic.Bool
	source := func(ctx context.Context) (frame.Sample, error) {
		if isGone.Load() {
			return frame.Sample{}, errors.New("no agent")
		}
		return livepage.NodeSource(node)(ctx)
	}
	page := open(t, serve(t, livepage.Handler(source, inventory.Local(node))), 1366, 768, false)
	page.awaitText("#verdict", "Nothing is wrong")
	isGone.Store(true)
	page.awaitText("#verdict", "No connection")
	isGone.Store(false)
	page.awaitText("#verdict", "Nothing is wrong")
}

// fleet stands for a cluster of 200 members, of which the last is dead.
type fleet struct{ ids []string }

func (f fleet) Diagnose(context.Context) (hearsay.Diagnosis, error) {
	failed := jobReport("invoices", "dial tcp 10.0.3.7:5432: connection refused").Findings[0]
	failed.Nodes = f.ids[41:42]
	d := hearsay.Diagnosis{Examined: f.ids[:199], Findings: []hearsay.Finding{failed,
		{Kind: "lock_stranded", Nodes: f.ids[:1], Problem: `keeps the lock "migration" for a holder on web-200 that no longer renews it`},
		{Kind: "dead", Nodes: f.ids[199:], Problem: "is dead"},
	}}
	for i, id := range f.ids[100:106] {
		problem := fmt.Sprintf("sharded/carts: the shards %d have fewer than 3 in-sync replicas, so they tolerate fewer failures", i)
		d.Findings = append(d.Findings, hearsay.Finding{Kind: "shard_below_copies", Nodes: []string{id}, Problem: problem})
	}
	return d, nil
}

func (fleet) StateOf(context.Context, string) ([]hearsay.EncodedState, error) {
	return []hearsay.EncodedState{{TypeID: state.TypeID(hearsayv1.NewPlacementStateReplica().TypeName())}}, nil
}

func (f fleet) Catalog(context.Context) (typedmaps.Catalog, error) {
	return typedmaps.Catalog{Maps: []typedmaps.Info{{Name: "carts", Type: "shop.v1.Cart", Shards: 199, Copies: 3, Members: f.ids[:199]}}}, nil
}

func (f fleet) Reports(context.Context, reportcalls.Question) (reportcalls.Survey, error) {
	survey := reportcalls.Survey{Answered: f.ids[:199]}
	for _, id := range survey.Answered {
		gauges := map[string]float64{"keys_served": 5000, "shards_served": 1}
		survey.Reports = append(survey.Reports, reportcalls.Report{Member: id, Library: "sharded/carts", Gauges: gauges})
	}
	for _, report := range survey.Reports[100:106] {
		report.Gauges["shards_below_copies"] = 1
	}
	return survey, nil
}

func (f fleet) source(t *testing.T) livepage.Source {
	var members []hearsay.Member
	for i, id := range f.ids {
		address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(i + 1)}), 7946)
		members = append(members, hearsay.Member{
			ID: id, Zone: []string{"east", "north", "west"}[i%3], Status: hearsay.StatusUp, Generation: 1,
			Endpoints: []hearsay.Endpoint{{Network: "udp", Address: address}},
		})
	}
	members[199].Status = hearsay.StatusDead
	text, err := json.Marshal(map[string]any{"self": f.ids[0], "hash": "0000000000000001", "members": members[:199], "gone": members[199:]})
	check(t, err)
	view := new(hearsay.View)
	check(t, json.Unmarshal(text, view))
	return func(context.Context) (frame.Sample, error) {
		return frame.Sample{At: time.Now(), Cluster: "shop", Views: []*hearsay.View{view}}, nil
	}
}

func TestProblemsOfALargeClusterAreAboveTheFold(t *testing.T) {
	testenv.Long(t)
	var f fleet
	for i := range 200 {
		f.ids = append(f.ids, fmt.Sprintf("web-%03d", i+1))
	}
	page := open(t, serve(t, livepage.Handler(f.source(t), f)), 1366, 768, false)
	page.awaitText("#problems", "^2 problems 199 of 199 members checked.*Dead web-200 .*6 of 199 shards short of a replica")
	page.await(`document.querySelectorAll(".node.troubled").length === 2 && document.querySelector(".named[data-id=web-042]")`)
	page.requireProblemsAboveTheFold()
	page.settle()
	page.screenshot("large-cluster")
	page.show("maps")
	page.awaitText("#rows", `995,000 3 199 .*\+195 6 of 199 shards`)
	page.screenshot("large-maps")
	page.show("members")
	page.awaitText("#rows", "^web-042 up job failed .*web-200 dead .*web-001 up")
	page.screenshot("large-members")
}
