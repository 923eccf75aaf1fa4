package hosts

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// The failure detector is fast. If the machine is too slow for it, [stalls] has the evidence.
const (
	probeInterval  = 300 * time.Millisecond
	pauseTolerance = 2 * time.Second
)

var (
	// transports are the transports with which every scenario runs. TCP has scenarios of its own, and runs the others
	// with -transports=tcp.
	transports         = []string{"udp", "quic"}
	scenarioTransports = flag.String("transports", strings.Join(transports, ","), "the transports of the scenarios")
	// ports are the ports of the nodes. Each node has a host of its own.
	ports = map[string]uint16{"udp": 7946, "quic": 7947, "tcp": 7946}
)

// onEachTransport runs a scenario with each transport.
func onEachTransport(t *testing.T, hosts int, interfaces []nic, scenario func(*cluster)) {
	for transport := range strings.SplitSeq(*scenarioTransports, ",") {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			scenario(newCluster(t, transport, "lab", newLab(t, hosts, interfaces...)))
		})
	}
}

// cluster creates the nodes of one cluster and their credentials.
type cluster struct {
	t   *testing.T
	lab *lab
	// transport and additional are the transports of the next nodes. seedTransport
	// selects the addresses of their seeds.
	transport      string
	additional     []string
	seedTransport  string
	udpKeys        string // the settings of the UDP transport for keys and plaintext
	probeInterval  time.Duration
	pauseTolerance time.Duration
	name           string
	dir            string
	ca             *devca.Authority
}

func newCluster(t *testing.T, transport, name string, l *lab) *cluster {
	t.Helper()
	c := &cluster{t: t, lab: l, transport: transport, seedTransport: transport, udpKeys: "key_file: keys",
		probeInterval: probeInterval, pauseTolerance: pauseTolerance, name: name, dir: t.TempDir()}
	c.must(udp.WriteKeyFile(c.keyFile(), udp.NewKey()))
	c.ca = c.newAuthority()
	c.trust(c.ca)
	return c
}

// useDefaultTimes gives the next nodes the timing of an agent without settings.
func (c *cluster) useDefaultTimes() { c.probeInterval, c.pauseTolerance = time.Second, 3*time.Second }

// must fails the test if err is not nil.
func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) keyFile() string { return filepath.Join(c.dir, "keys") }

func (c *cluster) caFile() string { return filepath.Join(c.dir, "trusted.pem") }

func (c *cluster) newAuthority() *devca.Authority {
	c.t.Helper()
	ca, err := devca.New(c.name, devca.Options{})
	c.must(err)
	return ca
}

// trust makes all nodes accept only the certificates of these authorities.
func (c *cluster) trust(authorities ...*devca.Authority) {
	c.t.Helper()
	var all []byte
	for _, ca := range authorities {
		all = append(all, ca.Pair.CertPEM()...)
	}
	c.replaceFile(c.caFile(), all)
}

// replaceFile replaces the content of a file in one step.
func (c *cluster) replaceFile(name string, content []byte) {
	c.t.Helper()
	c.must(os.WriteFile(name+".new", content, 0o600))
	c.must(os.Rename(name+".new", name))
}

// issue writes a new certificate for a node.
func (c *cluster) issue(id string, ca *devca.Authority) {
	c.t.Helper()
	pair, err := ca.Issue(id, devca.Options{})
	c.must(err)
	c.must(pair.Write(c.dir, true))
}

// join returns the flags for seeds on these hosts, by address.
func (c *cluster) join(seeds ...*host) string {
	flags := ""
	for _, seed := range seeds {
		flags += fmt.Sprintf(" -join %v", netip.AddrPortFrom(seed.addresses[0], ports[c.seedTransport]))
	}
	return flags
}

// joinByName returns the flags for seeds on these hosts, by name.
func (c *cluster) joinByName(seeds ...*host) string {
	flags := ""
	for _, seed := range seeds {
		flags += fmt.Sprintf(" -join %s:%d", seed.name, ports[c.seedTransport])
	}
	return flags
}

// start starts an agent on a host. It binds all addresses, and its node ID is the name of the
// host. Without flags, its seeds are the first two hosts.
func (c *cluster) start(h *host, flags ...string) *agent {
	c.t.Helper()
	if len(flags) == 0 {
		flags = []string{c.join(c.lab.hosts[:2]...)}
	}
	wildcard := netip.IPv4Unspecified()
	if len(h.addresses) > 0 && h.addresses[len(h.addresses)-1].Is6() {
		wildcard = netip.IPv6Unspecified()
	}
	c.issue(h.name, c.ca)
	file := filepath.Join(c.dir, h.name+".yaml")
	text := fmt.Appendf(nil, nodeFile, c.name, c.transport, strings.Join(c.additional, ", "), c.probeInterval, c.pauseTolerance, h.name,
		netip.AddrPortFrom(wildcard, ports["udp"]), c.udpKeys, netip.AddrPortFrom(wildcard, ports["quic"]))
	if c.transport == "tcp" || slices.Contains(c.additional, "tcp") { // the section inherits the rest from QUIC
		text = fmt.Appendf(text, "tcp: {listen: %q}\n", netip.AddrPortFrom(wildcard, ports["tcp"]))
	}
	c.must(os.WriteFile(file, text, 0o600))
	return h.agent("-config " + file + " " + strings.Join(flags, " "))
}

// nodeFile is the configuration of a node. It configures both transports. The node uses
// only the transports that transport and additional_transports name.
const nodeFile = `cluster: %s
transport: %s
additional_transports: [%s]
probe_interval: %v
pause_tolerance: %v
labels:
  name: %q
udp:
  listen: "%v"
  %s
  reload_interval: 1s
quic:
  listen: "%v"
  cert_file: "{node_id}.pem"
  key_file: "{node_id}.key"
  ca_file: trusted.pem
  reload_interval: 1s
`

// startAll starts one node on each of the hosts and waits until their views agree.
func (c *cluster) startAll(hosts ...*host) []*agent {
	c.t.Helper()
	var all []*agent
	for _, h := range hosts {
		all = append(all, c.start(h))
	}
	agentsAgree(c.t, all...)
	return all
}

// wantNoStatusFor waits for the given time. It fails the test if an agent reports in that
// time that a member has changed to one of the statuses.
func wantNoStatusFor(t *testing.T, all []*agent, duration time.Duration, statuses ...hearsay.Status) {
	t.Helper()
	var skipped []int
	for _, a := range all {
		skipped = append(skipped, a.changeCount())
	}
	<-time.After(duration)
	for i, a := range all {
		wantNoStatusSince(t, a, skipped[i], statuses...)
	}
}

// wantNoStatusSince fails the test if an agent has reported, after the skipped changes, that
// a member has changed to one of the statuses.
func wantNoStatusSince(t *testing.T, a *agent, skipped int, statuses ...hearsay.Status) {
	t.Helper()
	if changes := a.doubts(skipped, statuses...); len(changes) > 0 {
		t.Errorf("%s has reported %v\n%s", a.id, changes, a.lastLines())
	}
}

// wantNoDrops fails the test if an agent has dropped a datagram for one of the causes.
func wantNoDrops(t *testing.T, all []*agent, causes ...transport.DropCause) {
	t.Helper()
	for _, a := range all {
		for _, cause := range causes {
			if count := a.dropped(cause); count > 0 {
				t.Errorf("%s dropped %d datagrams as %v", a.id, count, cause)
			}
		}
	}
}
