package main

import (
	"encoding/json"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// addressOfServer waits until an agent logs a server, and returns its address.
func (a agentUnderTest) addressOfServer(t *testing.T, message string) string {
	t.Helper()
	var line struct{ Address string }
	if err := json.Unmarshal([]byte(a.await(t, message)), &line); err != nil {
		t.Fatal(err)
	}
	return line.Address
}

// membersInDNS returns the sorted IDs of the members with the service http.
func membersInDNS(t *testing.T, server string) string {
	t.Helper()
	raw, err := testnode.Network(t).DialContext(t.Context(), "tcp", server)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	conn := dns.Conn{Conn: raw}
	_ = conn.WriteMsg(&dns.Msg{Question: []dns.Question{{Name: "_http._tcp.hearsay.internal.", Qtype: dns.TypeSRV, Qclass: dns.ClassINET}}})
	answer, err := conn.ReadMsg()
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, r := range answer.Answer {
		ids = append(ids, strings.TrimSuffix(r.(*dns.SRV).Target, ".node.hearsay.internal."))
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// requireDropFromDNS starts three backends with the default settings and a check. It harms one, which must leave DNS within a limit.
func requireDropFromDNS(t *testing.T, limit time.Duration, harm func(t *testing.T, agent agentUnderTest, service net.Listener)) {
	inBubble(t, func(t *testing.T, h host) {
		balancer := h.startAgent(t, "lb", "-set", "probe_interval=1s", "-dns", "8600")
		server := balancer.addressOfServer(t, "DNS server")
		var agent agentUnderTest
		var service net.Listener
		for _, id := range []string{"a", "b", "c"} {
			service = testnode.Listener(t)
			defer service.Close()
			go func(l net.Listener) { _ = http.Serve(l, http.NotFoundHandler()) }(service)
			at := service.Addr().String()
			agent = h.startAgent(t, id, "-set", "probe_interval=1s", "-join", balancer.bound, "-set", "services=http="+at, "-health-check", "web=tcp://"+at)
		}
		<-time.After(20*time.Second + time.Duration(rand.New(rand.NewPCG(testenv.Seed(1), 0)).Int64N(int64(2*time.Second))))
		if got := membersInDNS(t, server); got != "a b c" {
			t.Fatalf("DNS has %s", got)
		}
		harm(t, agent, service)
		began := time.Now()
		for membersInDNS(t, server) != "a b" {
			if <-time.After(50 * time.Millisecond); time.Since(began) > limit {
				t.Fatalf("after %v, DNS has %s", limit, membersInDNS(t, server))
			}
		}
		t.Logf("the backend is gone after %v", time.Since(began))
	})
}

// A load balancer that asks twice a second must drop the backend within 6 s.
func TestDNSDropsADeadServiceInTime(t *testing.T) {
	const limit = 3 * time.Second // two attempts of the check, and less than a probe interval for the news
	requireDropFromDNS(t, limit, func(_ *testing.T, _ agentUnderTest, service net.Listener) { _ = service.Close() })
}

// The network in memory reports no closed port, so a killed agent is like a host that has lost its power.
func TestDNSDropsASilentHost(t *testing.T) {
	const limit = 7300 * time.Millisecond // detectTime in membership/timelimits_test.go
	requireDropFromDNS(t, limit, func(t *testing.T, agent agentUnderTest, _ net.Listener) { agent.kill(t) })
}

func TestReadOnlyAddressOfAgent(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		a := h.startAgent(t, "a", "-read-only", anyPort, "-max-streams", "2")
		readOnly := a.addressOfServer(t, "read-only admin API")
		for _, address := range []string{readOnly, a.address} {
			for i := range 3 {
				if r := h.begin(t, "watch", "-admin", address); r.hasEnded() != (i == 2) || i == 2 && !strings.Contains(r.errs.String(), "-max-streams") {
					t.Errorf("reader %d of %s: %s", i, address, &r.printed)
				}
			}
		}
		h.mustRun(t, "members", "-admin", readOnly)
		if code, _, errs := h.invoke(t, "leave", "-admin", readOnly); code != exitFailure || !strings.Contains(errs, "read-only") {
			t.Errorf("exit code %d, %s", code, errs)
		}
		for _, command := range [][]string{{"doctor"}, {"members"}, {"health", "healthy"}, {"leave"}} {
			h.mustRun(t, append(command, "-admin", a.address)...)
		}
		a.requireEnd(t, exitDone)
	})
}

func TestInvalidAccessSettings(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		for flags, want := range map[string]string{
			"-dns example.com:53": "give a port such as 8600", "-dns 127.0.0.1": "is not an address", "-dns 65536": "is not an address",
			"-dns-domain a..b": "is not a domain", "-dns-domain .": "is not a domain", "-max-streams 0": "-max-streams: 0 is out of range",
			"-admin-group 0": "every user of the host can use the port", "-read-only-group 0": "requires -read-only",
			"-read-only tcp://192.0.2.1:80": "not a loopback address", "-read-only tcp://127.0.0.1:8001": "give another address",
		} {
			args := agentArgs(t, "a", "tcp://127.0.0.1:8001", append(strings.Fields(flags), "-check"))
			if code, _, errs := h.invoke(t, args...); code != daemon.ExitConfig || !strings.Contains(errs, want) {
				t.Errorf("%s: exit code %d, %s", flags, code, errs)
			}
		}
		for given, want := range map[string]string{":8600": "127.0.0.1:8600", "localhost:53": "127.0.0.1:53", "0.0.0.0:53": "0.0.0.0:53", "[::1]:53": "[::1]:53"} {
			_, out, errs := h.invoke(t, agentArgs(t, "a", anyPort, []string{"-check", "-dns", given})...)
			if !regexp.MustCompile(`agent.dns +flag +` + regexp.QuoteMeta(want)).MatchString(out) {
				t.Errorf("-dns %s: %s%s", given, out, errs)
			}
		}
	})
}
