package hearsaymemberlist

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// onEach changes the keyring of one program after the other.
func (c *cluster) onEach(change func(*memberlist.Keyring) error) {
	c.Helper()
	for _, p := range c.running {
		synctest.Wait() // the original's keyring is not safe for a change while it is read
		if err := change(p.conf.Keyring); err != nil {
			c.Fatal(err)
		}
		time.Sleep(10 * time.Second)
	}
}

func TestKeysRotateInAMixedCluster(t *testing.T) {
	for _, test := range []struct {
		modes     []Mode
		otherKeys int
	}{{[]Mode{plain, Both, Both, plain, Both}, 0}, {[]Mode{Both, Alone, Alone, Both, Alone}, 0}, {times(4, Alone), 10}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.form(test.modes...)
				for i := range test.otherKeys {
					c.onEach(func(k *memberlist.Keyring) error { return k.AddKey(fmt.Appendf(nil, "%24d", i)) })
				}
				next := []byte("a longer key, which has 32 bytes")
				c.onEach(func(k *memberlist.Keyring) error { return k.AddKey(next) })
				c.onEach(func(k *memberlist.Keyring) error { return k.UseKey(next) })
				c.onEach(func(k *memberlist.Keyring) error { return k.RemoveKey(secret) })
				c.expectNone("event: leave")
				c.expectNone("dropped")
				c.expectNone("[ERR]")

				c.configure = func(p *program) { p.conf.SecretKey = next }
				c.start("new key", 8, Both)
				c.awaitCensus()
				c.configure = nil
				stale := c.create("old key", 9, Both).bridge().Node()
				ctx, cancel := stale.WithTimeout(c.Context(), 10*time.Second)
				defer cancel()
				if err := stale.Join(ctx, addressAt(2)); err == nil {
					c.Error("hearsay still accepts the removed key")
				}
			})
		})
	}
}

func TestJoinWithAnotherKeyNamesTheCause(t *testing.T) {
	for name, keys := range map[string][2][]byte{"another": {secret, []byte("fedcba9876543210")}, "none": {secret, nil}, "only": {nil, secret}} {
		t.Run(name, func(t *testing.T) {
			inModes(t, func(c *cluster, mode Mode) {
				c.configure = func(p *program) { p.conf.SecretKey = keys[p.host-1] }
				seed, p := c.create("n1", 1, mode), c.create("n2", 2, mode)
				if n, err := p.Join([]string{addressAt(seed.host)}); n != 0 || err == nil || !strings.Contains(err.Error(), "the keys differ: give this node") {
					c.Errorf("got %d, %v", n, err)
				}
			})
		})
	}
}

// expectNoPlaintext fails if a packet shows the names that hearsay publishes.
func (c *cluster) expectNoPlaintext() {
	c.setLoss(func(from, _ string, packet []byte) bool {
		if bytes.Contains(packet, []byte("memberlist")) || bytes.Contains(packet, []byte("n1@"+addressAt(1))) {
			c.Errorf("%s sends %q", from, packet)
		}
		return false
	})
}

func TestRunningClusterBeginsToEncrypt(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.SecretKey = nil }
		c.form(times(3, mode)...)
		for step, verify := range [][2]bool{{false, false}, {false, true}, {true, true}} {
			c.configure = func(p *program) { p.conf.GossipVerifyIncoming, p.conf.GossipVerifyOutgoing = verify[0], verify[1] }
			if step == 2 {
				c.expectNoPlaintext()
			}
			for _, p := range slices.Clone(c.running) {
				c.restart(p, mode, true, p.host)
				time.Sleep(10 * time.Second)
				c.awaitCensus()
				c.expectNone("event: leave")
				c.expectNone("dropped")
			}
		}
	})
}

func TestHearsayStopsRatherThanIgnoreAFirstKey(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.conf.SecretKey = nil; p.conf.Keyring, _ = memberlist.NewKeyring(nil, nil) }
		for _, p := range c.form(times(3, Both)...) {
			if err := p.conf.Keyring.AddKey(secret); err != nil {
				c.Fatal(err)
			}
		}
		synctest.Wait()
		c.setLoss(func(from, _ string, packet []byte) bool {
			if bytes.HasPrefix(packet, []byte(frameMark)) {
				c.Errorf("%s still sends %q", from, packet)
			}
			return false
		})
		time.Sleep(time.Minute)
		c.expectNone("event: leave")
		c.await(0, "the error", func(p *program) bool {
			return p.has("[ERR] memberlist: hearsay: members: 2 plain, 1 both, 0 alone, 0 without memberlist; 0 unknown to memberlist; " + lateKey.Problem)
		})
	})
}
