package records

import (
	"bytes"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Profile is the part of a record that only its owner changes: the node ID, the generation,
// the incarnation and the owner part, encoded and decoded.
//
// A profile is immutable. The table, all views and, in a simulation, the tables of many
// nodes share it. A changed record gets a new profile. Its size matters, because every node
// has one for each member: with one endpoint and a short owner part, it is a single
// allocation of 160 bytes.
type Profile struct {
	id          string
	generation  Generation
	incarnation Incarnation
	// version is 0 if no owner part is known.
	version   uint32
	ownStatus hearsayv1.NodeStatus

	wireMin, wireMax uint8
	// ownerSize is the number of bytes in smallOwner, and endpointCount the number of
	// endpoints in oneEndpoint. Both are unused if large is set.
	ownerSize, endpointCount uint8
	// zone is nil for the empty zone. Members of a zone share the string.
	zone        *string
	large       *largeOwner
	oneEndpoint [1]Endpoint
	smallOwner  [40]byte
}

// profile is another name of Profile. Entry embeds it, and so has no exported field.
type profile = Profile

// largeOwner is an owner part that does not fit into the profile itself.
type largeOwner struct {
	raw       []byte
	endpoints []Endpoint
	services  []Service
}

// Description is the decoded owner part of a profile.
type Description struct {
	Version          uint32
	Endpoints        []Endpoint
	Services         []Service
	Zone             string
	WireMin, WireMax uint8
}

// NewProfile returns a profile without the encoded owner part, for readers that have only
// the decoded values. It keeps the endpoints and services.
func NewProfile(id string, g Generation, i Incarnation, d Description) *Profile {
	p := profileWithoutOwner(id, g, i)
	p.version, p.wireMin, p.wireMax = d.Version, d.WireMin, d.WireMax
	if d.Zone != "" {
		p.zone = &d.Zone
	}
	p.endpointCount = uint8(copy(p.oneEndpoint[:], d.Endpoints))
	if int(p.endpointCount) < len(d.Endpoints) || len(d.Services) > 0 {
		p.large = &largeOwner{endpoints: d.Endpoints, services: d.Services}
	}
	return p
}

func profileWithoutOwner(id string, g Generation, i Incarnation) *Profile {
	return &Profile{id: id, generation: g, incarnation: i}
}

// matches reports whether a record of the same node has this profile. The verdict and the
// state version do not belong to the profile.
func (p *Profile) matches(rec *hearsayv1.NodeRecord) bool {
	return uint64(p.generation) == rec.Generation && uint32(p.incarnation) == rec.Incarnation &&
		p.version == rec.Version && bytes.Equal(p.Owner(), rec.Owner)
}

// ID returns the node ID.
func (p *Profile) ID() string { return p.id }

// Generation returns the newest known generation of the node.
func (p *Profile) Generation() Generation { return p.generation }

// Incarnation returns how many times the node refuted in this generation.
func (p *Profile) Incarnation() Incarnation { return p.incarnation }

// Version returns the version of the owner part. It is 0 if no owner part is known.
func (p *Profile) Version() uint32 { return p.version }

// WireRange returns the wire versions that the node supports, or 0, 0 if they are unknown.
func (p *Profile) WireRange() (lowest, highest uint8) { return p.wireMin, p.wireMax }

// Owner returns the encoded owner part as its owner wrote it, or nil if it is unknown.
// Callers must not change it.
func (p *Profile) Owner() []byte {
	switch {
	case p.large != nil:
		return p.large.raw
	case p.ownerSize == 0:
		return nil
	}
	return p.smallOwner[:p.ownerSize:p.ownerSize]
}

// setOwner copies the encoded owner part and makes room for its endpoints and services.
func (p *Profile) setOwner(raw []byte, endpoints int, hasServices bool) {
	if len(raw) <= len(p.smallOwner) && endpoints <= len(p.oneEndpoint) && !hasServices {
		p.ownerSize, p.endpointCount = uint8(copy(p.smallOwner[:], raw)), uint8(endpoints)
		return
	}
	p.large = &largeOwner{raw: bytes.Clone(raw), endpoints: make([]Endpoint, endpoints)}
}

// Endpoints returns the addresses at which the node listens. Callers must not change the
// slice.
func (p *Profile) Endpoints() []Endpoint {
	switch {
	case p.large != nil:
		return p.large.endpoints
	case p.endpointCount == 0:
		return nil
	}
	return p.oneEndpoint[:]
}

// Services returns the services of the node, or nil. Callers must not change the slice.
func (p *Profile) Services() []Service {
	if p.large == nil {
		return nil
	}
	return p.large.services
}

// Zone returns the node's zone, or "".
func (p *Profile) Zone() string {
	if p.zone == nil {
		return ""
	}
	return *p.zone
}

// LeavesInOrder reports whether the node has announced its leave, and has not marked it as unfinished.
func (p *Profile) LeavesInOrder() bool {
	return p.ownStatus == hearsayv1.NodeStatusLeaving || p.LeavesWithState()
}

// LeavesWithState reports whether the node has announced that it leaves with cluster state which no other member has saved.
func (p *Profile) LeavesWithState() bool { return p.ownStatus == hearsayv1.NodeStatusLeavingWithState }

// OwnStatus returns the status that the node publishes itself, or StatusUnknown if no owner
// part is known. A returning node counts as StatusDead. OwnStatus returns StatusLeaving for a
// status that this version does not define, because such a node still answers.
func (p *Profile) OwnStatus() Status {
	switch p.ownStatus {
	case hearsayv1.NodeStatusUnspecified:
		return StatusUnknown
	case hearsayv1.NodeStatusJoining:
		return StatusJoining
	case hearsayv1.NodeStatusUp:
		return StatusUp
	case hearsayv1.NodeStatusReturning:
		return StatusDead
	}
	return StatusLeaving
}
