package nodetest_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// withKey returns a UDP transport with a key.
func withKey(t *testing.T, key udp.Key, plaintext udp.Plaintext) udp.Config {
	t.Helper()
	keys, err := udp.NewKeyring(key)
	if err != nil {
		t.Fatal(err)
	}
	return udp.Config{Conn: testnode.Socket(t), Keys: keys, Plaintext: plaintext}
}

func TestLogsNameMistakeInConfiguration(t *testing.T) {
	// An opener makes a transport in the bubble of a test.
	type opener func(t *testing.T, id string) transport.Opener
	sealedWith := func(key udp.Key) opener {
		return func(t *testing.T, _ string) transport.Opener { return withKey(t, key, "") }
	}
	// Each transport has an authority of its own.
	quicOf := func(cluster string) opener {
		return func(t *testing.T, id string) transport.Opener { return openQUICOf(t, cluster)(id) }
	}
	sealed := sealedWith(udp.NewKey())
	plain := func(t *testing.T, id string) transport.Opener { return openUDP(t)(id) }
	for _, test := range []struct {
		name           string
		seed, newcomer opener
		cluster        string // of the newcomer
		// atSeed is in the seed's log, and atNewcomer in the newcomer's.
		atSeed, atNewcomer string
	}{
		{"another key", sealed, sealedWith(udp.NewKey()), cluster, "sealed with a key that this node does not have", "compare"},
		{"plaintext to sealed", sealed, plain, cluster, "this node accepts only sealed ones", "compare"},
		{"sealed to plaintext", plain, sealed, cluster, "this node has no keys", "compare"},
		{"another cluster by UDP", sealed, sealed, "staging", "another cluster", "compare"},
		{"another cluster by QUIC", quicOf(cluster), quicOf("staging"), "staging", "another cluster", "another cluster"},
		{"another authority", quicOf(cluster), quicOf(cluster), cluster, "refused by the peer", "unknown authority"},
	} {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				var seedLog, newcomerLog journal
				seed := start(t, hearsay.Config{
					NodeID: "seed", Cluster: cluster, Transport: test.seed(t, "seed"), Logger: slog.New(slog.NewTextHandler(&seedLog, nil)),
				})
				newcomer := start(t, hearsay.Config{
					NodeID: "new", Cluster: test.cluster, Transport: test.newcomer(t, "new"), Logger: slog.New(slog.NewTextHandler(&newcomerLog, nil)),
					Seeds: []string{seed.LocalAddr().String()}, ProbeInterval: 100 * time.Millisecond,
				})
				seedLog.await(t, "level=WARN", test.atSeed, newcomer.LocalAddr().String())
				newcomerLog.await(t, "level=WARN", test.atNewcomer, seed.LocalAddr().String())
			})
		})
	}
}

// A plaintext cluster becomes a sealed one by rolling restarts, as docs/operate/networks.md#switch-the-transport describes.
func TestPlaintextClusterBecomesSealed(t *testing.T) { testenv.Virtual(t, testBecomesSealed) }

func testBecomesSealed(t *testing.T) {
	key := udp.NewKey()
	nodes, logs := make([]*hearsay.Node, 4), make([]journal, 4)
	restart := func(i int, transport udp.Config) {
		t.Helper()
		var seeds []string
		for j, n := range nodes {
			if n != nil && j != i {
				seeds = append(seeds, n.LocalAddr().String())
			}
		}
		if nodes[i] != nil {
			if err := nodes[i].Leave(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
		nodes[i] = start(t, quick(hearsay.Config{
			NodeID: fmt.Sprintf("n%d", i+1), Transport: transport, Seeds: seeds, Logger: slog.New(slog.NewTextHandler(&logs[i], nil)),
		}))
		if err := nodes[i].WaitJoined(testenv.Context(t)); err != nil {
			t.Fatal(err)
		}
	}
	// Each node waits for a datagram of each other one.
	converge := func() {
		t.Helper()
		awaitAll(t, nodes...)
		for _, n := range nodes {
			if _, err := n.WaitConverged(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
		}
	}

	for i := range nodes {
		restart(i, udp.Config{Conn: testnode.Socket(t), Insecure: true})
	}
	for i := range nodes {
		restart(i, withKey(t, key, udp.PlaintextSend))
		converge()
	}
	for i := range nodes[1:] { // all but the last node
		restart(i, withKey(t, key, udp.PlaintextAccept))
		converge()
	}
	// The third node warns at once, because only the last one still sends plaintext.
	logs[2].await(t, "level=WARN", "accepted in plaintext", nodes[3].LocalAddr().String())
	restart(3, withKey(t, key, udp.PlaintextAccept))
	for i := range nodes {
		restart(i, withKey(t, key, udp.PlaintextRefuse))
		converge()
	}
	for i, n := range nodes {
		if received := n.Stats().Transport.ReceivedPlaintext; received > 0 {
			t.Errorf("%s received %d envelopes in plaintext after the last step", n.ID(), received)
		}
		if lines := append(logs[i].lines("to=suspect"), logs[i].lines("to=dead")...); len(lines) > 0 {
			t.Errorf("%s: %q", n.ID(), lines)
		}
	}
}
