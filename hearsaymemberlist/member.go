package hearsaymemberlist

import (
	"bytes"
	"encoding/base64"
	"net/netip"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
)

// What a node publishes in hearsay. The service is in its record, so others know at once that it runs the original.
const (
	serviceName = "memberlist"
	modeLabel   = "memberlist.mode"
	nameLabel   = "memberlist.name" // in base64, since it need not be UTF-8
	metaLabel   = "memberlist.meta" // in base64: the six versions of a Node, and Meta
)

var encode, decode = base64.StdEncoding.EncodeToString, base64.StdEncoding.DecodeString

// member is a process that claims a name.
type member struct {
	*memberlist.Node // for the program; it never changes
	id               string
	hasHearsay       bool              // by its own word
	isListed         bool              // the original has it
	state            *hearsay.Metadata // from which Node is decoded; nil if it comes from the original
}

// mode returns the mode of a member, or "" if hearsay does not show it.
func (m member) mode() Mode {
	if m.state == nil {
		return ""
	}
	return Mode(m.state.Labels[modeLabel])
}

// fromOriginal copies a node of the original.
func fromOriginal(n *memberlist.Node) member {
	copied := *n
	copied.DMax &^= hasHearsay
	return member{Node: &copied, id: idOf(n.Name, addressOf(n)), hasHearsay: n.DMax&hasHearsay != 0, isListed: true}
}

// fromHearsay decodes a member's state. It reports false if that is incomplete or invalid.
func fromHearsay(m hearsay.Member, state *hearsay.Metadata) (member, bool) {
	address, _ := m.Service(serviceName)
	name, nameErr := decode(state.Labels[nameLabel])
	b, metaErr := decode(state.Labels[metaLabel])
	if nameErr != nil || metaErr != nil || len(b) < 6 || len(b) > 6+memberlist.MetaMaxSize || idOf(string(name), address) != m.ID {
		return member{}, false
	}
	return member{id: m.ID, hasHearsay: true, state: state, Node: &memberlist.Node{
		Name: string(name), Addr: address.Addr().AsSlice(), Port: address.Port(),
		PMin: b[0], PMax: b[1], PCur: b[2], DMin: b[3], DMax: b[4], DCur: b[5], Meta: b[6:],
	}}, true
}

// metaOf returns the value of metaLabel.
func metaOf(n *memberlist.Node) string {
	return encode(append([]byte{n.PMin, n.PMax, n.PCur, n.DMin, n.DMax, n.DCur}, n.Meta...))
}

// isSame reports whether the original would report no update from one member to the other.
func isSame(a, b member) bool { return a.id == b.id && bytes.Equal(a.Meta, b.Meta) }

// isPresent reports whether a member of hearsay's view would be one in the original.
func isPresent(m hearsay.Member) bool { return m.Status.Live() && m.Status != hearsay.StatusLeaving }

// addressOf returns the address of a node. Packets for an unspecified one reach the own host.
func addressOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	if ip = ip.Unmap(); ip == netip.IPv4Unspecified() {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	} else if ip == netip.IPv6Unspecified() {
		ip = netip.IPv6Loopback()
	}
	return netip.AddrPortFrom(ip, n.Port)
}
