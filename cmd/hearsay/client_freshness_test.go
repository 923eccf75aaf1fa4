package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// The addresses of the balancer, which is the first host. All are in memory.
const (
	balancerGossip = "10.0.0.1:7946"
	balancerDNS    = "127.0.0.1:8600"
)

// site is a load balancer behind a firewall, and three web servers that own the shards. All have the key flag.
type site struct {
	*testing.T
	h        host
	api      *openapi.Document
	firewall memnet.Firewall
	lb       agentUnderTest
	// node is that of lb.
	node  *gossip.Node
	flags []string
	webs  []agentUnderTest
}

const sitePlacement = "shards=4,role=web"

// inSite runs a test in virtual time. The flags are for the balancer.
func inSite(t *testing.T, flags []string, test func(*site)) {
	api, err := openapi.Read("../../admin/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	inBubble(t, func(t *testing.T, h host) {
		s := &site{T: t, h: h, api: api, flags: flags}
		s.startBalancer()
		for i := range 3 {
			s.webs = append(s.webs, h.startKV(t, fmt.Sprint("w", i), "-listen", fmt.Sprintf("10.0.1.%d:7946", i+1), "-join", balancerGossip,
				"-set", "roles=web", "-set", "services=http=80", "-placement", sitePlacement))
		}
		h.kv(t, s.lb, "set", "flag", "on", "-wait", "all")
		time.Sleep(5 * time.Second)
		test(s)
	})
}

func (s *site) startBalancer() {
	h := s.h
	h.Start = func(ctx context.Context, cfg gossip.Config) (_ *gossip.Node, err error) {
		socket, err := testnode.Network(s.T).ListenPacket(netip.MustParseAddrPort(balancerGossip))
		if err != nil {
			return nil, err
		}
		cfg.Transport, cfg.Seed = udp.Config{Conn: s.firewall.Guard(socket), Insecure: true}, testnode.Seed(s.T)
		s.node, err = gossip.Start(ctx, cfg)
		return s.node, err
	}
	s.lb = h.startAgent(s.T, "lb", append(s.flags, "-listen", balancerGossip, "-kv", ephemeralKV, "-dns", balancerDNS, "-metrics", "127.0.0.1:0", "-set", "roles=lb")...)
}

// atBalancer returns a command line for the balancer.
func (s *site) atBalancer(command string) []string {
	return append(strings.Fields(command), "-admin", s.lb.address)
}

func (s *site) open(address, path string) *http.Response {
	s.Helper()
	answer, err := testnode.Client(s.T).Get("http://" + strings.TrimPrefix(address, "tcp://") + path)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = answer.Body.Close() })
	return answer
}

// get returns the status, the freshness and the body of an answer of the balancer. One of the API must fit openapi.yaml.
func (s *site) get(path string) string {
	s.Helper()
	isAPI := strings.HasPrefix(path, "/v1/")
	answer := s.open(choose(isAPI, s.lb.address, s.lb.metrics), path)
	body, err := io.ReadAll(answer.Body)
	if err == nil && isAPI {
		err = s.api.CheckAnswer(http.MethodGet, answer.Request.URL, answer.StatusCode, answer.Header.Get("Content-Type"), body)
	}
	if err != nil {
		s.Error(err)
	}
	return fmt.Sprintf("%d (%s) %s", answer.StatusCode, answer.Header.Get("Hearsay-Freshness"), body)
}

// follow collects a stream of the balancer.
func (s *site) follow(path string) *output {
	answer, lines := s.open(s.lb.address, path), new(output)
	go func() { _, _ = io.Copy(lines, answer.Body) }()
	synctest.Wait()
	return lines
}

// dig returns the code, the number of records and the extended errors of the balancer's answer.
func (s *site) dig(name string) string {
	s.Helper()
	conn, err := s.h.Dial(s.Context(), "tcp", balancerDNS)
	if err != nil {
		s.Fatal(err)
	}
	defer conn.Close()
	query := new(dns.Msg).SetQuestion(name+".hearsay.internal.", dns.TypeA).SetEdns0(1232, false)
	answer, _, err := new(dns.Client).ExchangeWithConn(query, &dns.Conn{Conn: conn})
	if err != nil {
		s.Fatal(err)
	}
	return fmt.Sprintf("%s %d %v", dns.RcodeToString[answer.Rcode], len(answer.Answer), answer.IsEdns0().Option)
}

// requireServersFor asks DNS and the API for a time. Each answer must have all servers, unless it may be "not yet".
func (s *site) requireServersFor(d time.Duration, mayBePending bool) {
	s.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if got := s.dig("web.role"); !strings.HasPrefix(got, "NOERROR 3") && !(mayBePending && strings.HasPrefix(got, "SERVFAIL")) {
			s.Fatalf("DNS: %s\n%v", got, s.node.View())
		}
		if got := s.get("/v1/members?role=web&available=true"); strings.Count(got, `"id"`) != 3 && !(mayBePending && strings.HasPrefix(got, "503")) {
			s.Fatalf("members: %s", got)
		}
		if got := s.get("/v1/kv?key=flag"); !strings.HasPrefix(got, "200") && !(mayBePending && strings.HasPrefix(got, "503")) {
			s.Fatalf("kv: %s", got)
		}
	}
}

func TestRestartedFirstHostGivesNoEmptyAnswer(t *testing.T) {
	testenv.Slow(t)
	inSite(t, nil, func(s *site) {
		for _, absence := range []time.Duration{0, 10 * time.Second} {
			s.lb.kill(s.T)
			time.Sleep(absence)
			s.startBalancer()
			get := s.h.begin(s.T, s.atBalancer("kv get flag")...)
			s.requireServersFor(2*time.Second, true)
			get.requireEnd(s.T, exitDone)
			requireAll(s.T, s.dig("web.role"), "NOERROR 3 []")
		}
	})
}

func TestCommandsWorkRightAfterTheStartOfAFirstHost(t *testing.T) {
	for _, command := range []string{"kv add n 1 -wait all", "kv list", "kv export", "members -available", "shards key", "call -list", "wait"} {
		runInBubble(t, command, func(t *testing.T, h host) {
			a := h.startAgent(t, "a", "-listen", balancerGossip, "-kv", ephemeralKV, "-placement", "shards=4", "-set", "probe_interval=1s")
			requireAll(t, h.mustRun(t, "status", "-json", "-admin", a.address), `"freshness": "pending"`)
			h.mustRun(t, append(strings.Fields(command), "-admin", a.address)...)
			if strings.Contains(h.mustRun(t, "status", "-admin", a.address), "pending") {
				t.Error("the command has not waited")
			}
		})
	}
}

// inPendingSite is inSite after the balancer has restarted with a state file, and without its network.
func inPendingSite(t *testing.T, test func(*site)) {
	inSite(t, []string{"-set", "state_file=" + t.TempDir() + "/state"}, func(s *site) {
		s.lb.kill(s.T)
		s.firewall.Shut()
		s.startBalancer()
		time.Sleep(10 * time.Second)
		test(s)
	})
}

func TestPendingAgentSaysNotYet(t *testing.T) {
	testenv.Slow(t)
	inPendingSite(t, func(s *site) {
		t, h := s.T, s.h
		const remedy = "hearsay join"
		requireAll(t, s.dig("web.role"), "SERVFAIL 0", "Not Ready")
		for _, path := range []string{"/readyz", "/v1/members?role=web", "/v1/owners?key=k", "/v1/placements", "/v1/kv", "/v1/kv/changes"} {
			requireAll(t, s.get(path), "503 (", remedy)
		}
		for command, code := range map[string]int{
			"kv get flag": exitNotJoined, "kv set flag off": exitNotJoined, "kv watch": exitNotJoined, "shards": exitNotJoined,
			"members -role web": exitNotJoined, "wait": exitNotConverged, "call -list": exitFailure,
		} {
			if out := h.requireFailure(t, code, remedy, s.atBalancer(command+" -timeout 1s")...); out != "" {
				t.Errorf("%s prints %q", command, out)
			}
		}
		listed, keys := s.follow("/v1/events?members=true"), h.begin(t, s.atBalancer("kv watch")...)
		if listed.String() != "" {
			t.Errorf("the stream has %s", listed)
		}

		s.firewall.Open()
		s.requireServersFor(3*time.Second, true)
		keys.await(t, "flag  value on")
		requireAll(t, strings.Split(listed.String(), "\n")[1], "members_listed", "w0", "w1", "w2")
		requireAll(t, s.get("/readyz"), "200 () ok")
	})
}

func TestPendingAgentCanBeInspected(t *testing.T) {
	inPendingSite(t, func(s *site) {
		t, h := s.T, s.h
		requireAll(t, s.get("/v1/members"), "200 (pending)", `"freshness": "pending"`)
		requireAll(t, s.get("/v1/members?status=dead"), "200 (pending)")
		requireAll(t, s.get("/metrics"), `hearsay_view_freshness{freshness="pending"} 1`)
		for command, want := range map[string]string{"status": "pending: ", "members": "the view is pending", "doctor": "hearsay join"} {
			_, out, _ := h.invoke(t, s.atBalancer(command)...)
			requireAll(t, out, want)
		}
		h.begin(t, s.atBalancer("ui")...).await(t, "web UI")
		watch := h.begin(t, s.atBalancer("watch")...)
		watch.await(t, "live members: lb; the view is pending")
		h.mustRun(t, s.atBalancer("state set labels.rack=7")...)
		watch.await(t, "member lb: labels rack=7")
		s.firewall.Open()
		watch.await(t, "the view is current")
	})
}

func TestAgentWithoutGossipKeepsItsAnswers(t *testing.T) {
	testenv.Slow(t)
	for name, flags := range map[string][]string{"in the placement": {"-placement", sitePlacement}, "outside it": nil} {
		t.Run(name, func(t *testing.T) { inSite(t, flags, keepsAnswersWithoutGossip) })
	}
}

func keepsAnswersWithoutGossip(s *site) {
	t, h := s.T, s.h
	answers := map[string]string{}
	for _, command := range []string{"kv get flag", "kv list", "shards", "shards -wide key"} {
		answers[command] = h.mustRun(t, s.atBalancer(command)...)
	}
	early, keys, plainKeys := s.follow("/v1/events?members=true"), h.begin(t, s.atBalancer("kv watch")...), s.follow("/v1/kv/changes")
	s.firewall.Shut()
	s.requireServersFor(5*time.Second, false)

	requireAll(t, s.dig("http.service"), "NOERROR 3", "Stale Answer")
	requireAll(t, s.dig("new.service"), "SERVFAIL")
	requireAll(t, s.get("/readyz"), "200 () ok\nthe view is stale")
	for _, path := range []string{"/v1/members", "/v1/members?role=web", "/v1/owners?key=k", "/v1/placements"} {
		requireAll(t, s.get(path), "200 (stale)", `"freshness": "stale"`)
	}
	for command, want := range answers {
		if got := h.requireFailure(t, exitDone, staleNote, s.atBalancer(command)...); got != want {
			t.Errorf("%s prints %q, want %q", command, got, want)
		}
	}
	requireAll(t, h.requireFailure(t, exitNotConverged, staleNote, s.atBalancer("members -role web -available -timeout 1s")...), "w0", "w1", "w2")
	requireAll(t, h.requireFailure(t, exitNotConverged, "", s.atBalancer("members -timeout 1s")...), "w0  dead", "the view is stale")
	late := s.follow("/v1/events?members=true")
	requireAll(t, strings.Split(late.String(), "\n")[1], `"freshness":"stale"`, "w0", "w1", "w2", `"web"`)
	keys.await(t, "view is stale")

	s.firewall.Open()
	s.requireServersFor(5*time.Second, false)
	keys.await(t, "current again")
	requireAll(t, s.dig("new.service"), "NXDOMAIN 0 []")
	if events := early.String() + late.String(); strings.Contains(events, `["died"],"member":{"id":"w`) {
		t.Errorf("a server has died in %s", events)
	}
	if strings.Contains(plainKeys.String(), "freshness") {
		t.Errorf("a stream has lines that its reader has not asked for: %s", plainKeys)
	}
}

func TestLastSurvivorJoinsItself(t *testing.T) {
	testenv.Slow(t)
	goesOn := func(s *site) {
		requireAll(s.T, s.dig("new.service"), "SERVFAIL")
		s.h.mustRun(s.T, s.atBalancer("join "+balancerGossip)...)
		s.h.mustRun(s.T, s.atBalancer("wait")...)
		s.h.kv(s.T, s.lb, "set", "flag", "off", "-wait", "1")
		synctest.Wait() // DNS follows the view on its own goroutine; no time passes
		requireAll(s.T, s.dig("web.role"), "NXDOMAIN 0 []")
	}
	t.Run("pending", func(t *testing.T) { inPendingSite(t, goesOn) })
	t.Run("stale", func(t *testing.T) {
		inSite(t, nil, func(s *site) {
			for _, web := range s.webs {
				web.kill(s.T)
			}
			time.Sleep(10 * time.Second)
			goesOn(s)
		})
	})
}

func TestCallReachesAMemberThatIsReturning(t *testing.T) {
	inSite(t, nil, func(s *site) {
		t, h, web := s.T, s.h, s.webs[0].address
		if err := s.node.HandleCalls(gossip.Signature{Name: "echo"}, func(_ context.Context, request []byte) ([]byte, error) { return request, nil }); err != nil {
			t.Fatal(err)
		}
		s.firewall.Shut()
		time.Sleep(1500 * time.Millisecond)
		s.firewall.Open()
		testenv.Eventually(t, "the balancer is returning", func() bool {
			return strings.Contains(h.mustRun(t, "status", "-json", "-admin", web), `"returning": true`)
		})
		for _, receivers := range [][]string{nil, {"-role", "lb"}, {"-member", "lb"}} {
			requireAll(t, h.requireFailure(t, exitDone, "", slices.Concat([]string{"call", "echo", "hello", "-admin", web}, receivers)...), "hello")
		}
		requireAll(t, h.requireFailure(t, exitNotConverged, "", "members", "-admin", web), "dead (returning)")
	})
}
