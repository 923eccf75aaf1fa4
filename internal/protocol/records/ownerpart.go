package records

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// ownerDecoder decodes owner parts into profiles. Equal strings of different profiles share
// memory: all members use the same few networks, zones and scopes.
type ownerDecoder struct {
	scratch  hearsayv1.OwnerPart
	interned map[string]*string
	// recent has the last strings that were looked up. Most owner parts repeat them.
	recent [4]*string
	oldest int
}

// maxInterned limits the number of shared strings.
const maxInterned = 256

func newOwnerDecoder() ownerDecoder {
	return ownerDecoder{interned: make(map[string]*string)}
}

// decode returns an owner part, which is valid until the next call.
func (d *ownerDecoder) decode(encoded []byte) (*hearsayv1.OwnerPart, error) {
	budget := wire.TightLimits(len(encoded)).Budget(len(encoded))
	return &d.scratch, d.scratch.UnmarshalWithin(encoded, &budget)
}

// profile returns the profile of a record. It copies everything but the node ID. The only
// error is ErrBadOwner.
func (d *ownerDecoder) profile(rec *hearsayv1.NodeRecord) (*Profile, error) {
	p := profileWithoutOwner(rec.ID, Generation(rec.Generation), Incarnation(rec.Incarnation))
	if len(rec.Owner) == 0 {
		return p, nil
	}
	part, err := d.decode(rec.Owner)
	if err != nil || !hasValidRanges(part) {
		return nil, ErrBadOwner
	}
	p.version, p.ownStatus, p.zone = rec.Version, part.Status, d.intern(part.Zone)
	p.wireMin, p.wireMax = uint8(part.WireMin), uint8(part.WireMax)
	p.setOwner(rec.Owner, len(part.Endpoints), len(part.Services) > 0)
	endpoints := p.Endpoints()
	for i := range part.Endpoints {
		e := &part.Endpoints[i]
		addr, ok := netip.AddrFromSlice(e.IP)
		if !ok || !isUnicast(addr.Unmap()) || e.Port == 0 || e.Port > math.MaxUint16 || e.Transport == "" {
			return nil, ErrBadOwner
		}
		endpoints[i] = Endpoint{
			Network: *d.intern(e.Transport), Address: netip.AddrPortFrom(addr.Unmap(), uint16(e.Port)),
		}
		if e.Scope != "" {
			endpoints[i].Scope = *d.intern(e.Scope)
		}
	}
	if len(part.Services) > 0 {
		p.large.services = d.decodeServices(endpoints[0].Address.Addr())
	}
	return p, nil
}

// update returns the profile of a record. It reuses the unchanged parts of p, the previous
// profile of the node, which can be nil.
func (d *ownerDecoder) update(p *Profile, rec *hearsayv1.NodeRecord) (*Profile, error) {
	switch {
	case p == nil:
		return d.profile(rec)
	case p.matches(rec):
		return p, nil
	case bytes.Equal(p.Owner(), rec.Owner):
		next := *p
		next.generation, next.incarnation = Generation(rec.Generation), Incarnation(rec.Incarnation)
		next.version = rec.Version
		return &next, nil
	}
	next, err := d.profile(rec)
	if err == nil {
		next.id = p.id
	}
	return next, err
}

// hasValidRanges reports whether the numbers of an owner part are in their ranges. It
// accepts a status that this version does not define. Otherwise nodes of different versions
// would have different tables.
func hasValidRanges(part *hearsayv1.OwnerPart) bool {
	return len(part.Endpoints) >= 1 && len(part.Endpoints) <= MaxEndpoints &&
		part.Status > hearsayv1.NodeStatusUnspecified &&
		part.WireMin <= part.WireMax && part.WireMax <= math.MaxUint8 &&
		len(part.Zone) <= MaxZoneBytes
}

// isUnicast reports whether a single node can listen at the address.
func isUnicast(addr netip.Addr) bool {
	return addr.IsValid() && !addr.IsUnspecified() && !addr.IsMulticast()
}

// intern returns the shared copy of a string, or nil for the empty string.
func (d *ownerDecoder) intern(s string) *string {
	if s == "" {
		return nil
	}
	for _, shared := range d.recent {
		if shared != nil && *shared == s {
			return shared
		}
	}
	shared, ok := d.interned[s]
	if !ok {
		kept := s // If &s were stored, each call would allocate s.
		shared = &kept
		if len(d.interned) < maxInterned {
			d.interned[s] = shared
		}
	}
	d.recent[d.oldest] = shared
	d.oldest = (d.oldest + 1) % len(d.recent)
	return shared
}

// EncodeOwner returns the encoded owner part of a node. It returns ErrRecordTooLarge if the
// node's records could exceed MaxRecordBytes.
func EncodeOwner(id string, part *hearsayv1.OwnerPart) ([]byte, error) {
	raw := part.AppendTo(nil)
	if limit := MaxOwnerBytes(id); len(raw) > limit {
		return nil, fmt.Errorf("%w: endpoints, zone and services take %d bytes, and at most %d are left beside an ID of %d bytes",
			ErrRecordTooLarge, len(raw), limit, len(id))
	}
	return raw, nil
}

// Candidate returns the entry that a record would have, without storing it. It returns
// ErrBadOwner if the owner part is invalid.
func (t *Table) Candidate(rec *hearsayv1.NodeRecord) (*Entry, error) {
	p, err := t.owners.profile(rec)
	if err != nil {
		return nil, err
	}
	return &Entry{profile: p, key: wire.Key(rec.ID)}, nil
}
