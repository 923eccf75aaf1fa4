package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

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

// The network in memory reports no closed port, so a killed agent is like a host that has lost its power.
func TestDNSDropsASilentHost(t *testing.T) {
	const limit = 7300 * time.Millisecond // detectTime in membership/timelimits_test.go
	inBubble(t, func(t *testing.T, h host) {
		random := rand.New(rand.NewPCG(testenv.Seed(1), 0))
		balancer := h.startAgent(t, "lb", "-set", "probe_interval=1s", "-dns", "8600")
		server := balancer.addressOfServer(t, "DNS server")
		if server != "127.0.0.1:8600" {
			t.Errorf("a port alone is %s", server)
		}
		backends := make(map[string]agentUnderTest)
		for i, id := range []string{"a", "b", "c"} {
			backends[id] = h.startAgent(t, id, "-set", "probe_interval=1s", "-join", balancer.bound, "-set", fmt.Sprint("services=http=808", i))
		}
		require := func(want string, since func()) {
			t.Helper()
			<-time.After(30*time.Second + time.Duration(random.Int64N(int64(3*time.Second))))
			since()
			began := time.Now()
			for membersInDNS(t, server) != want {
				if <-time.After(50 * time.Millisecond); time.Since(began) > limit {
					t.Fatalf("after %v, DNS has %s, want %s", limit, membersInDNS(t, server), want)
				}
			}
			t.Logf("DNS has %q after %v", want, time.Since(began))
		}
		require("a b c", func() {})
		require("a c", func() { backends["b"].kill(t) })
	})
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
			"-dns example.com:53": "give a port such as 8600", "-dns 127.0.0.1": "is no address", "-dns 65536": "is no address",
			"-dns-domain a..b": "is no domain", "-dns-domain .": "is no domain", "-max-streams 0": "agent.max_streams",
			"-admin-group 0": "every user of the host can use the port", "-read-only-group 0": "give that, too",
			"-read-only tcp://192.0.2.1:80": "not a loopback address", "-read-only tcp://127.0.0.1:8001": "give another address",
		} {
			args := agentArgs(t, "a", "tcp://127.0.0.1:8001", append(strings.Fields(flags), "-check"))
			if code, _, errs := h.invoke(t, args...); code != exitConfig || !strings.Contains(errs, want) {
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
