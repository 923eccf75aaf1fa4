package main

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

func addressOn(network string, i int) netip.AddrPort {
	if network == "quic" {
		return netip.AddrPortFrom(addressOf(i).Addr(), 7947)
	}
	return addressOf(i)
}

func (w *ward) open(network string, i int) transport.Opener {
	switch network {
	case "udp":
		return w.udp(i)
	case "quic":
		return w.quic(i, addressOn(network, i), w.ca)
	}
	listener, err := testnode.Network(w.T).Listen(addressOf(i))
	w.must(err)
	return tcp.Config{Listener: listener, Dial: testnode.Network(w.T).DialContext, Insecure: true}
}

// restartOn starts or restarts a node with transports, the preferred one first. Its seeds are n1 and n2.
func (w *ward) restartOn(i int, networks ...string) {
	if old := w.nodes[i]; old != nil {
		w.must(old.Leave(w.Context()))
	}
	w.start(i, w.open(networks[0], i), func(c *gossip.Config) {
		c.Seeds = []string{addressOn(networks[0], 1).String(), addressOn(networks[0], 2).String()}
		for _, network := range networks[1:] {
			c.AdditionalTransports = append(c.AdditionalTransports, w.open(network, i))
		}
	})
	w.pass(time.Minute)
}

func inEachSwitch(t *testing.T, test func(w *ward, from, to string)) {
	networks := []string{"udp", "quic", "tcp"}
	for _, from := range networks {
		for _, to := range networks {
			if from != to {
				inWard(t, from+" to "+to, func(w *ward) { test(w, from, to) })
			}
		}
	}
}

func TestDoctorNamesTheMemberThatASwitchHasMissed(t *testing.T) {
	testenv.Slow(t)
	inEachSwitch(t, func(w *ward, from, to string) {
		w.restartOn(1, to, from)
		w.restartOn(2, to, from)
		w.restartOn(3, from)
		w.want("settings_differ[n3]", "n3: lacks "+to+", the preferred transport of n1, n2; turn off no transport yet", 1, 3)
		w.host.mustRun(w.T, "wait", "-members", "3", "-admin", w.admins[1])
		w.host.mustRun(w.T, "members", "-admin", w.admins[1])

		shares := "it has only " + from + ", and shares no transport with "
		w.restartOn(1, to)
		w.want("settings_differ[n1] settings_differ[n3] incomplete[n3]", shares+"n1", 1)
		w.restartOn(2, to)
		w.want("dead[n3]", shares+"any live member; configure "+to, 1, 2)
		_, text := w.doctor(3)
		requireAll(w.T, text, "it shares no transport with n1; if the cluster has switched, configure "+to)

		w.must(w.nodes[3].Close())
		delete(w.nodes, 3)
		w.restartOn(3, to, from)
		w.pass(time.Minute)
		w.want("", "", 1, 3)
	})
}

func TestDoctorAcceptsEachStepOfASwitch(t *testing.T) {
	testenv.Slow(t)
	inEachSwitch(t, func(w *ward, from, to string) {
		w.restartOn(1, from)
		w.restartOn(2, from)
		for _, step := range [][]string{{from, to}, {to, from}, {to}} {
			for i := 1; i <= 2; i++ {
				w.restartOn(i, step...)
				w.want("", "", 1, 2)
			}
		}
	})
}

func TestRemedyForASeedThatCannotSeeTheNode(t *testing.T) {
	for _, networks := range [][2]string{{"udp", "tcp"}, {"tcp", "udp"}} {
		inWard(t, networks[0], func(w *ward) {
			w.start(1, w.open(networks[0], 1))
			w.start(2, w.open(networks[1], 2))
			w.pass(time.Minute)
			w.want("", "", 1)
			w.want("not_joined[n2]", "check that the seed has the transport "+networks[1], 2)
			requireAll(w.T, w.logs[2].String(), "except between TCP and another transport")
		})
	}
}

func TestFirstDoctorFindsABlockedTransport(t *testing.T) {
	testenv.Slow(t)
	inWard(t, "quic", func(w *ward) {
		for i := 1; i <= 3; i++ {
			w.restartOn(i, "quic", "udp")
		}
		w.blockPort(addressOn("quic", 3))
		if kinds, text := w.doctor(1); !strings.Contains(text, "reaches n3 only over udp, not over quic") {
			w.Errorf("the first doctor finds %q:%s", kinds, text)
		}
	})
}
