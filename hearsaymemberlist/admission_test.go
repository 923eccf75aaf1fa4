package hearsaymemberlist

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// No Join compares the versions here.
func TestMemberThatHearsayFindsNeedsVersionsThatFit(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = spoken{1, 1, 1}.configure
		c.form(mode, mode)
		c.configure = func(p *program) {
			spoken{1, 2, 2}.configure(p)
			p.options.Config.Seeds = []string{addressAt(1)}
		}
		late := c.create("n3", 3, mode)
		late.NotifyMsg([]byte("all: version 2"))
		time.Sleep(10 * time.Second)
		c.await(0, "a member only for hearsay", func(p *program) bool {
			if p == late {
				return p.NumMembers() == 1
			}
			return p.bridge().Node().View().Len() == 3 && p.NumMembers() == 2 && len(p.received()) == 0
		})
	})
}

func TestHearsayDoesNotCompleteAJoinThatTheOtherSideHasRefused(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = ownKindOnly
		seed := c.form(Alone, Alone)[0]
		time.Sleep(introductionIntervals * time.Second)
		c.configure = nil
		c.delayHearsay()
		result := c.create("x3", 3, Alone).tryJoin(1)
		time.Sleep(time.Minute)
		if result != "joined 0, failed true, 1 members" || seed.NumMembers() != 2 {
			c.Error(result, c.outcome())
		}
	})
}

func TestCreateNeedsItsOwnAddressAllowed(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		p := newProgram("n1", mode)
		p.conf.Transport, p.conf.BindAddr = c.listen(addressAt(1)), "192.0.2.1"
		p.conf.CIDRsAllowed = []net.IPNet{{IP: net.IPv4(198, 51, 100, 0), Mask: net.CIDRMask(24, 32)}}
		if err := p.create(); err == nil || !strings.Contains(err.Error(), "add 192.0.2.1/32 to CIDRsAllowed") {
			c.Errorf("got %v", err)
		}
	})
}

// An agent answers no introduction. The first one has the address of a dead member.
func TestAgentJoinsANewNodeWithAMergeDelegate(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = ownKindOnly
		c.kill(c.form(times(3, Alone)...)[2])
		c.awaitComplete()
		for _, host := range []int{3, 4} {
			conn, err := NewPacketConn(&memberlist.Config{Transport: c.listen(addressAt(host))})
			if err != nil {
				c.Fatal(err)
			}
			node, err := hearsay.Start(c.Context(), hearsay.Config{
				NodeID: fmt.Sprint("agent", host), Cluster: "memberlist/", Transport: udp.Config{Conn: conn, Keys: derivedKeys(c.T)},
			})
			if err != nil {
				c.Fatal(err)
			}
			defer node.Close()
			ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
			defer cancel()
			if err := node.Join(ctx, addressAt(1)); err != nil {
				c.Error(host, err)
			}
		}
	})
}

// A node with Seeds sends no hails, and its ordinary datagrams heal the split.
func TestSplitHealsWithoutHails(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) {
			if p.host == 1 {
				p.options.Config.Seeds = []string{addressAt(1)}
			}
		}
		c.form(times(3, Alone)...)
		c.setLoss(func(from, to string, _ []byte) bool { return from == addressAt(1) || to == addressAt(1) })
		time.Sleep(2 * time.Minute)
		c.setLoss(func(_, _ string, packet []byte) bool { return bytes.Contains(packet, []byte(hailMark)) })
		c.awaitComplete()
	})
}

// Nodes of other versions depend on these bytes.
func TestHailsAndIntroductionsStayAsRecorded(t *testing.T) {
	const n1 = "\x67\x6b\x8b\xb8\x4c\xe7\x26\x7d"
	if got := string(introductionPacket(kindQuestion, digestOf("n1"))); got != "\xe7Intro?"+n1 {
		t.Errorf("the question is %q", got)
	}
	if sender, datagram, ok := cutHail([]byte("\xe7Hail" + n1 + "datagram")); !ok || sender != digestOf("n1") || string(datagram) != "datagram" {
		t.Errorf("the hail has %x and %q", sender, datagram)
	}
	p := &port{tag: sha256.Sum256([]byte(clusterOf("")))}
	for packet, want := range map[string]bool{
		"\xe7Introy" + n1: true, "\xe7Hail" + n1 + "\x81" + string(p.tag[:4]): true, "\xe7Hail" + n1: false, "\xe7Intro": false,
	} {
		if got := p.datagramIn(&memberlist.Packet{Buf: []byte(packet), From: &net.UDPAddr{}}) != nil; got != want {
			t.Errorf("over UDP, %q is for hearsay: %t", packet, got)
		}
	}
}
