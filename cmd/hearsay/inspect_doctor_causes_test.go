package main

import (
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// threeProbes is the time in which one of six members probes each other one three times. The random order has a turn in
// every second period, and a member can be first in one round and last in the third one after it.
const threeProbes = (4*2*5 + 2) * time.Second

func between(a, b int) func(from, to, size int) bool {
	return func(from, to, _ int) bool { return from == a && to == b || from == b && to == a }
}

func TestDoctorFindsABlockedPairOnAnyHost(t *testing.T) {
	testenv.Slow(t)
	for name, start := range map[string]func(*ward, int){"UDP": (*ward).startUDP, "QUIC": (*ward).startQUIC} {
		inWard(t, name, func(w *ward) {
			start(w, 6)
			w.lose(between(3, 4))
			w.pass(threeProbes)
			w.want("no_answer[n3] no_answer[n4]", "n4: does not answer n3, but other members do not suspect it; check the firewalls", 1, 6)
			w.want("no_answer[n4]", "n4: does not answer n3", 3) // the report of n4 cannot arrive
			for _, command := range []string{"health unhealthy", "wait", "members"} {
				w.host.mustRun(w.T, append(strings.Fields(command), "-admin", w.admins[3], "-timeout", "5s")...)
			}
			// A command that gives up before it asks through another member names the link.
			for _, command := range []string{"health unhealthy", "wait", "members"} {
				_, _, errs := w.host.invoke(w.T, append(strings.Fields(command), "-admin", w.admins[3], "-timeout", "1s")...)
				if requireAll(w.T, errs, "n4: does not answer n3"); strings.Contains(errs, w.admins[3]) {
					w.Errorf("%s blames its socket: %s", command, errs)
				}
			}
			w.lose(nil)
			w.pass(threeProbes)
			w.want("", "", 1, 3)
		})
	}
	inWard(t, "one direction", func(w *ward) {
		w.startUDP(6)
		w.lose(func(from, to, _ int) bool { return from == 3 && to == 4 })
		w.pass(threeProbes)
		w.want("no_answer[n3]", "n3: does not answer n4", 1)
	})
	inWard(t, "and a crash", func(w *ward) {
		w.startUDP(6)
		w.lose(between(3, 4))
		_ = w.nodes[6].Close()
		w.pass(threeProbes)
		w.want("dead[n6] no_answer[n3] no_answer[n4]", "", 1)
	})
	inWard(t, "by a quarantine", func(w *ward) {
		w.startUDP(6)
		w.must(w.nodes[3].Quarantine(gossip.QuarantineTarget{ID: "n4"}, time.Hour))
		w.pass(threeProbes)
		w.want("quarantine[n3]", "", 1, 3)
	})
	inWard(t, "by deny", func(w *ward) {
		w.startUDP(5)
		open := w.udp(6)
		open.Filter.Deny = []netip.Prefix{netip.PrefixFrom(addressOf(4).Addr(), 32)}
		w.start(6, open)
		w.pass(threeProbes)
		w.want("excluded[n6]", "udp.allow and udp.deny exclude the member n4 at 10.0.0.4:7946", 1, 6)
		w.want("no_answer[n6]", "deny", 4)
	})
}

func TestDoctorFindsTheHostThatLosesPackets(t *testing.T) {
	inWard(t, "40 %", func(w *ward) {
		w.startUDP(6)
		w.lose(func(from, to, _ int) bool { return from == 4 && w.random.Float64() < 0.4 })
		w.pass(2 * time.Minute)
		// Chance can add a suspicion or lose the report, so most of ten looks decide.
		right := 0
		for range 10 {
			kinds, text := w.doctor(1)
			if w.pass(10 * time.Second); kinds == "packet_loss[n4]" {
				right++
			} else {
				w.Log(text)
			}
		}
		if right <= 5 {
			w.Errorf("%d of 10 diagnoses are right", right)
		}
		w.lose(nil)
		w.pass(2 * time.Minute)
		w.want("", "", 1, 4)
	})
}

func TestHealthyClusterHasNoFindings(t *testing.T) {
	testenv.Slow(t)
	watchNodes := func(w *ward) {
		for range 100 {
			w.pass(2 * time.Second)
			for i, node := range w.nodes {
				if found, err := node.Findings(); len(found) > 0 || err != nil {
					w.Fatalf("n%d finds %v, %v", i, found, err)
				}
			}
		}
	}
	watch := func(w *ward) {
		watchNodes(w)
		w.want("", "", 1)
	}
	inWard(t, "1 % loss", func(w *ward) {
		w.startUDP(8)
		w.lose(func(_, _, _ int) bool { return w.random.Float64() < 0.01 })
		watch(w)
	})
	inWard(t, "one node that is its own seed", func(w *ward) { w.startUDP(1); watch(w) })
	inWard(t, "a seed that is not needed", func(w *ward) {
		for i := 1; i <= 2; i++ {
			w.start(i, w.udp(i), func(c *gossip.Config) { c.Seeds = append(c.Seeds, addressOf(9).String()) })
		}
		w.pass(time.Minute)
		watch(w)
	})
	inWard(t, "a move to QUIC", func(w *ward) {
		w.startUDP(2)
		for i := 3; i <= 4; i++ {
			w.start(i, w.quic(i, netip.AddrPortFrom(addressOf(i).Addr(), 7947), w.ca), func(c *gossip.Config) {
				c.AdditionalTransports = []transport.Opener{w.udp(i)}
			})
		}
		w.pass(20 * time.Second)
		if watchNodes(w); strings.Contains(w.logs[1].String(), "WARN") {
			w.Error(w.logs[1])
		}
		w.want("settings_differ[n1 n2]", "lacks quic", 1) // only doctor tells that they have missed the first step
	})
}

func TestDoctorNamesSeedsThatNeverAnswered(t *testing.T) {
	inWard(t, "mistyped", func(w *ward) {
		w.startUDP(2)
		w.start(3, w.udp(3), func(c *gossip.Config) { c.Seeds, c.StartAloneAfter = []string{"10.0.0.11:7946"}, 10*time.Second })
		for range 10 {
			w.pass(time.Minute)
			w.want("alone[n3]", "no seed has answered at 10.0.0.11:7946; start the seeds, or correct the seeds setting", 3)
		}
		w.host.mustRun(w.T, "join", "-admin", w.admins[3], "10.0.0.1")
		w.want("", "", 1, 3)
	})
	inWard(t, "from loopback", func(w *ward) {
		w.start(2, udp.Config{Conn: w.socket(loopback), Insecure: true})
		w.pass(10 * time.Second)
		w.want("not_joined[n2]", "cannot reach the seeds on other hosts at 10.0.0.1:7946; set udp.key_file", 2)
	})
}

func TestDoctorNamesAnotherTransport(t *testing.T) {
	check := func(w *ward, text string) {
		for range 5 {
			w.pass(time.Minute)
			w.want("not_joined[n3]", "transport", 3)
			w.want("peer_refused[n1]", text+" (10.0.0.3:7946)", 1, 2)
		}
		requireAll(w.T, w.logs[1].String(), text)
	}
	inWard(t, "QUIC node", func(w *ward) {
		w.startUDP(2)
		w.start(3, w.quic(3, addressOf(3), w.ca))
		check(w, "they are QUIC, and this port has the transport udp")
	})
	inWard(t, "UDP node", func(w *ward) {
		w.startQUIC(2)
		w.start(3, w.udp(3))
		check(w, "they are not QUIC, and this port has the transport quic")
	})
}

func TestDoctorNamesCredentialsThatAreUsedTooEarly(t *testing.T) {
	testenv.Slow(t)
	inWard(t, "key", func(w *ward) {
		w.startUDP(3)
		open, next := w.udp(4), udp.NewKey()
		open.Keys, open.KeyFile = nil, filepath.Join(w.TempDir(), "keys")
		w.must(udp.WriteKeyFile(open.KeyFile, w.key, next))
		w.start(4, open)
		w.pass(20 * time.Second)
		w.must(udp.WriteKeyFile(open.KeyFile, next, w.key))
		w.pass(30 * time.Second)
		for range 10 {
			w.pass(17 * time.Second)
			w.want("peer_refused[n4]", "n4: its messages are refused: it uses a different key", 1, 2)
			w.want("cut_off[n4] view_not_current[n4]", "n4 encrypts with the key", 4)
		}
	})
	inWard(t, "certificate", func(w *ward) {
		w.startQUIC(4)
		_ = w.nodes[4].Close()
		w.start(4, w.quic(4, addressOf(4), w.authority()))
		w.pass(30 * time.Second)
		w.want("peer_refused[n4]", "n4: its messages are refused: its certificate", 1, 2)
		w.want("not_joined[n4] peer_refused[n4]", "does not accept this node's certificate", 4)
	})
	inWard(t, "another cluster at the address of a dead member", func(w *ward) {
		w.startUDP(4)
		_ = w.nodes[4].Close()
		w.start(5, w.udp(4), func(c *gossip.Config) { c.Cluster = "other" })
		w.pass(30 * time.Second)
		w.want("dead[n4] peer_refused[n1]", "another cluster", 2)
	})
}

// twinSocket is in a network in which the hosts 3 and 4 both have the address of 3. As with ARP, a datagram to it goes to
// the one that the sender has heard last.
type twinSocket struct {
	net.PacketConn
	heardFour atomic.Bool
}

func (s *twinSocket) ReadFrom(buffer []byte) (int, net.Addr, error) {
	n, from, err := s.PacketConn.ReadFrom(buffer)
	if err != nil {
		return n, from, err
	}
	if at := from.(*net.UDPAddr).AddrPort(); at == addressOf(3) || at == addressOf(4) {
		s.heardFour.Store(at == addressOf(4))
		from = net.UDPAddrFromAddrPort(addressOf(3))
	}
	return n, from, nil
}

func (s *twinSocket) WriteTo(payload []byte, to net.Addr) (int, error) {
	if to.(*net.UDPAddr).AddrPort() == addressOf(3) && s.heardFour.Load() {
		to = net.UDPAddrFromAddrPort(addressOf(4))
	}
	// The twins replace each other's connections as fast as the network allows. Without a delay, time would stand still.
	sent := slices.Clone(payload)
	time.AfterFunc(50*time.Millisecond, func() { _, _ = s.PacketConn.WriteTo(sent, to) })
	return len(payload), nil
}

func TestDoctorNamesASharedAddressOverQUIC(t *testing.T) {
	testenv.Long(t)
	inWard(t, "both run", func(w *ward) {
		for _, i := range []int{1, 2, 5, 6} {
			open := w.quic(i, addressOf(i), w.ca)
			open.Conn = &twinSocket{PacketConn: open.Conn}
			w.start(i, open)
		}
		w.start(3, w.quic(3, addressOf(3), w.ca))
		w.pass(20 * time.Second)
		w.start(4, w.quic(4, addressOf(4), w.ca), func(c *gossip.Config) { c.Advertise = addressOf(3) })
		for range 10 {
			w.pass(7 * time.Second)
			if kinds, text := w.doctor(1); !strings.Contains(kinds, "shared_address") || strings.Contains(text, "firewall") || strings.Contains(text, "CPU") {
				w.Errorf("%s:%s", kinds, text)
			}
		}
	})
}

func TestDoctorNamesASmallMTU(t *testing.T) {
	testenv.Slow(t)
	small := func(from, to, size int) bool { return (from == 4 || to == 4) && size > 1000 }
	inWard(t, "QUIC", func(w *ward) {
		w.startQUIC(4)
		w.lose(small)
		if text := w.want("small_mtu[n4]", "which QUIC needs", 1); strings.Contains(text, "max_datagram_bytes") {
			w.Error(text)
		}
	})
	for name, test := range map[string]struct {
		limit   int
		differs bool
	}{
		"smaller datagrams get through": {1000, false},
		"the alert HearsayDataDiffers":  {400, true},
	} {
		inWard(t, name, func(w *ward) {
			w.startUDP(4)
			w.lose(func(from, to, size int) bool { return (from == 4 || to == 4) && size > test.limit })
			w.host.invoke(w.T, "state", "set", "-admin", w.admins[1], "labels.large="+strings.Repeat("x", 3000))
			for range 10 {
				w.pass(30 * time.Second)
				_, metrics, _ := w.host.invoke(w.T, "status", "-metrics", "-admin", w.admins[4])
				if !strings.Contains(metrics, `kind="views_differ"`) || strings.Contains(metrics, `kind="views_differ"} 0`) == test.differs {
					w.Fatal(metrics)
				}
			}
		})
	}
}
