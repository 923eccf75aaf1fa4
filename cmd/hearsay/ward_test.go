package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// ward is a cluster in a bubble, with real transports, the default times, and a network that can lose datagrams. The node
// n3 is at 10.0.0.3:7946.
type ward struct {
	*testing.T
	host   host
	key    udp.Key
	ca     *devca.Authority
	nodes  map[int]*gossip.Node
	admins map[int]string
	logs   map[int]*output

	mu     sync.Mutex
	random *rand.Rand
	isLost func(from, to, size int) bool
	// blocked gets no datagrams.
	blocked netip.AddrPort
}

func inWard(t *testing.T, name string, test func(*ward)) {
	runInBubble(t, name, func(t *testing.T, h host) {
		w := &ward{T: t, host: h, key: udp.NewKey(), random: rand.New(rand.NewPCG(testenv.Seed(1), 0)),
			nodes: map[int]*gossip.Node{}, admins: map[int]string{}, logs: map[int]*output{}}
		w.ca = w.authority()
		test(w)
	})
}

func (w *ward) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *ward) pass(d time.Duration) { <-time.After(d) }

func addressOf(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 7946)
}

// lose replaces the rule for lost datagrams. from and to are the numbers of hosts.
func (w *ward) lose(rule func(from, to, size int) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isLost = rule
}

// blockPort loses all datagrams to an address.
func (w *ward) blockPort(at netip.AddrPort) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked = at
}

// wardSocket follows the rule of its ward.
type wardSocket struct {
	*memnet.PacketConn
	ward *ward
}

func (s wardSocket) WriteToUDPAddrPort(payload []byte, to netip.AddrPort) (int, error) {
	s.ward.mu.Lock()
	defer s.ward.mu.Unlock()
	if netip.AddrPortFrom(to.Addr().Unmap(), to.Port()) == s.ward.blocked {
		return len(payload), nil
	}
	if rule := s.ward.isLost; rule != nil && rule(int(s.AddrPort().Addr().As16()[15]), int(to.Addr().As16()[15]), len(payload)) {
		return len(payload), nil
	}
	return s.PacketConn.WriteToUDPAddrPort(payload, to)
}

func (s wardSocket) WriteTo(payload []byte, to net.Addr) (int, error) {
	return s.WriteToUDPAddrPort(payload, to.(*net.UDPAddr).AddrPort())
}

func (w *ward) socket(at netip.AddrPort) wardSocket {
	socket, err := testnode.Network(w.T).ListenPacket(at)
	w.must(err)
	return wardSocket{socket, w}
}

func (w *ward) udp(i int) udp.Config {
	keys, err := udp.NewKeyring(w.key)
	w.must(err)
	return udp.Config{Conn: w.socket(addressOf(i)), Keys: keys}
}

func (w *ward) authority() *devca.Authority {
	ca, err := devca.New("test", devca.Options{})
	w.must(err)
	return ca
}

// quic returns a transport with a certificate of an authority. It trusts that one and the ward's.
func (w *ward) quic(i int, at netip.AddrPort, ca *devca.Authority) quic.Config {
	id, dir := fmt.Sprint("n", i), w.TempDir()
	pair, err := ca.Issue(id, devca.Options{})
	w.must(err)
	w.must(pair.Write(dir, true))
	return quic.Config{Conn: w.socket(at), CertFile: filepath.Join(dir, id+".pem"), KeyFile: filepath.Join(dir, id+".key"),
		CAFile: configure(w.T, "%s%s", w.ca.Pair.CertPEM(), ca.Pair.CertPEM())}
}

// start starts a node whose seed is n1.
func (w *ward) start(i int, open transport.Opener, changes ...func(*gossip.Config)) *gossip.Node {
	w.Helper()
	w.logs[i] = new(output)
	cfg := gossip.Config{NodeID: fmt.Sprint("n", i), Cluster: "test", Transport: open, Seeds: []string{addressOf(1).String()},
		Seed: testnode.Seed(w.T), Logger: slog.New(slog.NewTextHandler(w.logs[i], nil))}
	for _, change := range changes {
		change(&cfg)
	}
	node, err := gossip.Start(w.Context(), cfg)
	w.must(err)
	w.Cleanup(func() { _ = node.Close() })
	w.nodes[i], w.admins[i] = node, serveAdmin(w.T, node)
	return node
}

// startUDP and startQUIC start the nodes from n1 on, and let them settle.
func (w *ward) startUDP(count int) {
	for i := 1; i <= count; i++ {
		w.start(i, w.udp(i))
	}
	w.pass(20 * time.Second)
}

func (w *ward) startQUIC(count int) {
	for i := 1; i <= count; i++ {
		w.start(i, w.quic(i, addressOf(i), w.ca))
	}
	w.pass(20 * time.Second)
}

// doctor returns the kinds and nodes of the findings on a host, such as "dead[n3] clock[n4]", and their texts.
func (w *ward) doctor(i int) (kinds, text string) {
	w.Helper()
	_, out, errs := w.host.invoke(w.T, "doctor", "-json", "-admin", w.admins[i])
	var d gossip.Diagnosis
	if err := json.Unmarshal([]byte(out), &d); err != nil {
		w.Fatal(err, errs)
	}
	var all []string
	for _, f := range d.Findings {
		all = append(all, fmt.Sprintf("%s%v", f.Kind, f.Nodes))
	}
	return strings.Join(all, " "), findingLines(d.Findings)
}

// want fails unless doctor has exactly these findings on each host, with a text. It returns the last output.
func (w *ward) want(findings, wanted string, hosts ...int) (text string) {
	w.Helper()
	for _, i := range hosts {
		var kinds string
		if kinds, text = w.doctor(i); kinds != findings || !strings.Contains(text, wanted) {
			w.Errorf("n%d finds %q, want %q with %q:%s", i, kinds, findings, wanted, text)
		}
	}
	return text
}
