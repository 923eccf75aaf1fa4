package tcp

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/mesh"
	"github.com/hearsay-gossip/hearsay/transport/quic/identity"
)

// preface begins both directions of a socket, inside TLS. The number is the version of the framing, and the end of the line makes
// an HTTP server answer.
const (
	prefaceName = "hearsay/tcp "
	preface     = prefaceName + "1\r\n"
)

// hello is the first frame in each direction. The dialling node sends first.
type hello struct {
	helloNumbers
	cluster, identity string
	// target is the address that the dialling node has dialled, and claim the one at which it says that it listens.
	target, claim netip.AddrPort
}

// helloNumbers is the part of a hello with a fixed size.
type helloNumbers struct {
	Flags            helloFlags
	WireMin, WireMax uint8
	// Port is that of the dialling socket. A proxy changes it.
	Port uint16
	// Session is the sender's number for a new connection. With flagBulk, it is the receiver's number for an existing one.
	Session uint64
}

type helloFlags uint8

const (
	flagBulk     helloFlags = 1 << iota // the socket is for large calls
	flagReached                         // some peer has reached the sender at the address that it claims
	flagGranted                         // the answer grants the claim, or accepts the bulk socket
	flagDialBack                        // the socket only tries the address, and ends after the answer
)

var (
	errBadHello = errors.New("the peer's first frame is malformed")
	errVersion  = errors.New("no common version")
)

// appendTo appends the preface and the frame.
func (h hello) appendTo(dst []byte) []byte {
	// None of these can fail.
	body, _ := binary.Append(nil, binary.BigEndian, h.helloNumbers)
	target, _ := h.target.MarshalText()
	claim, _ := h.claim.MarshalText()
	for _, text := range []string{h.cluster, h.identity, string(target), string(claim)} {
		body = append(append(body, byte(len(text))), text...)
	}
	return append(appendHeader(append(dst, preface...), frameHello, len(body)), body...)
}

// hello reads the preface and the first frame.
func (r frameReader) hello() (hello, error) {
	switch begin, err := r.take(len(preface)); {
	case err != nil:
		return hello{}, err
	case !bytes.HasPrefix(begin, []byte(prefaceName)):
		return hello{}, errBadHello
	case string(begin) != preface:
		return hello{}, fmt.Errorf("%w: the peer speaks %q", errVersion, begin)
	}
	kind, length, err := r.header(smallFrameBytes)
	if err != nil || kind != frameHello {
		return hello{}, cmp.Or(err, errBadHello)
	}
	body, err := r.take(length)
	if err != nil {
		return hello{}, err
	}
	return parseHello(body)
}

// parseHello ignores further bytes, which later versions may add.
func parseHello(body []byte) (h hello, err error) {
	at, err := binary.Decode(body, binary.BigEndian, &h.helloNumbers)
	if err != nil {
		return hello{}, errBadHello
	}
	var texts [4][]byte
	for i := range texts {
		body = body[at:]
		if len(body) == 0 || int(body[0]) >= len(body) {
			return hello{}, errBadHello
		}
		at = 1 + int(body[0])
		texts[i] = body[1:at]
	}
	h.cluster, h.identity = string(texts[0]), string(texts[1])
	if h.identity == "" || len(h.identity) > transport.MaxNameBytes || h.target.UnmarshalText(texts[2]) != nil || h.claim.UnmarshalText(texts[3]) != nil {
		return hello{}, errBadHello
	}
	return h, nil
}

// newHello returns what all hellos of this node have in common.
func (n *network) newHello(flags helloFlags, session uint64) hello {
	return hello{
		helloNumbers: helloNumbers{Flags: flags, WireMin: n.local.WireMin, WireMax: n.local.WireMax, Session: session},
		cluster:      n.local.Cluster, identity: n.local.NodeID,
	}
}

// identify returns who the peer is: by TLS, or without that by its hello.
func (n *network) identify(s *socket, peer hello) (h mesh.Handshake, err error) {
	if secure, ok := s.stream.(*tls.Conn); ok {
		err = h.ReadTLS(secure.ConnectionState(), n.local.Cluster)
		return h, err
	}
	h.Identity, h.Version = peer.identity, min(peer.WireMax, n.local.WireMax)
	switch {
	case peer.cluster != n.local.Cluster:
		err = fmt.Errorf("%w: %q, not %q", identity.ErrOtherCluster, peer.cluster, n.local.Cluster)
	case h.Version < max(peer.WireMin, n.local.WireMin):
		err = fmt.Errorf("%w: the peer has the wire versions %d to %d", errVersion, peer.WireMin, peer.WireMax)
	}
	return h, err
}
