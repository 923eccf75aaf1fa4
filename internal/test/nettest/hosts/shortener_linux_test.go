package hosts

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The shortener of the second tutorial runs alone, grows to three members, and goes through a rollout, a partition and a crash of
// all. It loses no confirmed write, and the rollout fails no request.
func TestShortener(t *testing.T) {
	testenv.Long(t)
	needLab(t)
	needCommand(t, "curl", "curl")
	page := readShortenerManual(t)
	first, second := page.build(t)
	newShortener := func(t *testing.T) *shortener {
		return &shortener{t: t, page: page, first: first, second: second, links: &linkLedger{t: t}}
	}
	t.Run("alone", func(t *testing.T) { newShortener(t).useAlone() })
	t.Parallel() // only now, because the compiler would starve the agents of other tests

	for transport, next := range map[string]string{"udp": "quic", "quic": "tcp", "tcp": "udp"} {
		t.Run(transport, func(t *testing.T) {
			t.Parallel()
			newShortener(t).growOnOneHost(transport, next)
		})
	}
	t.Run("three hosts", func(t *testing.T) {
		t.Parallel()
		newShortener(t).growToThreeHosts()
	})
}

// shortener is one case of TestShortener.
type shortener struct {
	t    *testing.T
	page shortenerManual
	// first and second are the builds before and after the rollout.
	first, second shortenerBuild
	// members is empty until the cluster grows. The first one has the data of the cluster of one.
	members []*shortenerMember
	links   *linkLedger
}

// shortenerMember is a member through all its restarts.
type shortenerMember struct {
	host *host
	// command starts the member, and has "go run ." for the executable.
	command string
	// address is that of the service, and metrics that of /readyz.
	address, metrics string
	// connections begin on the member's own host, so they outlast a partition.
	connections *http.Transport
	// running is the latest process. The load does not use it.
	running *agent
	// storesTitles is that of the latest build.
	storesTitles atomic.Bool
	// readyAt is when the load balancer last asked for /readyz, or nil if the member was not ready then.
	readyAt atomic.Pointer[time.Time]
}

func newShortenerMember(h *host, command, address, metrics string) *shortenerMember {
	m := &shortenerMember{host: h, command: command, address: address, metrics: metrics}
	m.connections = &http.Transport{DialContext: h.dial}
	h.lab.t.Cleanup(m.connections.CloseIdleConnections)
	return m
}

func (m *shortenerMember) start(build shortenerBuild) {
	t := m.host.lab.t
	m.storesTitles.Store(build.storesTitles)
	a := m.host.start("sh", "-ec", "exec "+replaceOnce(t, m.command, "go run .", `"$0"`), build.path)
	m.running = a
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s as %s: %s", filepath.Base(build.path), m.address, a.lastLines())
		}
	})
}

func (s *shortener) loneMember(h *host) *shortenerMember {
	return newShortenerMember(h, s.page.startAlone, "127.0.0.1:8080", "127.0.0.1:9746")
}

// useAlone runs the page's commands for a cluster of one, and restarts it. The times include the start of the process.
func (s *shortener) useAlone() {
	h := newLab(s.t, 1, lan4).hosts[0]
	m := s.loneMember(h)
	start := func(occasion string) {
		began := time.Now()
		m.start(s.first)
		s.links.awaitWrites(m, 1)
		s.t.Logf("first write %v after %s", time.Since(began).Round(time.Millisecond), occasion)
		testenv.Eventually(s.t, "/readyz", m.isReady)
	}
	start("a first start")
	h.wantPrinted(s.page.useAlone, "Location: https://go.dev", `"https://go.dev"`)
	h.wantPrinted([]string{"cat links.ndjson"}, `"key":"go"`)
	m.running.awaitEnd()
	if m.running.process.ExitCode() != 0 {
		s.t.Fatalf("%v after hearsay leave", m.running.process.Wait())
	}
	start("a clean restart")
	s.links.verify(h)
	m.running.kill()
	start("a crash")
	s.links.verify(h)
}

// fillAlone leaves the data of a cluster of one on a host, with the page's own link.
func (s *shortener) fillAlone(h *host) {
	m := s.loneMember(h)
	m.start(s.first)
	s.links.awaitWrites(m, 50)
	h.runPrinted(s.page.useAlone[0])
	stopCleanly(m.running)
}

// growOnOneHost follows the tutorial with one transport, and at the end switches to the next.
func (s *shortener) growOnOneHost(transport, next string) {
	h := newLab(s.t, 1, lan4).hosts[0]
	choose := func(transport string) {
		h.write("cluster.yaml", replaceOnce(s.t, s.page.clusterFile, "transport: udp", "transport: "+transport), 0o644)
	}
	s.fillAlone(h)
	choose(transport)
	h.runPrinted(s.page.credentials...)
	for i, command := range s.page.startThree {
		// The load balancer needs /readyz, and the firewall tells the members' outgoing connections apart by their groups.
		metrics := fmt.Sprint("127.0.0.1:", 9746+i)
		command = fmt.Sprintf("setpriv --regid=%d --clear-groups %s -metrics %s", 1000+i, command, metrics)
		s.members = append(s.members, newShortenerMember(h, command, fmt.Sprint("127.0.0.1:", 8080+i), metrics))
	}
	s.startAll(s.first)
	h.wantPrinted(s.page.useThree, "Location: https://go.dev", "n1 version 1", "n2 version 1", "n3 version 1 redirects 1")

	cut := func() {
		for _, protocol := range []string{"udp", "tcp"} {
			h.iptables("-A INPUT -p "+protocol+" --dport 7946 -j DROP", "-A INPUT -p "+protocol+" --sport 7946 -j DROP")
		}
		h.iptables("-A OUTPUT -p tcp --dport 7947:7948 -m owner --gid-owner 1000 -j DROP")
	}
	s.rollOut()
	s.partition(cut, func() { h.iptables("-F") })
	s.crashAll()

	endAll(syscall.SIGTERM, s.processes()...)
	choose(next)
	s.startAll(s.second)
}

// growToThreeHosts moves the data of a cluster of one to a host with another name, and uses the guide's production file.
func (s *shortener) growToThreeHosts() {
	l := newLab(s.t, 3, lan4)
	laptop := l.newHost("laptop")
	s.fillAlone(laptop)
	err := os.Rename(filepath.Join(laptop.dir, "data"), filepath.Join(l.hosts[0].dir, "var/lib/shortener"))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, h := range l.hosts {
		h.name = strings.Replace(h.name, "n", "host-", 1)
		h.runPrinted("mkdir /etc/shortener")
		h.write("etc/shortener/cluster.yaml", s.page.productionFile, 0o644)
		ip := h.addresses[0].String()
		s.members = append(s.members, newShortenerMember(h, "go run . -config /etc/shortener/cluster.yaml", ip+":8080", ip+":9746"))
	}
	l.hosts[0].runPrinted("hearsay keygen -file keys")
	l.copyKeys("etc/shortener/keys")
	s.startAll(s.first)

	s.rollOut()
	s.partition(func() { l.split(l.hosts[0]) }, l.heal)
	s.crashAll()
}

func (s *shortener) processes() (all []*agent) {
	for _, m := range s.members {
		all = append(all, m.running)
	}
	return all
}

// startAll starts the members, which must then have all links, and take new ones.
func (s *shortener) startAll(build shortenerBuild) {
	s.t.Helper()
	began := time.Now()
	for _, m := range s.members {
		m.start(build)
	}
	awaitLine("member ready", s.processes()...)
	s.t.Logf("all ready after %v", time.Since(began).Round(time.Millisecond))
	for _, m := range s.members {
		s.links.awaitWrites(m, 1)
	}
	s.links.verify(s.members[0].host)
}

// rollOut stops each member as soon as the one before is ready with the second build.
func (s *shortener) rollOut() {
	load := startLinkLoad(s.links, s.members)
	load.awaitProgress()
	for _, m := range s.members {
		began := time.Now()
		stopCleanly(m.running)
		stopped := time.Now()
		m.start(s.second)
		awaitLine("member ready", m.running)
		s.t.Logf("%s took %.1f s to stop, and %.1f s to be ready", m.address, stopped.Sub(began).Seconds(), time.Since(stopped).Seconds())
	}
	load.awaitProgress()
	for _, err := range load.stop("rollout") {
		s.t.Errorf("the rollout has failed a request: %v", err)
	}
	s.links.verify(s.members[0].host)
}

// partition cuts off the first member, which once had the only replica. It must confirm no write, and the others must go on.
func (s *shortener) partition(cut, heal func()) {
	load := startLinkLoad(s.links, s.members)
	load.awaitProgress()
	cut()
	if s.links.create(s.members[0]) == nil {
		s.t.Error("a member that is cut off has confirmed a write")
	}
	for _, m := range s.members[1:] {
		s.links.awaitWrites(m, 20)
	}
	heal()
	s.links.awaitWrites(s.members[0], 20)
	testenv.Eventually(s.t, "/readyz after the partition", s.members[0].isReady)
	load.stop("partition")
	s.links.verify(s.members[0].host)
}

func (s *shortener) crashAll() {
	load := startLinkLoad(s.links, s.members)
	load.awaitProgress()
	endAll(syscall.SIGKILL, s.processes()...)
	load.stop("crash of all")
	s.startAll(s.second)
}
