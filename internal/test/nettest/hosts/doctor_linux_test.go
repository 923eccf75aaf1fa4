package hosts

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// In each situation, three members are healthy, and something happens to the host n4.
func TestDoctorNamesTheCause(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	runSituations(t, situations)
}

func TestDoctorNamesOtherPrograms(t *testing.T) {
	testenv.Long(t)
	if *variants == "" {
		testenv.NotApplicable(t, "it needs other programs: run it with .ci/step doctor-test")
	}
	t.Parallel()
	runSituations(t, otherPrograms)
}

// runSituations runs each situation in a lab of its own. Those whose names end in QUIC use that transport.
func runSituations(t *testing.T, situations map[string]func(*ward)) {
	for name, situation := range situations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transport := "udp"
			if strings.HasSuffix(name, "QUIC") {
				transport = "quic"
			}
			c := newCluster(t, transport, "lab", newLab(t, 4, lan4))
			situation(&ward{c, c.startAll(c.lab.hosts[:3]...), c.lab.hosts[3]})
		})
	}
}

type ward struct {
	*cluster
	healthy []*agent
	n4      *host
}

// try starts n4 with n1 as its seed.
func (w *ward) try(flags ...string) *agent {
	return w.start(w.n4, append(flags, w.join(w.lab.hosts[0]))...)
}

// admit starts n4, and waits until it is a member.
func (w *ward) admit(flags ...string) *agent {
	a := w.try(flags...)
	agentsAgree(w.t, w.with(a)...)
	return a
}

func (w *ward) with(a *agent) []*agent { return append(slices.Clone(w.healthy), a) }

var variants = flag.String("variants", "", "the folder with the programs that .ci/step doctor-test builds")

// variant returns the path of one of these programs.
func variant(name string) string { return filepath.Join(*variants, name) }

var situations = map[string]func(*ward){
	"nothing over QUIC": func(w *ward) { w.want("", "nothing is wrong: examined all 4 members", w.with(w.admit())...) },
	"wrong address": func(w *ward) {
		a := w.try(w.advertise(netip.MustParseAddr("10.77.0.200")))
		w.want("unreachable[n4]", "at 10.77.0.200:7946, and see it at 10.77.0.4:7946", w.with(a)...)
	},
	"address translation": func(w *ward) {
		a := w.start(w.n4.container(1), w.advertise(netip.MustParseAddr("172.17.0.2")), w.join(w.lab.hosts[0]))
		w.want("unreachable[n4-app]", "NAT", w.with(a)...)
	},
	"two hosts with one address": func(w *ward) {
		a := w.n4.takeOver(w.lab.hosts[2], func() *agent { return w.try() })
		w.want("shared_address[n3]", "same address as n4", w.healthy[0], w.healthy[1], a)
		w.want("cut_off[n3]", "address", w.healthy[2])
	},
	"two hosts with one address over QUIC": func(w *ward) {
		a := w.n4.takeOver(w.lab.hosts[2], func() *agent { return w.try() })
		w.want("shared_address[n3]", "same address as n4", w.healthy[0], w.healthy[1], a)
	},
	"one advertised address over QUIC": func(w *ward) {
		w.try(w.advertise(w.lab.hosts[2].addresses[0]))
		w.want("shared_address[n4]", "same address as n3", w.healthy[:2]...)
	},
	"stale conntrack entries": func(w *ward) {
		old := w.start(w.n4.container(ports["udp"]), w.advertise(w.n4.addresses[0]), w.join(w.lab.hosts[0]))
		agentsAgree(w.t, w.with(old)...)
		// Only entries that the members have begun lead to the container's address.
		needCommand(w.t, "conntrack", "conntrack")
		old.signal(syscall.SIGSTOP)
		w.n4.must("conntrack", "-F")
		w.want("dead[n4-app]", "", w.healthy...)
		old.host.ip("addr flush dev eth0", "addr add 172.17.0.3/16 dev eth0", "route add default via 172.17.0.1")
		old.kill()
		w.n4.iptables(fmt.Sprintf("-t nat -R PREROUTING 1 -i eth0 -p udp --dport %d -j DNAT --to-destination 172.17.0.3", ports["udp"]))
		a := w.start(old.host, w.advertise(w.n4.addresses[0]), w.join(w.lab.hosts[0]))
		w.want("unreachable[n4-app]", "conntrack -D", w.healthy...)
		_, command, _ := strings.Cut(w.lab.hosts[0].run("hearsay doctor"), "on its host: ")
		command, _, _ = strings.Cut(command, "\n")
		w.n4.must(strings.Fields(command)...)
		agentsAgree(w.t, w.with(a)...)
	},
	"blocked pair":           blockedPair,
	"blocked pair over QUIC": blockedPair,
	"denied member": func(w *ward) {
		a := w.admit("-set udp.deny=10.77.0.3/32")
		w.want("excluded[n4]", "udp.deny exclude the member n3", w.healthy[0], w.healthy[1], a)
		w.want("no_answer[n4]", "deny", w.healthy[2])
	},
	"lossy host": func(w *ward) {
		a := w.admit()
		w.n4.iptables("-A INPUT -i eth0 -m statistic --mode random --probability 0.4 -j DROP")
		w.want("packet_loss[n4]", "loses packets", w.with(a)...)
	},
	"mistyped seed": func(w *ward) {
		a := w.start(w.n4, "-join 10.77.0.11 -set start_alone_after=1s")
		w.want("alone[n4]", "no seed has answered at 10.77.0.11:7946", a)
	},
	"last node": func(w *ward) {
		a := w.start(w.n4, "-join 10.77.0.11")
		const command = "hearsay join 10.77.0.4:7946"
		w.want("not_joined[n4]", command, a)
		if out := w.n4.run(command); !strings.HasPrefix(out, "joined") {
			w.t.Error(out)
		}
	},
	"seeds without a key": func(w *ward) {
		w.udpKeys = "insecure: true"
		w.want("not_joined[n4]", "set udp.key_file", w.start(w.n4, "-set seeds=10.77.0.1 -set udp.listen=127.0.0.1:7946"))
	},
	"key used too early": func(w *ward) {
		keys, err := udp.ReadKeyFile(w.keyFile())
		w.must(err)
		own, next := filepath.Join(w.dir, "own"), udp.NewKey()
		w.must(udp.WriteKeyFile(own, keys[0], next))
		a := w.admit("-set udp.key_file=own")
		w.must(udp.WriteKeyFile(own, next, keys[0]))
		w.want("peer_refused[n4]", "it uses a different key", w.healthy...)
		w.want("cut_off[n4]", "n4 encrypts with the key", a)
	},
	"QUIC node, UDP seed": func(w *ward) {
		w.transport = "quic"
		w.want("not_joined[n4]", "transport", w.try())
		w.want("peer_refused[n1]", "they are QUIC", w.healthy...)
	},
	"small MTU over QUIC": func(w *ward) {
		w.admit()
		w.n4.limitPath(900)
		w.want("small_mtu[n4]", "which QUIC needs", w.healthy...)
	},
	"blocked pair and different settings": func(w *ward) {
		w.admit("-set pause_tolerance=9s")
		w.lab.hosts[1].blockTo(w.lab.hosts[2])
		w.want("no_answer[n2] settings_differ[n4]", "n2: does not answer n3", w.healthy[0])
	},
	"crash and wrong key": func(w *ward) {
		w.healthy[2].kill()
		w.must(udp.WriteKeyFile(filepath.Join(w.dir, "other"), udp.NewKey()))
		w.try("-set udp.key_file=other")
		w.want("dead[n3] peer_refused[n1]", "(10.77.0.4:7946)", w.healthy[:2]...)
	},
	"duplicate ID": func(w *ward) {
		w.try("-id n2").awaitEnd()
		w.want("duplicate_id[n2]", "10.77.0.4:7946", w.healthy...)
	},
	"one-way firewall": func(w *ward) {
		a := w.admit()
		w.n4.iptables("-A INPUT -p udp -j DROP")
		w.want("unreachable[n4]", "firewall", w.healthy...)
		w.want("cut_off[n4]", "firewall", a)
	},
	"small MTU": func(w *ward) {
		a := w.admit()
		w.n4.limitPath(900)
		w.want("small_mtu[n4]", "MTU", w.healthy...)
		w.want("small_mtu[n1 n2 n3]", "MTU", a)
	},
	"link down":           linkDown,
	"link down over QUIC": linkDown,
	"split in halves": func(w *ward) {
		a := w.admit()
		w.lab.split(w.lab.hosts[2:]...)
		w.want("split[n3 n4]", "do not forget", w.healthy[:2]...)
		w.want("split[n1 n2]", "do not forget", w.healthy[2], a)
	},
	"crashed process": func(w *ward) {
		w.admit().kill()
		w.want("dead[n4]", "the process is not running", w.healthy...)
	},
	"crashed host": func(w *ward) {
		a := w.admit()
		w.n4.setLink("down") // so no member finds a closed port
		a.kill()
		w.want("dead[n4]", "check its host", w.healthy...)
	},
	"paused process": func(w *ward) {
		a := w.admit()
		a.signal(syscall.SIGSTOP)
		w.want("dead[n4]", "process", w.healthy[0])
		a.signal(syscall.SIGCONT)
		w.want("paused[n4]", "was paused for", w.with(a)...)
	},
	"overloaded host": func(w *ward) {
		a := w.admit()
		for range 5 { // as under a quota of CPU time
			a.signal(syscall.SIGSTOP)
			<-time.After(2 * probeInterval)
			a.signal(syscall.SIGCONT)
			a.transportStats() // its loop has run
		}
		w.want("overloaded[n4]", "more CPU", w.with(a)...)
	},
	"quarantine": func(w *ward) {
		a := w.admit()
		w.n4.run("hearsay quarantine -id n3 -for 1h")
		w.want("quarantine[n4]", "hearsay release -id n3", w.healthy[0], w.healthy[1], a)
		w.want("no_answer[n4]", "quarantine", w.healthy[2])
	},
	"wrong key": func(w *ward) {
		w.must(udp.WriteKeyFile(filepath.Join(w.dir, "other"), udp.NewKey()))
		w.want("not_joined[n4]", "hearsay doctor on a seed", w.try("-set udp.key_file=other"))
		w.want("peer_refused[n1]", "key that this node does not have (10.77.0.4:7946)", w.healthy...)
	},
	"wrong cluster name": func(w *ward) {
		w.want("not_joined[n4]", "hearsay doctor on a seed", w.try("-set cluster=other"))
		w.want("peer_refused[n1]", "another cluster or program (10.77.0.4:7946)", w.healthy...)
	},
	"expired certificate over QUIC": func(w *ward) {
		a := w.admit()
		pair, err := w.ca.Issue("n4", devca.Options{Validity: 10 * time.Second})
		w.must(err)
		w.must(pair.Write(w.dir, true))
		w.want("certificate[n4]", "its certificate has expired", w.with(a)...)
	},
	"missing key file": func(w *ward) {
		own := filepath.Join(w.dir, "own")
		w.must(os.Link(w.keyFile(), own))
		a := w.admit("-set udp.key_file=own")
		w.must(os.Remove(own))
		w.want("reload_failed[n4]", "copy the file from another node", w.with(a)...)
		w.must(os.Link(w.keyFile(), own))
		w.want("", "nothing is wrong", a)
	},
	"read-only state file": func(w *ward) {
		a := w.admit("-set state_file=/var/lib/state")
		w.n4.must("nsenter", "--mount", "--target", fmt.Sprint(a.process.PID()), "mount", "--bind", "-o", "ro", "/var/lib", "/var/lib")
		w.healthy[2].kill() // a death is written at once
		w.want("dead[n3] state_file[n4]", "read-only", w.healthy[0], w.healthy[1], a)
	},
	"different settings": func(w *ward) {
		w.want("settings_differ[n4]", "pause_tolerance is 9s, but 2s on n1, n2, n3", w.with(w.admit("-set pause_tolerance=9s"))...)
	},
}

// otherPrograms has the situations in which n4 does not run the command hearsay of today.
var otherPrograms = map[string]func(*ward){
	"wrong clock": func(w *ward) {
		w.n4.program = variant("ahead")
		w.want("clock[n4]", "1h0m0s ahead", w.with(w.admit())...)
	},
	"mixed versions": func(w *ward) {
		w.restartTwo(variant("committed"))
		w.n4.program = variant("released")
		w.want("settings_differ[n4]", "the version of hearsay is v0.", w.with(w.admit())...)
	},
	"different placements": func(w *ward) {
		w.restartTwo(variant("placer"), "-shards 64")
		w.n4.program = variant("placer")
		w.want("settings_differ[n4]", "{Shards: 128", w.with(w.admit("-shards 128"))...)
	},
}

// restartTwo replaces n2 and n3 by another program, so that they outnumber n4.
func (w *ward) restartTwo(program string, flags ...string) {
	for i, a := range w.healthy[1:] {
		a.leave()
		a.host.program = program
		w.healthy[1+i] = w.start(a.host, append(flags, w.join(w.lab.hosts[0]))...)
	}
}

func blockedPair(w *ward) {
	a, n3 := w.admit(), w.lab.hosts[2]
	n3.blockTo(w.n4)
	w.n4.blockTo(n3)
	w.want("no_answer[n3]", "n4: does not answer n3", w.healthy[:2]...)
	w.want("no_answer[n3]", "check the firewalls", a)
}

func linkDown(w *ward) {
	a := w.admit()
	w.n4.setLink("down")
	w.want("cut_off[n4]", "check the link", a)
	w.want("dead[n4]", "check its host", w.healthy...)
}

// want waits until each agent has exactly these problems, and "hearsay doctor" on its host prints the text.
// It asks all at once, because findings about past events end after 60 probe intervals.
func (w *ward) want(findings, text string, agents ...*agent) {
	w.t.Helper()
	var all sync.WaitGroup
	for _, a := range agents {
		all.Go(func() { w.examine(a, findings, text) })
	}
	if all.Wait(); w.t.Failed() {
		w.t.FailNow()
	}
}

var findingLine = regexp.MustCompile(`(?m)^(\S.*?): .* \[(\w+)]$`)

// examine is want for one agent.
func (w *ward) examine(a *agent, findings, text string) {
	again := time.NewTicker(probeInterval)
	defer again.Stop()
	for deadline := time.After(testenv.Hung); ; {
		// One output has both the kinds and the text, so a finding cannot hide between two questions.
		out := a.host.run("hearsay doctor")
		var got []string
		for _, f := range findingLine.FindAllStringSubmatch(out, -1) {
			kind, nodes := f[2], strings.Split(f[1], ", ")
			// A stray finding counts, unless this test has itself seen that the machine did not run.
			if (kind == "overloaded" || kind == "paused") && w.lab.stalls.explainLateness() {
				nodes = slices.DeleteFunc(nodes, func(id string) bool { return !strings.Contains(findings, kind+"["+id+"]") })
			}
			if len(nodes) > 0 {
				got = append(got, fmt.Sprintf("%s%v", kind, nodes))
			}
		}
		if strings.Join(got, " ") == findings && strings.Contains(out, text) {
			return
		}
		select {
		case <-again.C:
		case <-deadline:
			w.t.Errorf("%s finds %v, want %s with %q:\n%s", a.id, got, findings, text, out)
			return
		}
	}
}
