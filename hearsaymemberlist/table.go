package hearsaymemberlist

import (
	"net/netip"
	"sync"

	"github.com/hashicorp/memberlist"
)

// table is what the original has told its hooks. Its own Members is of no use, because those nodes change while they are
// read. A table is safe for concurrent use.
type table struct {
	mu       sync.Mutex
	listings map[string]listing // by name
	contacts map[netip.AddrPort]contact
	// expected has the listings that begin with the next datagram from an address.
	expected map[netip.AddrPort]listing
}

// listing is the process that the original has for a name.
type listing struct {
	member
	word originalWord
}

// contact is the latest news about an address.
type contact struct {
	name    string
	isPlain bool // it runs memberlist without hearsay
}

func newTable() table {
	return table{listings: map[string]listing{}, contacts: map[netip.AddrPort]contact{}, expected: map[netip.AddrPort]listing{}}
}

func (t *table) listing(name string) listing {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.listings[name]
}

func (t *table) setListing(l listing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listings[l.Name] = l
}

// removeListing removes a listing, unless a newer one has replaced it.
func (t *table) removeListing(l listing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.listings[l.Name] == l {
		delete(t.listings, l.Name)
	}
}

// expect lists a node as met, from its next datagram until end is called. The datagram shows that its side has agreed to the Join.
func (t *table) expect(peer member) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	peer.isListed = false
	met, address := listing{peer, originalMet}, addressOf(peer.Node)
	t.expected[address] = met
	return func() {
		t.mu.Lock()
		delete(t.expected, address)
		t.mu.Unlock()
		t.removeListing(met)
	}
}

// noteDatagram begins the listing that is expected for an address, unless its name has one.
func (t *table) noteDatagram(from netip.AddrPort) (name string, hasBegun bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	met, isExpected := t.expected[from]
	if !isExpected || t.listings[met.Name].word != originalUnknown {
		return "", false
	}
	t.listings[met.Name] = met
	return met.Name, true
}

func (t *table) contact(address netip.AddrPort) contact {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.contacts[address]
}

// isPlain reports whether plain memberlist runs at the address of a node.
func (t *table) isPlain(n *memberlist.Node) bool { return t.contact(addressOf(n)).isPlain }

// setContact notes the news about an address, and reports whether it differs from the last.
func (t *table) setContact(address netip.AddrPort, c contact) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.contacts[address]
	t.contacts[address] = c
	return c != last
}

// addContact gives an address a name, unless it has one.
func (t *table) addContact(address netip.AddrPort, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.contacts[address]; !ok {
		t.contacts[address] = contact{name: name}
	}
}

// removeContact forgets an address, unless it has another name by now.
func (t *table) removeContact(address netip.AddrPort, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.contacts[address].name == name {
		delete(t.contacts, address)
	}
}
