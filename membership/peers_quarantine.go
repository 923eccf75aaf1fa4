package membership

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file lets an operator make one node ignore a member or address. Coordinator.Handle drops what arrives from a
// quarantined target, core.post drops what would go to it, and the view hides the affected members.

// ErrInvalidQuarantine means that the target or the duration of a quarantine is invalid, or there
// are too many quarantines. No change was made. Other errors of Coordinator.Quarantine
// do not unwrap to it.
var ErrInvalidQuarantine = errors.New("membership: invalid quarantine")

// QuarantineTarget is the target of a quarantine. Exactly one field is set.
type QuarantineTarget struct {
	// ID is a node ID. The quarantine applies to the node at any address.
	ID string `json:"id,omitempty"`
	// Address is an address with its port. The quarantine applies to every node there.
	Address netip.AddrPort `json:"address,omitzero"`
	// Prefix is a range of addresses, with all ports.
	Prefix netip.Prefix `json:"prefix,omitzero"`
}

// Quarantine is a quarantine in force.
type Quarantine struct {
	QuarantineTarget
	// Until is the wall-clock time at which it expires.
	Until time.Time `json:"until"`
}

func (q Quarantine) equal(o Quarantine) bool {
	return q.QuarantineTarget == o.QuarantineTarget && q.Until.Equal(o.Until)
}

// String returns the ID, the address or the prefix.
func (t QuarantineTarget) String() string {
	switch {
	case t.ID != "":
		return t.ID
	case t.Address.IsValid():
		return t.Address.String()
	}
	return t.Prefix.String()
}

// normal returns the target in a form that is equal for equal targets. IPv4 addresses
// in IPv6 form become IPv4 addresses, and a prefix loses the bits after its length.
func (t QuarantineTarget) normal() (QuarantineTarget, error) {
	areSet := []bool{t.ID != "", t.Address != netip.AddrPort{}, t.Prefix != netip.Prefix{}}
	fields := countFunc(areSet, func(isSet bool) bool { return isSet })
	switch {
	case fields != 1:
		return t, fmt.Errorf("%w: set exactly one of ID, address and prefix", ErrInvalidQuarantine)
	case t.ID != "":
		if records.CheckID(t.ID) != nil {
			return t, fmt.Errorf("%w: ID %q must have 1 to %d bytes of UTF-8", ErrInvalidQuarantine, t.ID, records.MaxIDBytes)
		}
	case t.Address != netip.AddrPort{}:
		if !t.Address.IsValid() {
			return t, fmt.Errorf("%w: Address %v has no IP address", ErrInvalidQuarantine, t.Address)
		}
		t.Address = netip.AddrPortFrom(t.Address.Addr().Unmap(), t.Address.Port())
	case !t.Prefix.IsValid():
		return t, fmt.Errorf("%w: Prefix %v is longer than an address", ErrInvalidQuarantine, t.Prefix)
	default:
		// In IPv6 form, an IPv4 address follows a fixed prefix of 96 bits.
		if base := t.Prefix.Addr(); base.Is4In6() && t.Prefix.Bits() >= 96 {
			t.Prefix = netip.PrefixFrom(base.Unmap(), t.Prefix.Bits()-96)
		}
		t.Prefix = t.Prefix.Masked()
	}
	return t, nil
}

func (t *QuarantineTarget) covers(address netip.AddrPort) bool {
	if t.Address == address {
		return true
	}
	return t.Prefix.IsValid() && t.Prefix.Contains(address.Addr().WithZone(""))
}

// MaxQuarantines is the largest number of quarantines in force on one node.
const MaxQuarantines = 1024

// Quarantine makes this node ignore a node ID, an address or a range of addresses for
// the duration d. The node drops all datagrams from the target and sends none to it.
// Its next view lists the quarantine and hides the affected members. A second call for
// the same target replaces the duration.
//
// Other nodes do not learn of the quarantine. To exclude a member from the cluster,
// call Quarantine on all members.
//
// The error is ErrStopped after the node has stopped. It is ErrInvalidQuarantine if the
// target is invalid or includes this node, if d is not positive, or if there are
// MaxQuarantines others. An error means that no change was made.
func (c *Coordinator) Quarantine(now Instant, target QuarantineTarget, d time.Duration) error {
	c.begin(now)
	target, err := target.normal()
	isOwn := func(endpoint Endpoint) bool { return target.covers(endpoint.Address) }
	switch {
	case c.stage == stageStopped:
		return ErrStopped
	case err != nil:
		return err
	case d <= 0:
		return fmt.Errorf("%w: the duration %v must be positive", ErrInvalidQuarantine, d)
	case target.ID == c.cfg.ID || slices.ContainsFunc(c.cfg.Endpoints, isOwn):
		return fmt.Errorf("%w: %v includes this node", ErrInvalidQuarantine, target)
	}
	isNew, err := c.quarantine.set(target, c.now.Add(d))
	if err != nil {
		return err
	}
	c.views.quarantinesChanged(isNew)
	return nil
}

// Release lifts the quarantine of a target early. It reports whether there was one.
func (c *Coordinator) Release(now Instant, target QuarantineTarget) bool {
	c.begin(now)
	target, err := target.normal()
	if err != nil {
		return false
	}
	if !c.quarantine.release(target) {
		return false
	}
	c.views.quarantinesChanged(true)
	return true
}

// quarantineList has the quarantines in force. They do not change the member table, which must stay equal to the tables of
// other nodes.
type quarantineList struct {
	// entries has at most MaxQuarantines elements, each with another target.
	entries []quarantineEntry
	// nextEnd is when step must look for expired entries. It is never later than the earliest expiry.
	nextEnd Instant
}

// quarantineEntry is a quarantine in force.
type quarantineEntry struct {
	QuarantineTarget
	// key is the hash of the target's ID, by which envelopes name their sender. It is 0 if the target is no ID.
	key   uint64
	until Instant
}

// set sets the end of a quarantine, and reports whether its target is new.
func (q *quarantineList) set(target QuarantineTarget, until Instant) (isNew bool, err error) {
	isNew = !q.release(target) // first, so that a quarantine can be renewed even if the list is full
	if len(q.entries) == MaxQuarantines {
		return false, fmt.Errorf("%w: %d quarantines are in force; release one first", ErrInvalidQuarantine, MaxQuarantines)
	}
	entry := quarantineEntry{QuarantineTarget: target, until: until}
	if target.ID != "" {
		entry.key = wire.Key(target.ID)
	}
	q.entries = append(q.entries, entry)
	q.nextEnd = min(q.nextEnd, until)
	return isNew, nil
}

// release ends a quarantine, and reports whether there was one.
func (q *quarantineList) release(target QuarantineTarget) bool {
	count := len(q.entries)
	q.entries = slices.DeleteFunc(q.entries, func(e quarantineEntry) bool { return e.QuarantineTarget == target })
	return len(q.entries) < count
}

// step removes the quarantines that are over, and reports whether there were any.
func (q *quarantineList) step(now Instant) bool {
	if now < q.nextEnd {
		return false
	}
	count := len(q.entries)
	q.entries = slices.DeleteFunc(q.entries, func(e quarantineEntry) bool { return now >= e.until })
	q.nextEnd = Never
	for i := range q.entries {
		q.nextEnd = min(q.nextEnd, q.entries[i].until)
	}
	return len(q.entries) < count
}

func (q *quarantineList) hasAddress(address netip.AddrPort) bool {
	return slices.ContainsFunc(q.entries, func(e quarantineEntry) bool { return e.covers(address) })
}

// hasKey reports whether the node ID of a key is in quarantine.
func (q *quarantineList) hasKey(key uint64) bool {
	return key != 0 && slices.ContainsFunc(q.entries, func(e quarantineEntry) bool { return e.key == key })
}

// has reports whether the ID or an address of a member is in quarantine.
func (q *quarantineList) has(e *records.Entry) bool {
	if len(q.entries) == 0 {
		return false
	}
	isCovered := func(endpoint Endpoint) bool { return q.hasAddress(endpoint.Address) }
	return q.hasKey(e.Key()) || slices.ContainsFunc(e.Endpoints(), isCovered)
}

// list returns the quarantines, sorted by target. wall is the wall-clock time at now.
func (q *quarantineList) list(now Instant, wall time.Time) []Quarantine {
	var list []Quarantine
	for i := range q.entries {
		e := &q.entries[i]
		list = append(list, Quarantine{e.QuarantineTarget, wall.Add(e.until.Sub(now))})
	}
	slices.SortFunc(list, func(a, b Quarantine) int { return strings.Compare(a.String(), b.String()) })
	return list
}

// names returns the targets and the IDs of the affected members, sorted.
func (q *quarantineList) names(table *records.Table) []string {
	if len(q.entries) == 0 {
		return nil
	}
	var names []string
	for i := range q.entries {
		names = append(names, q.entries[i].String())
	}
	for _, e := range slices.Concat(table.Peers(), table.Gone()) {
		if q.has(e) {
			names = append(names, e.ID())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isQuarantined reports whether the receiver of an envelope is quarantined. For an
// unknown receiver, the address decides.
func (c *core) isQuarantined(to *destination) bool {
	switch q := &c.quarantine; {
	case len(q.entries) == 0:
		return false
	case q.hasAddress(to.address) || q.hasKey(to.key):
		return true
	case to.key != 0:
		return false
	default:
		// The key 0 means that the receiver is unknown. Look for a member at the address, on any network ("").
		e := c.table.LookupAddress("", to.address)
		return e != nil && q.has(e)
	}
}
