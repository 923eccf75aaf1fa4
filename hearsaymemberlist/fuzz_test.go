package hearsaymemberlist

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

// recordedFrame is a frame from 192.0.2.1:7946 with the label "east". Nodes of other versions depend on these bytes.
const recordedFrame = "\xf4\x04east\xe7h\x06\xc0\x00\x02\x01\x0a\x1fdatagram"

func TestFormatsStayAsRecorded(t *testing.T) {
	simulate(t, func(c *cluster) {
		receiver := c.listen(addressAt(2))
		conn, err := NewPacketConn(&memberlist.Config{Transport: c.listen(addressAt(1)), Label: "east"})
		if err != nil {
			c.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.WriteTo([]byte("datagram"), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(addressAt(2)))); err != nil {
			c.Fatal(err)
		}
		if got := string((<-receiver.packets).Buf); got != recordedFrame {
			c.Errorf("the frame is %q", got)
		}

		p := c.create("n3", 3, Alone)
		h := hooks{p, p.bridge()}
		h.NotifyMsg([]byte("\xe7hearsayg\x01a\x02bc"))
		h.NotifyMsg([]byte("\xe7hearsayp\x02n9state x"))
		h.NotifyMsg([]byte("\xe7hearsayr\x02n9state y"))
		own, _ := p.bridge().Node().Metadata().Of("n3@192.0.2.3:7946")
		if got := fmt.Sprint(p.received(), string(p.LocalState(false)), own.Labels); got !=
			"[a bc]state x ymap[memberlist.mode:alone memberlist.node:Am4zAQUCAAAAbWV0YSBvZiBuMw==]" {
			c.Errorf("got %s", got)
		}
		if got := idOf(strings.Repeat("n", 60), netip.MustParseAddrPort(addressAt(1))); got != strings.Repeat("n", 47)+"#cc01bbce250bb94b" {
			c.Errorf("the ID of a long name is %s", got)
		}
	})
}

func FuzzFrame(f *testing.F) {
	p := &port{tag: sha256.Sum256([]byte(clusterOf("")))}
	for _, seed := range []string{"", recordedFrame, recordedFrame[6:], "\xf4", hailMark, introductionMark + "?12345678", "\xe7h\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\xe7h\x02\x00\x00", "\x81" + string(p.tag[:4])} {
		f.Add([]byte(seed), true)
	}
	f.Fuzz(func(t *testing.T, b []byte, isUDP bool) {
		packet := &memberlist.Packet{Buf: bytes.Clone(b)}
		if isUDP {
			packet.From = net.UDPAddrFromAddrPort(netip.MustParseAddrPort(addressAt(1)))
		}
		datagram := p.datagramIn(packet)
		if !bytes.Equal(packet.Buf, b) {
			t.Errorf("the packet has changed to %q", packet.Buf)
		}
		if datagram != nil && (!bytes.HasSuffix(b, datagram.Buf) || !datagram.From.(*net.UDPAddr).AddrPort().IsValid()) {
			t.Errorf("got %+v", datagram)
		}
	})
}

// sink counts the bytes that reach a program.
type sink struct {
	noDelegate
	bytes *int
}

func (s sink) NotifyMsg(b []byte)                { *s.bytes += len(b) }
func (s sink) MergeRemoteState(b []byte, _ bool) { *s.bytes += len(b) }

func FuzzMessage(f *testing.F) {
	for _, seed := range []string{"", "plain", gossipMark, gossipMark + "\x01a\x00\x05b", pushMark + "\x02n1state", replyMark + "\xff\xff\xff\xff\x0f"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, passed := &Memberlist{running: t.Context(), created: make(chan struct{})}, 0
		close(m.created)
		hooks{sink{bytes: &passed}, m}.NotifyMsg(b)
		if passed > len(b) || passed < len(b) && !bytes.HasPrefix(b, []byte("\xe7hearsay")) {
			t.Errorf("%d of %d bytes have reached the program", passed, len(b))
		}
	})
}

func FuzzPublishedNode(f *testing.F) {
	for _, seed := range []string{"", "\x02n1\x01\x05\x02\x00\x00\x00meta", "\x02n1\x01", "\x02n2\x01\x05\x02\x00\x00\x00", "\x7fn1"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		state := &hearsay.Metadata{Labels: map[string]string{nodeLabel: base64.StdEncoding.EncodeToString(b)}}
		got, ok := fromHearsay("n1@"+addressAt(1), netip.MustParseAddrPort(addressAt(1)), state)
		if ok && (got.Name != "n1" || got.Address() != addressAt(1) || len(got.Meta) > memberlist.MetaMaxSize || !bytes.HasSuffix(b, got.Meta)) {
			t.Errorf("got %+v", got.Node)
		}
	})
}

// Packets that look like frames, but are none, change nothing in a running cluster.
func TestDamagedFramesDisturbNoCluster(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		var seen [][]byte
		c.setLoss(func(_, _ string, packet []byte) bool { seen = append(seen, bytes.Clone(packet)); return false })
		c.form(times(3, mode)...)
		c.setLoss(nil)
		sender := c.listen(addressAt(9))
		for range 2000 {
			if packet := bytes.Clone(seen[c.random.IntN(len(seen))]); len(packet) > 0 {
				packet[c.random.IntN(min(len(packet), 16))] = byte(c.random.Uint32())
				_, _ = sender.WriteTo(packet[:len(packet)-c.random.IntN(2)*c.random.IntN(len(packet))], addressAt(1+c.random.IntN(3)))
				time.Sleep(10 * time.Millisecond)
			}
		}
		c.expectNone("event: leave")
		c.expectBroadcast("after the damage")
	})
}
