package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// zoneMap is what the spreading by zone needs to know of the table, which it has read up to version. The members
// without a zone count as one more zone.
type zoneMap struct {
	version uint64
	// zone is that of this node, and others has the other ones, up to maxZones. Some may have lost their last member
	// since the whole table was read. That is due again at renewAt.
	zone    string
	others  []string
	renewAt Instant
	// successors has the next members of the own zone on the ring.
	successors []uint64
	// legacyMember is a member with a zone whose version does not deliver its writes to the other zones, or 0.
	legacyMember uint64
}

const (
	// maxZones is the number of zones up to which a writer delivers to each one.
	maxZones = 16
	// zoneMapPeriods is the longest time for which the map counts a zone without members.
	zoneMapPeriods = 60
)

// spreadsByZone reads the changes of the table, and reports whether state spreads by zone.
func (p *peers) spreadsByZone() bool {
	z := &p.zones
	isLost := p.now >= z.renewAt || z.zone != p.cfg.Zone
	if !isLost && z.version != p.table.Version() {
		for e := range p.table.ChangedSince(z.version) {
			isLost = isLost || p.addToZoneMap(e)
		}
	}
	if isLost {
		*z = zoneMap{zone: p.cfg.Zone, renewAt: p.afterPeriods(zoneMapPeriods)}
		for _, e := range p.table.Peers() {
			p.addToZoneMap(e)
		}
	}
	z.version = p.table.Version()
	return z.legacyMember == 0 && len(z.others) > 0 && len(z.others) < maxZones
}

// addToZoneMap adds a member to the map. It reports whether the member has lost a place there.
func (p *peers) addToZoneMap(e *records.Entry) (isLost bool) {
	z, key := &p.zones, e.Key()
	isPeer := key != p.key && e.Live()
	isReleased := isPeer && e.Zone() != "" && (z.legacyMember == 0 || z.legacyMember == key) && !p.table.HasFeature(e, records.FeatureZones)
	isNear, isSuccessor := isPeer && e.Zone() == z.zone && p.isDirect(e), slices.Contains(z.successors, key)
	if isReleased {
		z.legacyMember = key
	}
	if isNear && !isSuccessor {
		z.successors = addSuccessor(z.successors, p.key, key)
	}
	if isPeer && e.Zone() != z.zone && len(z.others) < maxZones && !slices.Contains(z.others, e.Zone()) {
		z.others = append(z.others, e.Zone())
	}
	return isSuccessor && !isNear || z.legacyMember == key && !isReleased
}

// isInOtherZone reports whether a key is that of a member in another zone, while state spreads by zone.
func (p *peers) isInOtherZone(key uint64) bool {
	e := p.table.Lookup(key)
	return e != nil && e.Zone() != p.cfg.Zone && p.spreadsByZone()
}

// zoneSuccessor returns one of the next members of the own zone, in turn, or nil. Where each one costs a connection,
// it returns the first that is not accused. Partners alone would leave some members of a zone without a link to the others.
func (p *peers) zoneSuccessor(turn int) *records.Entry {
	keys := p.zones.successors
	if p.cfg.Partners {
		turn = 0
	}
	for i := range keys {
		if e := p.member(keys[(turn+i)%len(keys)]); e != nil && !e.Accused() {
			return e
		}
	}
	return nil
}

// pickInZone returns at most count random members of a zone, without one. With partners, they are those that have a
// connection. The slice is valid until the next call.
func (p *peers) pickInZone(zone string, count int, except *records.Entry) []*records.Entry {
	skip := func(e *records.Entry) bool { return e == except || e.Zone() != zone || e.Accused() }
	if !p.cfg.Partners || !p.usesOverlay() {
		return p.pickAny(count, skip)
	}
	p.picks = p.picks[:0]
	p.pickFrom(p.overlayPeers(), 0, count, skip)
	return p.picks
}
