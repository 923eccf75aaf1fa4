package hearsaymemberlist

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// What a node publishes in hearsay. The service is in its record, so others know at once that it runs the original.
const (
	serviceName = "memberlist"
	modeLabel   = "memberlist.mode"
	nodeLabel   = "memberlist.node" // in base64: the name as a field, the six versions, and Meta
)

// member is a process that claims a name.
type member struct {
	*memberlist.Node // for the program; it never changes
	id               string
	isListed         bool              // the original has it
	mode             Mode              // empty if hearsay does not show it
	state            *hearsay.Metadata // from which it is decoded, or nil
}

func fromOriginal(n *memberlist.Node) member {
	copied := *n
	copied.DMax &^= hearsayBit
	return member{Node: &copied, id: idOf(n.Name, addressOf(n)), isListed: true}
}

// fromHearsay decodes the state of the member with an ID. It reports false if that is missing or invalid.
func fromHearsay(id string, address netip.AddrPort, state *hearsay.Metadata) (member, bool) {
	b, err := base64.StdEncoding.DecodeString(state.Labels[nodeLabel])
	name, b, ok := cutField(b)
	if err != nil || !ok || len(b) < 6 || len(b) > 6+memberlist.MetaMaxSize || idOf(string(name), address) != id {
		return member{}, false
	}
	return member{id: id, mode: Mode(state.Labels[modeLabel]), state: state, Node: &memberlist.Node{
		Name: string(name), Addr: address.Addr().AsSlice(), Port: address.Port(),
		PMin: b[0], PMax: b[1], PCur: b[2], DMin: b[3], DMax: b[4], DCur: b[5], Meta: b[6:],
	}}, true
}

func encodeNode(n *memberlist.Node) string {
	b := append(appendField(nil, []byte(n.Name)), n.PMin, n.PMax, n.PCur, n.DMin, n.DMax, n.DCur)
	return base64.StdEncoding.EncodeToString(append(b, n.Meta...))
}

// isPresent reports whether a member of hearsay's view would be one in the original.
func isPresent(m hearsay.Member) bool { return m.Status.Live() && m.Status != hearsay.StatusLeaving }

// addressOf returns the address of a node. Packets for an unspecified one reach the own host.
func addressOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	if ip.Unmap().IsUnspecified() {
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// idOf returns the node ID of a process. With the address in it, two processes with one name can both run, as in the original.
func idOf(name string, address netip.AddrPort) string { return fit(name + "@" + address.String()) }

func clusterOf(label string) string { return fit("memberlist/" + label) }

// fit returns a text as it is if hearsay accepts it as a name, and otherwise its start and its hash.
func fit(text string) string {
	if len(text) <= transport.MaxNameBytes && utf8.ValidString(text) {
		return text
	}
	hash := fmt.Sprintf("#%.8x", sha256.Sum256([]byte(text)))
	return strings.ToValidUTF8(text[:min(len(text), transport.MaxNameBytes-len(hash))], "") + hash
}
