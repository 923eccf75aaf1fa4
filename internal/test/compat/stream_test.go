package compat

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
)

// streamsFile has a connection of the TCP transport without TLS, on which b sends the envelopes of messagesFile to a.
const streamsFile = "tcp.json"

// streams is the content of streamsFile.
type streams struct {
	// Hello is from b, and Answer from a. Both begin with the preface.
	Hello  []byte `json:"hello"`
	Answer []byte `json:"answer"`
	// Frames has one for each envelope.
	Frames [][]byte `json:"frames"`
}

// TestReleasedTCPDialler plays a released node that dials one of today.
func TestReleasedTCPDialler(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var recorded streams
		readJSON(t, previous.path(streamsFile), &recorded)
		a, conn := dialToday(t)
		answer := converse(t, conn, recorded.Hello)
		checkPreface(t, answer, recorded.Answer)
		for i, e := range previous.messages(t).Envelopes {
			converse(t, conn, recorded.Frames[i])
			var in [1]transport.Inbound
			count, err := a.Poll(in[:])
			if count != 1 || in[0].Envelope == nil {
				t.Fatalf("the frame with %s was not received: %v, %+v", e.Part, err, a.Info().Stats)
			}
			e.check(t, "TCP", in[0].Envelope)
		}
	})
}

// TestReleasedTCPListener plays a released node that one of today dials. It must get the same frames as from a released one.
func TestReleasedTCPListener(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var recorded streams
		readJSON(t, previous.path(streamsFile), &recorded)
		today := previous.captureStreams(t, func([]byte) []byte { return recorded.Answer })
		checkPreface(t, today.Hello, recorded.Hello)
		for i, want := range recorded.Frames {
			if !bytes.Equal(today.Frames[i], want) {
				t.Errorf("frame %d is %x, and was %x", i, today.Frames[i], want)
			}
		}
	})
}

// checkPreface compares the first lines. The hello after them has random numbers, and may grow.
func checkPreface(t *testing.T, today, recorded []byte) {
	t.Helper()
	got, _, _ := bytes.Cut(today, []byte("\n"))
	want, _, _ := bytes.Cut(recorded, []byte("\n"))
	if !bytes.Equal(got, want) {
		t.Fatalf("the stream begins with %q, and began with %q", got, want)
	}
}

func (r release) recordStreams(t *testing.T) {
	_, conn := dialToday(t)
	writeJSON(t, r.path(streamsFile), r.captureStreams(t, func(hello []byte) []byte { return converse(t, conn, hello) }))
}

// captureStreams lets b, a transport of today, send the envelopes of a release to a bare socket.
func (r release) captureStreams(t *testing.T, answer func(hello []byte) []byte) (s streams) {
	network := new(memnet.Network)
	listener, b := listenTCP(t, network, addresses["n1"]), openTCP(t, network, "b", addresses["n2"])
	send := func(recorded recordedEnvelope) {
		e := new(hearsayv1.Envelope)
		must(t, wirejson.Unmarshal(recorded.Envelope, e))
		must(t, b.Send(transport.Outbound{Target: netip.MustParseAddrPort(addresses["n1"]), Envelope: e, Class: traffic.ClassOf(e)}))
	}
	envelopes := r.messages(t).Envelopes
	send(envelopes[0])
	conn, err := listener.Accept()
	must(t, err)
	defer conn.Close()
	s.Hello = arrived(t, conn)
	s.Answer = answer(s.Hello)
	s.Frames = append(s.Frames, converse(t, conn, s.Answer))
	for _, e := range envelopes[1:] {
		send(e)
		s.Frames = append(s.Frames, arrived(t, conn))
	}
	return s
}

// dialToday returns a, a transport of today, and a bare connection to it.
func dialToday(t *testing.T) (transport.Transport, net.Conn) {
	network := new(memnet.Network)
	a := openTCP(t, network, "a", addresses["n1"])
	conn, err := network.DialContext(t.Context(), "tcp", addresses["n1"])
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return a, conn
}

func openTCP(t *testing.T, network *memnet.Network, id, address string) transport.Transport {
	config := tcp.Config{Listener: listenTCP(t, network, address), Dial: network.DialContext, Insecure: true}
	opened, err := config.Open(transport.LocalNode{NodeID: id, Cluster: clusterName}.WithDefaults())
	must(t, err)
	t.Cleanup(func() { _ = opened.Close() })
	return opened
}

// converse sends bytes, and returns the immediate answer.
func converse(t *testing.T, conn net.Conn, sent []byte) []byte {
	_, err := conn.Write(sent)
	must(t, err)
	return arrived(t, conn)
}

// arrived returns what the peer sends within a millisecond of the bubble.
func arrived(t *testing.T, conn net.Conn) []byte {
	must(t, conn.SetReadDeadline(time.Now().Add(time.Millisecond)))
	received, err := io.ReadAll(conn)
	if !os.IsTimeout(err) {
		t.Fatalf("the connection has ended after %q: %v", received, err)
	}
	return received
}
