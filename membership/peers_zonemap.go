package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// zoneMap caches which zones the members are in. Traffic between zones is expensive, so member state spreads by zone if it
// can: the writer delivers each write once to every other zone (courier), and gossip then stays within each zone
// (broadcaster). The members without a zone count as one more zone. Call peers.spreadsByZone before reading the map.
type zoneMap struct {
	// version is the version of the member table that the map reflects.
	version uint64
	// zone is the zone that this node had when the map was built.
	zone string
	// others has the other zones, at most maxZones. A zone that loses its last member stays until the map is rebuilt.
	others []string
	// renewAt is when the map is next rebuilt from the whole table.
	renewAt Instant
	// successors has the keys of the members of this node's zone that follow it on the ring of keys, the nearest first.
	successors []uint64
}

const (
	// maxZones is the largest number of zones, including this node's, with which state spreads by zone.
	maxZones = 16
	// zoneMapPeriods is the number of probe intervals between two regular rebuilds of the map.
	zoneMapPeriods = 60
)

// spreadsByZone reads the changes of the table, and reports whether state spreads by zone.
func (p *peers) spreadsByZone() bool {
	z := &p.zones
	mustRebuild := p.now >= z.renewAt || z.zone != p.cfg.Zone
	if !mustRebuild && z.version != p.table.Version() {
		for e := range p.table.ChangedSince(z.version) {
			mustRebuild = p.addToZoneMap(e)
			if mustRebuild {
				break
			}
		}
	}
	if mustRebuild {
		*z = zoneMap{zone: p.cfg.Zone, renewAt: p.afterPeriods(zoneMapPeriods)}
		for _, e := range p.table.Peers() {
			p.addToZoneMap(e)
		}
	}
	z.version = p.table.Version()
	return len(z.others) > 0 && len(z.others) < maxZones
}

// addToZoneMap applies a member's record to the map. It reports whether the member is listed as a successor,
// and no longer qualifies. Only the whole table can tell who replaces it.
func (p *peers) addToZoneMap(e *records.Entry) (mustRebuild bool) {
	z, key := &p.zones, e.Key()
	isSuccessor := slices.Contains(z.successors, key)
	if key == p.key || !e.Live() {
		return isSuccessor
	}
	canBeSuccessor := e.Zone() == z.zone && p.isDirect(e)
	if canBeSuccessor && !isSuccessor {
		z.successors = addSuccessor(z.successors, p.key, key)
	}
	if e.Zone() != z.zone && len(z.others) < maxZones && !slices.Contains(z.others, e.Zone()) {
		z.others = append(z.others, e.Zone())
	}
	return isSuccessor && !canBeSuccessor
}

// isInOtherZone reports whether state spreads by zone, and the member with a key is outside this node's zone.
func (p *peers) isInOtherZone(key uint64) bool {
	e := p.table.Lookup(key)
	return e != nil && e.Zone() != p.cfg.Zone && p.spreadsByZone()
}

// zoneSuccessor returns a successor in this node's zone that nobody suspects, or nil. The caller raises turn to rotate
// through them.
//
// With Config.Partners each peer costs a connection, so it always prefers the nearest. That one connection is needed
// because overlay peers (peers_ring.go) are chosen regardless of zones, and may leave a member without any peer in its own
// zone.
func (p *peers) zoneSuccessor(turn int) *records.Entry {
	keys := p.zones.successors
	if p.cfg.Partners {
		turn = 0
	}
	for i := range keys {
		if e := p.livePeer(keys[(turn+i)%len(keys)]); e != nil && !e.Accused() {
			return e
		}
	}
	return nil
}

// pickInZone returns at most count random members of a zone, leaving out except and suspected members. If each peer costs a
// connection, it picks only overlay peers. The slice is valid until the next pick.
func (p *peers) pickInZone(zone string, count int, except *records.Entry) []*records.Entry {
	skip := func(e *records.Entry) bool { return e == except || e.Zone() != zone || e.Accused() }
	if !p.cfg.Partners || !p.usesOverlay() {
		return p.pickAny(count, skip)
	}
	p.picks = p.picks[:0]
	p.pickFrom(p.overlayPeers(), 0, count, skip)
	return p.picks
}
