//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// installed returns the path of a program from a package of Debian.
func installed(t *testing.T, program, debianPackage string) string {
	t.Helper()
	for _, name := range []string{program, "/usr/sbin/" + program} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	testenv.Unavailable(t, "%s is missing: install the package %s", program, debianPackage)
	return ""
}

func TestDigFindsMembers(t *testing.T) {
	testenv.Long(t)
	program := installed(t, "dig", "bind9-dnsutils")
	a := spawn(t, "a", anyPort, rarelyProbing("-dns", "0", "-dns-domain", "Prod.Test.", "-set", "roles=web", "-set", "services=http=8080,v6=[::1]:8081")...)
	host, port, _ := net.SplitHostPort(a.addressOfServer(t, "DNS server"))
	// These long names make the answer too large for 512 bytes.
	for i := range 6 {
		spawn(t, fmt.Sprint(strings.Repeat("B", 50), i), anyPort, rarelyProbing("-join", a.bound, "-set", fmt.Sprint("services=many=900", i))...)
	}
	dig := func(query string) string {
		args := append([]string{"-r", "-p", port, "@" + host, fmt.Sprint("+time=", testenv.Hung.Seconds())}, strings.Fields(query)...)
		out, _ := exec.CommandContext(t.Context(), program, args...).CombinedOutput() // the text has each failure
		return strings.Join(strings.Fields(string(out)), " ")
	}
	testenv.Eventually(t, "all members in DNS", func() bool { return strings.Contains(dig("many.service.prod.test SRV"), "ANSWER: 6,") })
	for query, want := range map[string][]string{
		"WEB.role.prod.test":                    {"flags: qr aa rd;", "WEB.role.prod.test. 1 IN A 127.0.0.1", "EDNS: version: 0"},
		"+tcp v6.service.prod.test AAAA":        {"IN AAAA ::1", "(TCP)"},
		"_http._tcp.prod.test SRV":              {"IN SRV 1 1 8080 a.node.prod.test.", "a.node.prod.test. 1 IN A 127.0.0.1", "(UDP)"},
		"+noedns many.service.prod.test SRV":    {"Truncated, retrying in TCP mode", "ANSWER: 6,", "ADDITIONAL: 6"},
		"a.node.prod.test ANY":                  {"IN A 127.0.0.1"},
		"role.prod.test":                        {"status: NOERROR", "ANSWER: 0,", "prod.test. 1 IN SOA"},
		"db.role.prod.test":                     {"status: NXDOMAIN", "prod.test. 1 IN SOA"},
		"example.com":                           {"status: REFUSED"},
		"+edns=1 +noednsneg a.node.prod.test":   {"status: BADVERS"},
		"+opcode=status a.node.prod.test":       {"status: NOTIMP"},
		"+ednsopt=100 +dnssec a.node.prod.test": {"status: NOERROR", "flags: do;"},
	} {
		got := dig(query)
		if slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(got, part) }) || strings.Contains(got, "malformed") {
			t.Errorf("dig %s: want %q in %s", query, want, got)
		}
	}
}

// startHAProxy runs HAProxy with the configuration of the manual, and returns a client whose requests go to it.
func startHAProxy(t *testing.T, program, dnsServer string) *http.Client {
	t.Helper()
	text, err := os.ReadFile("testdata/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	socket := strings.TrimPrefix(socketIn(t, "s"), "unix://")
	// Without retries, a request for a dead backend fails at once.
	text = []byte(strings.NewReplacer("127.0.0.1:8600", dnsServer, "bind :80", "bind "+socket+"\n    retries 0").Replace(string(text)))
	if err := os.WriteFile(socket+".cfg", text, 0o600); err != nil {
		t.Fatal(err)
	}
	process.StartIn(t, "HAProxy", exec.Command(program, "-db", "-n", "100", "-f", socket+".cfg"))
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
}

// backendsOf returns the sorted answers to two rounds of requests.
func backendsOf(proxy *http.Client) string {
	seen := make(map[string]bool)
	for range 6 {
		name := "failure"
		if answer, err := proxy.Get("http://web/"); err == nil {
			if body, _ := io.ReadAll(answer.Body); answer.StatusCode == http.StatusOK {
				name = string(body)
			}
			_ = answer.Body.Close()
		}
		seen[name] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), " ")
}

// With -v, the duration of each step is the time until HAProxy follows. TestKilledMemberLosesItsNamesInTime and
// TestDNSDropsADeadServiceInTime limit them in virtual time.
func TestHAProxyFollowsBackends(t *testing.T) {
	testenv.Long(t)
	program := installed(t, "haproxy", "haproxy")
	balancer := spawn(t, "lb", anyPort, "-set", "probe_interval=1s", "-dns", "0")
	proxy := startHAProxy(t, program, balancer.addressOfServer(t, "DNS server"))
	agents, services := make(map[string]agentProcess), make(map[string]*httptest.Server)
	for _, id := range []string{"a", "b", "c"} {
		services[id] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, id) }))
		defer services[id].Close()
		agents[id] = spawn(t, id, anyPort, "-set", "probe_interval=1s", "-join", balancer.bound,
			"-set", "services=http="+services[id].Listener.Addr().String(), "-health-check", "web="+services[id].URL)
	}
	step := func(name, want string, change func(t *testing.T)) {
		if !t.Run(name, func(t *testing.T) {
			change(t)
			testenv.Eventually(t, "the backends "+want, func() bool { return backendsOf(proxy) == want })
		}) {
			t.FailNow()
		}
	}
	step("all have started", "a b c", func(*testing.T) {})
	step("an agent is killed", "a c", agents["b"].kill)
	step("a service ends", "a", func(*testing.T) { services["c"].Close() })
	step("the last backend leaves", "failure", func(t *testing.T) { thisHost().mustRun(t, "leave", "-admin", agents["a"].address, "-timeout", hung) })
}
