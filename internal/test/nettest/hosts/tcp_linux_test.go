package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// serviceFlags give each of three agents cluster state, a handler and the quorum.
const serviceFlags = " -kv -handle echo=cat -expect 3 -data-dir /" + contestData

// succeed runs a line of the shell on the agent's host, and returns its output.
func (a *agent) succeed(line string) string {
	a.t.Helper()
	output, err := a.host.command("timeout", fmt.Sprint(testenv.Hung.Seconds()), "sh", "-c", line).CombinedOutput()
	if err != nil {
		a.t.Fatalf("%s: %.100s: %v\n%.2000s\n%s", a.id, line, err, output, a.lastLines())
	}
	return string(output)
}

// wantServices waits until agents with serviceFlags agree. Then each uses cluster state, small and large calls, and a lock.
func wantServices(t *testing.T, all ...*agent) {
	t.Helper()
	awaitCurrent(t, all...)
	patience := " -timeout " + testenv.Hung.String()
	for i, a := range all {
		a.succeed("hearsay wait" + patience)
		a.succeed("hearsay kv set writer " + a.id + " -wait all" + patience)
		if got := all[(i+1)%len(all)].succeed("hearsay kv get writer"); strings.TrimSpace(got) != a.id {
			t.Errorf("the next agent reads %q after the write of %s", got, a.id)
		}
		for _, size := range []int{10, 100_000} {
			if got := strings.Count(a.succeed("hearsay call echo "+strings.Repeat("@", size)+patience), "@"); got != size*len(all) {
				t.Errorf("%s has called %d members with %d bytes, and has got %d back", a.id, len(all), size, got)
			}
		}
		a.succeed("hearsay lock job -- true")
	}
}

// wantServicesThroughCrash starts three agents, and checks their services before and after the crash of one, and after its return.
func (c *cluster) wantServicesThroughCrash(start func(*host) *agent) {
	c.t.Helper()
	var all []*agent
	for _, h := range c.lab.hosts[:3] {
		all = append(all, start(h))
	}
	wantServices(c.t, all...)
	(&ward{cluster: c}).want("", "nothing is wrong", all[0])
	for _, a := range all {
		wantNoStatusSince(c.t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
	}
	all[0].kill()
	wantServices(c.t, all[1:]...)
	all[0] = start(all[0].host)
	wantServices(c.t, all...)
}

func TestClusterWithoutUDP(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newCluster(t, "tcp", "lab", newLab(t, 3, lan4))
	for _, h := range c.lab.hosts {
		h.iptables("-P INPUT DROP", "-A INPUT -p tcp --dport 7946 -j ACCEPT", "-A INPUT -p tcp -m conntrack --ctstate ESTABLISHED -j ACCEPT")
	}
	c.wantServicesThroughCrash(func(h *host) *agent { return c.start(h, serviceFlags, c.join(c.lab.hosts...)) })
}

// proxyFile makes HAProxy a sidecar: the agent sees all peers at 127.0.0.1. Without a backend, it still accepts connections, and
// holds them while it retries.
const proxyFile = `global
  maxconn 200
  nbthread 1
listen hearsay
  mode tcp
  bind :7946
  retries 30
  timeout connect 1s
  timeout client 10m
  timeout server 10m
  server agent 127.0.0.1:7000
`

// newProxiedCluster has HAProxy on each host.
func newProxiedCluster(t *testing.T, hosts int) *cluster {
	c := newCluster(t, "tcp", "lab", newLab(t, hosts, lan4))
	needCommand(t, "haproxy", "haproxy")
	for _, h := range c.lab.hosts {
		h.write("haproxy.cfg", proxyFile, 0o644)
		process.StartIn(t, "HAProxy on "+h.name, h.command("haproxy", "-db", "-f", "haproxy.cfg"))
		testenv.Eventually(t, "HAProxy on "+h.name, func() bool { return strings.Contains(h.run("ss -ltn"), ":7946") })
	}
	return c
}

// startProxied starts an agent that only its proxy reaches. It advertises a port of its host.
func (c *cluster) startProxied(h *host, port int, flags string) *agent {
	return c.start(h, fmt.Sprintf("-set tcp.listen=127.0.0.1:7000 -set advertise=%v:%d", h.addresses[0], port), flags, c.join(c.lab.hosts[:3]...))
}

func TestClusterBehindHAProxy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newProxiedCluster(t, 3)
	c.wantServicesThroughCrash(func(h *host) *agent { return c.startProxied(h, 7946, serviceFlags) })
}

// One agent advertises its own port instead of its proxy's. The connections that it opens must not hide that.
func TestWrongAddressBehindHAProxy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := newProxiedCluster(t, 4)
	w := &ward{cluster: c, n4: c.lab.hosts[3]}
	for _, h := range c.lab.hosts[:3] {
		w.healthy = append(w.healthy, c.startProxied(h, 7946, ""))
	}
	agentsAgree(t, w.healthy...)
	wrong := c.startProxied(w.n4, 7000, "")
	w.want("unreachable[n4]", "behind a proxy", w.with(wrong)...)
	wrong.leave()
	agentsAgree(t, w.with(c.startProxied(w.n4, 7946, ""))...)
}

// A firewall begins to block the preferred transport of one host, and later ends that.
func TestServicesFallBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, test := range []struct{ first, second, action string }{
		{"udp", "tcp", "REJECT"}, {"tcp", "udp", "REJECT --reject-with tcp-reset"},
	} {
		t.Run(test.first, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, test.first, "lab", newLab(t, 3, lan4))
			c.additional = []string{test.second}
			var all []*agent
			for _, h := range c.lab.hosts {
				all = append(all, c.start(h, serviceFlags, c.join(c.lab.hosts...)))
			}
			awaitCurrent(t, all...)
			all[2].host.iptables("-A INPUT -i eth0 -p " + test.first + " -j " + test.action)
			wantServices(t, all...)
			w := &ward{cluster: c}
			w.want("fallback_route[n1 n2] fallback_route[n3]", "reaches n3 only over "+test.second, all[0])
			all[2].host.iptables("-F INPUT")
			w.want("", "nothing is wrong", all[0])
			for _, a := range all {
				wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
			}
		})
	}
}

// filesOfMoveToTCP returns the configuration files in docs/operate/networks.md: the first one, and one for each step.
func filesOfMoveToTCP(t *testing.T) (files []string) {
	const path = "docs/operate/networks.md"
	section, err := manual.Parse(path, documented(t, path, "(?s)## Switch the transport\n(.*?)\nTo move back"))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range section.BlocksIn("yaml") {
		files = append(files, block.Code)
	}
	if len(files) != 4 {
		t.Fatalf("the move to TCP has %d files, want 4", len(files))
	}
	return files
}

func TestClusterMovesToTCPAndBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c, files := newCluster(t, "udp", "lab", newLab(t, 3, lan4)), filesOfMoveToTCP(t)
	c.must(os.Rename(c.caFile(), filepath.Join(c.dir, "ca.pem")))
	start := func(h *host, step int) *agent {
		c.issue(h.name, c.ca)
		file := filepath.Join(c.dir, h.name+".yaml")
		c.replaceFile(file, fmt.Appendf(nil, "cluster: lab\nprobe_interval: %v\npause_tolerance: %v\n%s",
			probeInterval, pauseTolerance, strings.ReplaceAll(files[step], "n1", h.name)))
		return h.agent("-config " + file + serviceFlags + c.join(c.lab.hosts...))
	}
	var all []*agent
	for _, h := range c.lab.hosts {
		all = append(all, start(h, 0))
	}
	wantServices(t, all...)
	for _, step := range []int{1, 2, 3, 2, 1, 0} {
		for i, a := range all {
			a.leave()
			wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
			all[i] = start(a.host, step)
			if awaitCurrent(t, all...); i == 0 { // the members now differ
				wantServices(t, all...)
			}
		}
		(&ward{cluster: c}).want("", "nothing is wrong", all[0])
	}
}
