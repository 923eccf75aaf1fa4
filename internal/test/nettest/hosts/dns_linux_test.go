package hosts

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// awaitOutput repeats a command until it prints a text.
func (h *host) awaitOutput(command, want string) {
	h.lab.t.Helper()
	testenv.Eventually(h.lab.t, want+" from "+command, func() bool { return strings.Contains(h.run(command), want) })
}

func TestDNSOverUDPOnEachAddressOfAHost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	l := newLab(t, 2, nic{onLAN: true, addresses: []string{"10.77.0.%/24", "10.77.0.10%/24", "fd77::%/64", "fd77::10%/64", "fe80::%/64", "192.0.2.%/24"}})
	needCommand(t, "dig", "bind9-dnsutils")
	server, client := l.hosts[0], l.hosts[1]
	// Like most clients, dig ignores an answer from another address than the one that it has asked.
	const dig, record = "dig +ignore n1.node.hearsay.internal @", "ANSWER: 1,"

	a := server.agent("-dns [::]:53")
	for _, address := range []string{"10.77.0.1", "10.77.0.101", "fd77::1", "fd77::101", "fe80::1%eth0"} {
		client.awaitOutput(dig+address, record)
		server.awaitOutput(dig+address, record)
	}
	const remedy = "-dns-allow private,192.0.2.2"
	for range 3 {
		client.awaitOutput(dig+"192.0.2.1", " tc ")
	}
	a.leave()
	if count := a.logged(remedy); count != 1 {
		t.Errorf("the log has the remedy %d times", count)
	}

	a = server.agent("-dns 0.0.0.0:53 " + remedy + " -dns-allow 198.51.100.0/24")
	client.awaitOutput(dig+"192.0.2.1", record)
	server.container(7946).awaitOutput(dig+"10.77.0.101", record)
	a.leave()

	server.agent("-dns 0.0.0.0:53 -dns-allow 127.0.0.1")
	client.awaitOutput(dig+"10.77.0.1", " tc ")
}

// Both resolvers refuse private addresses from other servers here, as many installations do, and unbound validates.
const (
	strictDnsmasq = "no-resolv\nstop-dns-rebind\nconf-dir=/etc/dnsmasq.d\n"
	strictUnbound = `include-toplevel: "/etc/unbound/unbound.conf.d/*.conf"
server:
    username: ""
    private-address: 10.0.0.0/8
    trust-anchor: ". DS 1 8 2 0000000000000000000000000000000000000000000000000000000000000000"
`
)

func TestResolversForwardAsTheManualSays(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, r := range []struct{ program, debianPackage, file, content string }{
		{"dnsmasq", "dnsmasq-base", "etc/dnsmasq.conf", strictDnsmasq},
		{"unbound", "unbound", "etc/unbound/unbound.conf", strictUnbound},
	} {
		t.Run(r.program, func(t *testing.T) {
			h := newLab(t, 1, lan4).hosts[0]
			needCommand(t, r.program, r.debianPackage)
			needCommand(t, "dig", "bind9-dnsutils")
			h.agent("-insecure -id Web-3.example.com -dns 8600 -set services=http=8080")
			h.awaitOutput("dig -p 8600 @127.0.0.1 http.service.hearsay.internal", "10.77.0.1")

			file := documented(t, "docs/agent/services.md", "For "+r.program+", in `(.*)`")
			h.run("mkdir -p " + filepath.Dir(file))
			h.write(file, documented(t, "docs/agent/services.md", "For "+r.program+", in .*\n\n```text\n([^`]*)"), 0o644)
			h.write(r.file, r.content, 0o644)
			h.write("etc/resolv.conf", "nameserver 127.0.0.1\n", 0o644)
			h.write("etc/passwd", "nobody:x:65534:65534::/:/usr/sbin/nologin\n", 0o644)
			process.StartIn(t, r.program, h.command(r.program, "-d"))

			h.awaitOutput("getent hosts http.service.hearsay.internal", "10.77.0.1")
			h.awaitOutput("dig +short _http._tcp.hearsay.internal SRV", "1 1 8080 web-3-")
			h.run("hearsay health unhealthy")
			h.awaitOutput("dig http.service.hearsay.internal", "NXDOMAIN")
			h.awaitOutput("getent hosts Web-3.example.com.node.hearsay.internal", "10.77.0.1")
		})
	}
}

func TestRemediesForPort53(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := newLab(t, 1, lan4).hosts[0]
	needCommand(t, "dig", "bind9-dnsutils")
	capability := documented(t, "docs/operate/systemd.md", `CapabilityBoundingSet=CAP_(\w+)`)
	const restricted, agent = "setpriv --no-new-privs --inh-caps=-all --bounding-set=-all", " hearsay agent -dns 53"
	h.awaitOutput(restricted+agent, "AmbientCapabilities=CAP_"+capability)
	h.start(strings.Fields(restricted + ",+" + strings.ToLower(capability) + agent)...)
	h.awaitOutput("dig @127.0.0.1 n1.node.hearsay.internal", "ANSWER: 1,")
	h.awaitOutput("hearsay agent -listen 127.0.0.1:0 -admin tcp://127.0.0.1:0 -dns 0.0.0.0:53", "another DNS server")
}
