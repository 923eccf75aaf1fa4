package hearsaymemberlist

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"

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

// versionBytes is the length of the versions in nodeLabel.
const versionBytes = 6

// member describes a process. Without a Node, it stands for none.
type member struct {
	*memberlist.Node // for the program; it never changes
	id               string
	isListed         bool // the original has it, and so gossips with it
	mode             Mode // empty if hearsay does not show it
}

// fromOriginal copies a node of the original, without the bit that says that it has hearsay.
func fromOriginal(n *memberlist.Node) member {
	copied := *n
	copied.DMax &^= hearsayBit
	return member{Node: &copied, id: idOf(n.Name, addressOf(n)), isListed: true}
}

// fromHearsay decodes the state of the member with an ID. It reports false if that is missing or invalid.
func fromHearsay(id string, address netip.AddrPort, state *hearsay.Metadata) (member, bool) {
	if state == nil {
		return member{}, false
	}
	label, err := base64.StdEncoding.DecodeString(state.Labels[nodeLabel])
	if err != nil {
		return member{}, false
	}
	name, b, ok := cutField(label)
	if !ok || idOf(string(name), address) != id {
		return member{}, false
	}
	if len(b) < versionBytes || len(b) > versionBytes+memberlist.MetaMaxSize {
		return member{}, false
	}
	return member{id: id, mode: Mode(state.Labels[modeLabel]), Node: &memberlist.Node{
		Name: string(name), Addr: address.Addr().AsSlice(), Port: address.Port(),
		PMin: b[0], PMax: b[1], PCur: b[2], DMin: b[3], DMax: b[4], DCur: b[5], Meta: b[versionBytes:],
	}}, true
}

// label returns the value of nodeLabel, which fromHearsay decodes.
func (p member) label() string {
	versions := p.versions()
	return base64.StdEncoding.EncodeToString(slices.Concat(appendField(nil, []byte(p.Name)), versions[:], p.Meta))
}

func (p member) versions() [versionBytes]byte {
	return [...]byte{p.PMin, p.PMax, p.PCur, p.DMin, p.DMax, p.DCur}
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

// clusterOf returns the name of the cluster with a label.
func clusterOf(label string) string { return fit("memberlist/" + label) }

// fit returns a text as it is if hearsay accepts it as a name, and otherwise its start and its hash.
func fit(text string) string {
	if len(text) <= transport.MaxNameBytes && text == strings.ToValidUTF8(text, "") {
		return text
	}
	hash := fmt.Sprintf("#%.8x", sha256.Sum256([]byte(text)))
	return strings.ToValidUTF8(text[:min(len(text), transport.MaxNameBytes-len(hash))], "") + hash
}
