package membership

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file has the two forms of a member in a View. Member is the plain value that applications get. viewMember is what
// views store: two pointers to shared, immutable data, so that the views of a large cluster take little memory.

// Member is a member in a View. Callers must not change its slices and its map.
type Member struct {
	// ID is the unique node ID.
	ID string `json:"id"`
	// Generation identifies one run of the node. A restart has a greater one.
	Generation Generation `json:"generation"`
	// Status is the status of the member as this node sees it.
	Status Status `json:"status"`
	// Incarnation is the number of refutations in this generation.
	Incarnation uint32 `json:"incarnation"`
	// Version counts, from 1, how often the member has published its status, endpoints, services and zone in this
	// generation. It is 0 if these are unknown.
	Version uint32 `json:"version"`
	// Endpoints has the addresses of the member, 1 to 8, the preferred one first.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
	// Services has the services of the member, which can change within a generation. Service finds one
	// by its name. An unhealthy service is absent until it recovers.
	Services []Service `json:"services,omitempty"`
	// ServiceHealth has the health of each service for which the member reports one, including the unhealthy ones.
	// Health applies to all services in addition.
	ServiceHealth map[string]Health `json:"service_health,omitempty"`
	// Zone is the location of the member, up to 64 bytes, from Config.Zone.
	Zone string `json:"zone,omitempty"`
	// Health is the health of the application. It is HealthUnreported if the member is not
	// live.
	Health Health `json:"health,omitempty"`
	// WireMin is the oldest wire version that the member supports. 0 means unknown.
	WireMin uint8 `json:"wire_min,omitempty"`
	// WireMax is the newest wire version that the member supports. 0 means unknown.
	WireMax uint8 `json:"wire_max,omitempty"`
	// Accusers has the IDs of up to 7 members that suspect this one of having failed, sorted.
	// The member's key, 16 hexadecimal digits, replaces an unknown ID.
	Accusers []string `json:"accusers,omitempty"`
	// Evidence is what the suspecting members found at the address of the member. It is empty if
	// nobody suspects it.
	Evidence Evidence `json:"evidence,omitempty"`
	// Returning reports that the member has refuted its death, and is shown as dead only until it has caught up and its link
	// is stable. It gets no work, but it runs, and calls reach it.
	Returning bool `json:"returning,omitempty"`
	// Reaped reports that the member has been dead for Config.ReapAfter. View.Gone and the view's JSON and text omit it.
	Reaped bool `json:"reaped,omitempty"`
	// Unreachable reports that the process of a suspect has almost certainly ended: its host reports a closed port, or
	// another node answers at its address. It gets no requests, but keeps its shards until it is declared dead.
	Unreachable bool `json:"unreachable,omitempty"`
}

// Evidence is what other members found at the address of a member that does not answer.
type Evidence string

// The values of Evidence.
const (
	// EvidenceNoAnswer means that there was no answer.
	EvidenceNoAnswer Evidence = "no_answer"
	// EvidenceClosedPort means that the host reports that no process uses the port.
	EvidenceClosedPort Evidence = "closed_port"
	// EvidenceOtherNode means that another node answers. Two hosts may have the same address.
	EvidenceOtherNode Evidence = "other_node"
)

// Available reports whether the member may be given work: it is live and neither joining
// nor leaving, and its application has not reported HealthUnhealthy. A suspect is
// available, because most suspicions are refuted, unless it is Unreachable.
func (m Member) Available() bool {
	takesPart := m.Status == StatusUp || m.Status == StatusSuspect
	return takesPart && m.Health != HealthUnhealthy && !m.Unreachable
}

// Equal reports whether all fields are equal.
func (m Member) Equal(o Member) bool {
	switch {
	case m.ID != o.ID, m.Generation != o.Generation, m.Incarnation != o.Incarnation, m.Version != o.Version:
		return false
	case m.Status != o.Status, m.Returning != o.Returning, m.Reaped != o.Reaped, m.Unreachable != o.Unreachable:
		return false
	case m.Evidence != o.Evidence, !slices.Equal(m.Accusers, o.Accusers):
		return false
	case m.Zone != o.Zone, m.WireMin != o.WireMin, m.WireMax != o.WireMax, !slices.Equal(m.Endpoints, o.Endpoints):
		return false
	}
	return m.Health == o.Health && slices.Equal(m.Services, o.Services) && maps.Equal(m.ServiceHealth, o.ServiceHealth)
}

// Service returns the address at which other members reach a service of the member. ok is
// false if the member has no service of this name, or if that service is unhealthy.
func (m Member) Service(name string) (address netip.AddrPort, ok bool) {
	for i := range m.Services {
		if m.Services[i].Name == name {
			return m.Services[i].Address, true
		}
	}
	return netip.AddrPort{}, false
}

// The types that views and the record table share.
type (
	// Instant is a time of the protocol, in nanoseconds since an origin that the driver
	// chooses once. It never falls and does not depend on the wall clock.
	//
	//	func (t Instant) Add(d time.Duration) Instant // Never if the sum is later
	//	func (t Instant) Sub(u Instant) time.Duration
	Instant = records.Instant

	// Endpoint is an address at which a member listens.
	//
	//	type Endpoint struct {
	//		Network string         // name of the transport, such as "udp" or "quic"
	//		Address netip.AddrPort // address that other nodes use
	//		Scope   string         // where the address is reachable; empty means everywhere
	//	}
	Endpoint = records.Endpoint

	// Service is a service of a member.
	//
	//	type Service struct {
	//		Name    string
	//		Address netip.AddrPort // address at which other members reach the service
	//	}
	Service = records.Service

	// Status is the status of a member as a node sees it.
	//
	//	func (s Status) Live() bool   // reports whether the member takes part: joining, up, suspect or leaving
	//	func (s Status) IsGone() bool // reports whether the member is dead or removed
	Status = records.Status

	// Generation identifies one run of a node. Of two generations of a node ID, the
	// greater one is newer. Its text is the counter and a random number, such as
	// 3.9f1c04aa.
	//
	//	func (g Generation) Counter() uint32 // number of the run, from 1; see Config.MinCounter
	Generation = records.Generation
)

// Never is later than every other Instant.
const Never Instant = records.Never

// The statuses of a member, in the order in which a member passes through them.
const (
	// StatusUnknown means that the member is unknown, forgotten or hidden.
	StatusUnknown Status = records.StatusUnknown
	// StatusJoining means that the member is still joining.
	StatusJoining Status = records.StatusJoining
	// StatusUp means that the member takes part fully.
	StatusUp Status = records.StatusUp
	// StatusSuspect means that other members suspect it of having failed. It can refute the suspicion.
	StatusSuspect Status = records.StatusSuspect
	// StatusLeaving means that the member has announced that it leaves.
	StatusLeaving Status = records.StatusLeaving
	// StatusDead means that the member did not answer. It may refute or restart.
	StatusDead Status = records.StatusDead
	// StatusRemoved means that the member left, or was removed with Coordinator.Forget. It may
	// restart.
	StatusRemoved Status = records.StatusRemoved
)

// Health is the health of the application on a member. The application reports it, and
// all members receive it. The protocol does not use it: an unhealthy member is neither
// suspected nor removed. Clients may prefer other members.
type Health uint8

// The values of Health, from best to worst after HealthUnreported.
const (
	// HealthUnreported means that the application has not reported its health.
	HealthUnreported Health = iota
	// HealthHealthy means that the application works.
	HealthHealthy
	// HealthDegraded means that the application works, but not as it should.
	HealthDegraded
	// HealthUnhealthy means that clients should not use the application.
	HealthUnhealthy
)

var healthNames = [...]string{"unreported", "healthy", "degraded", "unhealthy"}

// String returns the name of the health in lower case, such as "healthy".
func (h Health) String() string {
	if int(h) < len(healthNames) {
		return healthNames[h]
	}
	return healthNames[HealthUnreported]
}

// MarshalText returns the same text as String.
func (h Health) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText parses the text of MarshalText.
func (h *Health) UnmarshalText(text []byte) error {
	if i := slices.Index(healthNames[:], string(text)); i >= 0 {
		*h = Health(i)
		return nil
	}
	return fmt.Errorf("membership: unknown health %q: use one of %q", text, healthNames)
}

// healthSlot is the field of the replicated state that has the health of a member. It
// is in Metadata, which needs no schema of the user.
var healthSlot = state.Slot{Type: state.TypeID("hearsay.v1.Metadata"), Field: uint32(hearsayv1.MetadataFieldHealth)}

// healthOfEntry returns the health of a member. Until its first report arrives, a member with Config.StartsUnhealthy is
// unhealthy.
func healthOfEntry(t *records.Table, e *records.Entry) Health {
	health := healthIn(e.State())
	if health == HealthUnreported && startsUnhealthy(t, e) {
		return HealthUnhealthy
	}
	return health
}

// startsUnhealthy reports whether the record of a member announces Config.StartsUnhealthy.
func startsUnhealthy(t *records.Table, e *records.Entry) bool {
	return t.HasFeature(e, records.FeatureStartsUnhealthy)
}

// healthIn returns the health in the replicated state of a member, which may be nil.
func healthIn(s *state.Store) Health {
	if s == nil {
		return HealthUnreported
	}
	slot, ok := s.Get(healthSlot)
	if !ok {
		return HealthUnreported
	}
	var m hearsayv1.Metadata
	if m.Unmarshal(slot.Value) != nil {
		return HealthUnreported
	}
	return healthOf(m.Health)
}

// healthOf converts the health of a message. A value of a newer version of the protocol
// counts as unreported.
func healthOf(health hearsayv1.NodeHealth) Health {
	if health < 0 || health > hearsayv1.NodeHealthUnhealthy {
		return HealthUnreported
	}
	return Health(health)
}

// viewMember is a member as views store it. The table and all views share the profile,
// which is the content of the member's record.
type viewMember struct {
	*records.Profile
	*viewStatus
}

// viewStatus has the fields of a Member that its record does not determine. It is
// immutable.
type viewStatus struct {
	status        Status   // Member.Status; StatusUnknown for a member that is forgotten, or hidden by a quarantine
	health        Health   // Member.Health
	accusers      []string // Member.Accusers
	evidence      Evidence // Member.Evidence
	isReturning   bool     // Member.Returning
	isUnreachable bool     // Member.Unreachable
	isReaped      bool     // Member.Reaped
	// services replaces the services in the record. It is nil unless the member publishes a separate list (own_services.go).
	services *serviceList
}

// commonStatuses has one viewStatus for each status and health, with nothing else set. Most members point into it, which
// saves memory.
var commonStatuses = func() (all [StatusRemoved + 1][len(healthNames)]viewStatus) {
	for status := range all {
		for health := range all[status] {
			all[status][health] = viewStatus{status: Status(status), health: Health(health)}
		}
	}
	return all
}()

// newViewStatus returns a shared value if there are no accusers. It keeps the slice.
func newViewStatus(status Status, health Health, accusers []string, evidence Evidence) *viewStatus {
	if len(accusers) == 0 && int(status) < len(commonStatuses) && int(health) < len(commonStatuses[0]) {
		return &commonStatuses[status][health]
	}
	return &viewStatus{status: status, health: health, accusers: accusers, evidence: evidence}
}

// returningIf returns m, with Member.Returning set if isReturning is true. It copies the viewStatus, which may be shared.
func (m viewMember) returningIf(isReturning bool) viewMember {
	if isReturning {
		status := *m.viewStatus
		status.isReturning = true
		m.viewStatus = &status
	}
	return m
}

// reapedIf returns m, with Member.Reaped set if isReaped is true and the member is dead.
func (m viewMember) reapedIf(isReaped bool) viewMember {
	if isReaped && m.status == StatusDead {
		status := *m.viewStatus
		status.isReaped = true
		m.viewStatus = &status
	}
	return m
}

// unreachableIf returns m with Member.Unreachable set to isUnreachable.
func (m viewMember) unreachableIf(isUnreachable bool) viewMember {
	if m.isUnreachable != isUnreachable {
		status := *m.viewStatus
		status.isUnreachable = isUnreachable
		// A sole survivor finds closed ports without raising a suspicion, so there may be no evidence yet.
		status.evidence = cmp.Or(status.evidence, EvidenceClosedPort)
		m.viewStatus = &status
	}
	return m
}

// newViewMember returns a member of the table with the status under which users see it.
func newViewMember(t *records.Table, e *records.Entry, status Status) viewMember {
	health := HealthUnreported
	if status.Live() {
		health = healthOfEntry(t, e)
	}
	return viewMember{e.Profile(), newViewStatus(status, health, accuserNames(t, e), evidenceOf(e))}.withServices(serviceListOf(e))
}

// viewMemberOf converts a Member. It keeps the slices of m.
func viewMemberOf(m *Member) viewMember {
	p := records.NewProfile(m.ID, Generation(m.Generation), records.Incarnation(m.Incarnation), records.Description{
		Version: m.Version, Endpoints: m.Endpoints, Services: m.Services, Zone: m.Zone, WireMin: m.WireMin, WireMax: m.WireMax,
	})
	converted := viewMember{p, newViewStatus(m.Status, m.Health, m.Accusers, m.Evidence)}
	if len(m.ServiceHealth) > 0 {
		converted = converted.withServices(&serviceList{m.Services, m.ServiceHealth})
	}
	return converted.returningIf(m.Returning).reapedIf(m.Reaped).unreachableIf(m.Unreachable)
}

// member returns the member as users see it. A hidden member has only its ID.
func (m viewMember) member() Member {
	if m.status == StatusUnknown {
		return Member{ID: m.ID()}
	}
	wireMin, wireMax := m.WireRange()
	services := serviceList{offered: m.Services()}
	if m.services != nil {
		services = *m.services
	}
	return Member{
		ID: m.ID(), Generation: m.Generation(), Status: m.status,
		Incarnation: uint32(m.Incarnation()), Version: m.Version(),
		Endpoints: m.Endpoints(), Services: services.offered, ServiceHealth: services.health, Zone: m.Zone(), Health: m.health,
		WireMin: wireMin, WireMax: wireMax,
		Accusers: m.accusers, Evidence: m.evidence, Returning: m.isReturning, Reaped: m.isReaped, Unreachable: m.isUnreachable,
	}
}

// Equal reports whether users see no difference between m and o.
func (m viewMember) Equal(o viewMember) bool {
	return m == o || m.member().Equal(o.member())
}

// accuserNames returns the IDs of the accusers of a member, sorted. An accuser that the
// table does not have appears as its key.
func accuserNames(t *records.Table, e *records.Entry) []string {
	if !e.Accused() {
		return nil
	}
	names := make([]string, 0, e.AccuserCount())
	for _, key := range e.Accusers() {
		if accuser := t.Lookup(key); accuser != nil {
			names = append(names, accuser.ID())
		} else {
			names = append(names, hexKey(key))
		}
	}
	slices.Sort(names)
	return names
}

// evidenceOf returns the strongest evidence in the suspicions of a member: another node, then a closed port, then no answer.
func evidenceOf(e *records.Entry) Evidence {
	var room [records.MaxAccusers]hearsayv1.Accusation
	evidence := Evidence("")
	for _, a := range e.AppendAccusations(room[:0]) {
		switch {
		case a.Evidence == hearsayv1.EvidenceWrongIdentity:
			return EvidenceOtherNode
		case a.Evidence == hearsayv1.EvidenceUnreachable:
			evidence = EvidenceClosedPort
		case evidence == "":
			evidence = EvidenceNoAnswer
		}
	}
	return evidence
}

// hexKey returns a key as 16 hexadecimal digits.
func hexKey(key uint64) string { return fmt.Sprintf("%016x", key) }
