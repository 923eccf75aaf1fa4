package admin

import (
	"encoding/json"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Status is the status of a node: the document of status.JSON.
type Status struct {
	Node Identity      `json:"node"`
	View *hearsay.View `json:"view"`
	// Agreement is nil if the node's loop did not answer, or if the node has
	// stopped.
	Agreement *hearsay.Agreement `json:"agreement"`
	// Findings is the result of Node.Findings. It is nil whenever Agreement is.
	Findings []hearsay.Finding `json:"findings"`
	// Keys are the keys and certificates that the node uses, and the certificates of the
	// members to which it has a QUIC or TCP connection.
	Keys []transport.Key `json:"keys"`
	// Stats are the node's counters.
	Stats json.RawMessage `json:"stats"`

	// Text is the whole document. It can contain more fields than Status, if
	// the node is newer than the client.
	Text json.RawMessage `json:"-"`
}

// Unreachable has the fields of [hearsay.AddressUnreachable].
type Unreachable struct {
	Advertised []hearsay.Endpoint `json:"advertised"`
	Observed   netip.AddrPort     `json:"observed"`
	SharedWith string             `json:"shared_with"`
}

// Identity describes a node.
type Identity struct {
	ID         string             `json:"id"`
	Cluster    string             `json:"cluster"`
	Generation hearsay.Generation `json:"generation"`
	// Addresses are the bound addresses, by network.
	Addresses map[string]netip.AddrPort `json:"addresses"`
	Observer  bool                      `json:"observer"`
	Joined    bool                      `json:"joined"`
	Isolated  bool                      `json:"isolated"`
	// NotReady is the reason why the node is not ready, or empty.
	NotReady string `json:"not_ready,omitempty"`
	// SeedError is the reason why the node cannot contact some of its seeds, or empty.
	SeedError string `json:"seed_error"`
	// Unreachable describes why other members do not reach the node. It is nil if they do.
	Unreachable *Unreachable `json:"unreachable"`
	// Ended is the reason why the node has stopped, or empty if it is running.
	Ended string `json:"ended"`
}
