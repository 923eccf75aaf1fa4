package hearsay

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
)

// The view of the cluster.
type (
	// View is an immutable snapshot of the cluster as one node sees it. [Node.View]
	// returns the latest one.
	//
	//	type View struct {
	//		Version     uint64       // rises with each change of a member or of Freshness
	//		Hash        uint64       // equal hashes mean equal live members, apart from health and suspicions
	//		Self        string       // ID of the node that has this view
	//		ObservedAt  time.Time    // time of the last change, by the clock of this node
	//		Quarantines []Quarantine // current quarantines; read only
	//		Freshness   Freshness    // whether the view can be trusted
	//	}
	//
	//	func (v *View) Len() int                     // number of live members
	//	func (v *View) Members() iter.Seq[Member]    // live members, sorted by ID
	//	func (v *View) Gone() iter.Seq[Member]       // members that are dead or have left, and are not reaped, sorted by ID
	//	func (v *View) Dead() iter.Seq[Member]       // dead members, including the reaped ones, sorted by ID
	//	func (v *View) Get(id string) (Member, bool) // a live or gone member
	//	func (v *View) SharesAddress(m Member) string // ID of another live member with an address of m, or ""
	//	func (v *View) LastGood() *View              // if the view is stale, with the silent members still live
	View = membership.View

	// Freshness reports whether a view can be trusted. Only in a current view does a missing member mean that the
	// member is really absent. Rosters, cluster state and readiness all depend on it.
	Freshness = membership.Freshness

	// Member is a member in a [View]. Its slices and its map are shared; do not change them.
	//
	//	type Member struct {
	//		ID          string     // node ID, unique in the cluster
	//		Generation  Generation // number of this run of the node; a restart has a greater one
	//		Status      Status     // status as this node sees it
	//		Incarnation uint32     // number of refutations in this generation
	//		Version     uint32     // number of changes of the member's record in this generation
	//		Endpoints   []Endpoint // addresses of the member, the preferred one first
	//		Services    []Service  // services of the application, from Config.Services and Node.UpdateServices; not the unhealthy ones
	//
	//		ServiceHealth map[string]Health // health of the services that have one; see Node.SetServiceHealth
	//
	//		Zone        string     // location, from Config.Zone
	//		Health      Health     // health of the application; HealthUnreported if the member is not live
	//		WireMin     uint8      // oldest wire version that the member supports
	//		WireMax     uint8      // newest wire version that the member supports
	//		Accusers    []string   // IDs of the members that suspect it of having failed, sorted
	//		Evidence    Evidence   // what the suspecting members found at its address; empty if not suspect
	//		Returning   bool       // it is shown as dead only because it delays its return; calls reach it
	//		Reaped      bool       // it has been dead for Config.ReapAfter, and View.Gone omits it
	//		Unreachable bool       // it is a suspect whose port is closed, or at whose address another node answers
	//	}
	//
	//	func (m Member) Available() bool                                       // reports whether it may be given work
	//	func (m Member) Service(name string) (address netip.AddrPort, ok bool) // address of a service, unless it is unhealthy
	//
	// Available excludes members that are joining, leaving, dead, removed or unhealthy. A
	// suspect is available, because most suspicions are refuted, unless it is Unreachable.
	Member = membership.Member

	// Evidence is what other members found at the address of a member that does not answer.
	Evidence = membership.Evidence

	// Endpoint is an address at which a member listens.
	//
	//	type Endpoint struct {
	//		Network string         // network of the transport, such as "udp" or "quic"
	//		Address netip.AddrPort // address that other nodes use
	//		Scope   string         // where the address is reachable; empty means everywhere
	//	}
	Endpoint = membership.Endpoint

	// Service is a service of a member.
	//
	//	type Service struct {
	//		Name    string
	//		Address netip.AddrPort // address at which other members reach the service
	//	}
	Service = membership.Service

	// Generation identifies one run of a node. Of two generations of a node ID, the
	// greater one is newer. Its text is the counter and a random number, such as
	// 3.9f1c04aa.
	//
	//	func (g Generation) Counter() uint32 // number of the run, from 1; see Config.MinCounter
	Generation = membership.Generation

	// Status is the status of a member as a node sees it.
	//
	//	func (s Status) Live() bool // reports whether the member takes part: joining, up, suspect or leaving
	Status = membership.Status

	// ViewBuilder computes views from [TopologyUpdated] events, for programs that
	// receive the events without a [Node]. The zero value is ready to use.
	//
	//	func (b *ViewBuilder) Apply(update TopologyUpdated) *View // view after an update; nil before the first full update
	//	func (b *ViewBuilder) View() *View                        // latest view, or nil
	ViewBuilder = membership.ViewBuilder
)

// The values of Freshness. A node's view begins as pending, and never becomes so again.
const (
	// FreshnessCurrent: the node knows no reason to doubt its view.
	FreshnessCurrent Freshness = membership.FreshnessCurrent
	// FreshnessPending: the view has not been current yet. The node is joining, has just begun a cluster and may still
	// be found by an older one, or misses the members that it had before a restart.
	FreshnessPending Freshness = membership.FreshnessPending
	// FreshnessStale: the view has been current. Now no member answers, most members have fallen silent together, or
	// the node is catching up after that or after a pause.
	FreshnessStale Freshness = membership.FreshnessStale
)

// The statuses of a member, in the order in which a member passes through them.
const (
	// StatusUnknown: the member is unknown or forgotten.
	StatusUnknown Status = membership.StatusUnknown
	// StatusJoining: the member is still joining.
	StatusJoining Status = membership.StatusJoining
	// StatusUp: the member takes part fully.
	StatusUp Status = membership.StatusUp
	// StatusSuspect: other members suspect it of having failed. It can refute the suspicion.
	StatusSuspect Status = membership.StatusSuspect
	// StatusLeaving: the member has announced that it leaves.
	StatusLeaving Status = membership.StatusLeaving
	// StatusDead: the member did not answer. It may refute or restart.
	StatusDead Status = membership.StatusDead
	// StatusRemoved: the member left, or was removed with Node.Forget. It may restart.
	StatusRemoved Status = membership.StatusRemoved
)

// The values of Evidence.
const (
	// EvidenceNoAnswer: there was no answer.
	EvidenceNoAnswer Evidence = membership.EvidenceNoAnswer
	// EvidenceClosedPort: the host reports that no process uses the port.
	EvidenceClosedPort Evidence = membership.EvidenceClosedPort
	// EvidenceOtherNode: another node answers. Two hosts may have the same address.
	EvidenceOtherNode Evidence = membership.EvidenceOtherNode
)

// The values of Absence.
const (
	// AbsencePause: the process did not run.
	AbsencePause Absence = membership.AbsencePause
	// AbsenceSilence: no member answered this node.
	AbsenceSilence Absence = membership.AbsenceSilence
	// AbsenceUnreachable: no member reached this node at the address that it publishes.
	AbsenceUnreachable Absence = membership.AbsenceUnreachable
	// AbsenceUnnoticed: this node has noticed nothing. Its host was suspended, some members did not reach
	// it, or it was on the smaller side of a partition.
	AbsenceUnnoticed Absence = membership.AbsenceUnnoticed
	// AbsencePacketLoss: the link of this node lost most packets, so the node gave up its work.
	AbsencePacketLoss Absence = membership.AbsencePacketLoss
)

// Events, which [Node.Events] returns. All times are those of this node's clock.
type (
	// Event is one of the event types below: [TopologyUpdated], [MemberStatusChanged],
	// [MemberHealthChanged], [Converged], [Isolated], [MajorityLost], [ReturnDelayed], [Returned], [AddressUnreachable],
	// [FallbackRouteUsed], [SeedUnresponsive], [SeedBusy], [StateMemoryExceeded], [SendFailed], [Evicted], [Superseded] or [Lagged].
	Event = membership.Event

	// TopologyUpdated reports changes of the view. Changes within
	// Config.TopologyInterval are combined.
	//
	//	type TopologyUpdated struct {
	//		View        *View    // view after the changes
	//		Full        bool     // Changed has all members, not only those that differ from the last event
	//		Changed     []Member // new and changed members, sorted by ID; forgotten ones have StatusUnknown
	//		Joined      []Member // members in Changed that became live
	//		Restarted   []Member // members in Changed that restarted within seconds, without a death
	//		Left        []Member // members in Changed that left or were removed
	//		Dead        []Member // members in Changed that died
	//		Quarantined []string // IDs and addresses in quarantine
	//	}
	TopologyUpdated = membership.TopologyUpdated

	// MemberStatusChanged reports a new status of a member. A change that is reversed
	// within Config.GossipInterval may cause no event.
	//
	//	type MemberStatusChanged struct {
	//		Member Member    // member after the change; a forgotten one has only its ID
	//		From   Status    // previous status; StatusUnknown for a new member
	//		At     time.Time // time of the change
	//	}
	MemberStatusChanged = membership.MemberStatusChanged

	// MemberHealthChanged reports a new health of a live member; see [Node.SetHealth].
	//
	//	type MemberHealthChanged struct {
	//		Member Member    // member after the change
	//		From   Health    // previous health
	//		At     time.Time // time of the change
	//	}
	MemberHealthChanged = membership.MemberHealthChanged

	// Converged reports that all live members have received every change that this node
	// has seen. There is at most one for each change; [Node.WaitConverged] waits for
	// it.
	//
	//	type Converged struct {
	//		Version uint64    // version of this node's view
	//		Hash    uint64    // hash of the views of all members, unless a quarantine hides members
	//		Members int       // number of live members
	//		At      time.Time // time of the last confirmation
	//	}
	Converged = membership.Converged

	// Isolated reports that no other member answers, so this node may be cut off from
	// the network. Its view shows all other members as dead. When a member answers
	// again, a second event has Recovered set.
	//
	//	type Isolated struct {
	//		Recovered bool // a member answers again
	//	}
	Isolated = membership.Isolated

	// MajorityLost reports that this node sees fewer than half of the members that it knew
	// recently, so it is probably on the smaller side of a network partition. When it sees
	// half of them again, a second event has Recovered set.
	//
	//	type MajorityLost struct {
	//		Live      int  // live members
	//		Known     int  // live members and recently dead ones, without those that left
	//		Recovered bool // the node sees at least half of the members again
	//	}
	MajorityLost = membership.MajorityLost

	// ReturnDelayed reports that other members declared this node dead after a silence, and
	// that it waits before it returns. Until then all members show it as dead. A node with a
	// bad link would otherwise appear and disappear again and again.
	//
	//	type ReturnDelayed struct {
	//		Until time.Time // expected end; another event follows if the delay lasts longer
	//	}
	ReturnDelayed = membership.ReturnDelayed

	// Returned reports that this node is a member again, after others had declared it dead. In
	// between, all members have shown it as dead, its own view included, and they may have taken over
	// its work.
	//
	//	type Returned struct {
	//		Out    time.Duration // since the last answer that this node had before its death
	//		Reason Absence       // cause of the death
	//	}
	Returned = membership.Returned

	// Absence is the reason why other members declared this node dead, as far as the node can tell.
	Absence = membership.Absence

	// FallbackRouteUsed reports that a member answers only on another network than the
	// preferred one. Often a firewall blocks a port. When the member answers on the
	// preferred network again, a second event has Recovered set.
	//
	//	type FallbackRouteUsed struct {
	//		Member    string // node ID of the member
	//		Network   string // preferred network, such as "quic"
	//		Fallback  string // network that is used instead; empty if Recovered is true
	//		Recovered bool   // the member answers on the preferred network again
	//	}
	FallbackRouteUsed = membership.FallbackRouteUsed

	// SeedUnresponsive reports that a seed does not answer. There is one event for each
	// address. The node continues to contact the seed.
	//
	//	type SeedUnresponsive struct {
	//		Address netip.AddrPort // address of the seed
	//	}
	SeedUnresponsive = membership.SeedUnresponsive

	// SeedBusy reports that many nodes join through this one at the same time. It sends them to
	// other members. There is one event per burst.
	//
	//	type SeedBusy struct{}
	SeedBusy = membership.SeedBusy

	// StateMemoryExceeded reports that this node rejects the state of other members, because
	// [Config].StateMemory is too small.
	//
	//	type StateMemoryExceeded struct {
	//		Limit int // Config.StateMemory in bytes
	//	}
	StateMemoryExceeded = membership.StateMemoryExceeded

	// SendFailed reports that an envelope was not sent or cannot have arrived. It does
	// not change the status of a member.
	//
	//	type SendFailed struct {
	//		Target netip.AddrPort // destination of the envelope
	//		Err    error          // a *transport.SendError or *gossiper.NoticeError
	//	}
	SendFailed = gossiper.SendFailed

	// Evicted reports that another node has removed this node, for example with
	// [Node.Forget]. This node continues with a new generation.
	//
	//	type Evicted struct {
	//		Old, New Generation // generations of this node before and after
	//	}
	Evicted = membership.Evicted

	// Superseded reports that another process uses the ID of this node. The node stops with
	// [ErrSuperseded] if the other process is newer, and with [ErrNodeIDInUse] if it was a
	// member before this node joined.
	//
	//	type Superseded struct {
	//		Generation Generation     // generation of the other process
	//		Address    netip.AddrPort // address of the other process
	//		IDInUse    bool           // the other process was a member first
	//	}
	Superseded = membership.Superseded

	// Lagged reports that a loop over events was too slow and lost events. The next
	// [TopologyUpdated] has all members.
	//
	//	type Lagged struct {
	//		Missed uint64 // number of lost events, at least 1
	//	}
	Lagged = gossiper.Lagged
)

// Quarantine and convergence.
type (
	// QuarantineTarget is the target of [Node.Quarantine] and [Node.Release]. Set
	// exactly one field.
	//
	//	type QuarantineTarget struct {
	//		ID      string         // a node ID, at any address
	//		Address netip.AddrPort // an address with its port
	//		Prefix  netip.Prefix   // a range of addresses, with all ports
	//	}
	QuarantineTarget = membership.QuarantineTarget

	// Quarantine is a current quarantine. View.Quarantines lists all of them.
	//
	//	type Quarantine struct {
	//		QuarantineTarget
	//		Until time.Time // time at which it expires, by the clock of this node
	//	}
	Quarantine = membership.Quarantine

	// Agreement is the result of [Node.Agreement].
	//
	//	type Agreement struct {
	//		Members int     // members that sent a datagram in the last ten probe intervals, at most 128
	//		Ratio   float64 // part of these members with the same data as this node, 0 to 1; 1 without members
	//	}
	Agreement = membership.Agreement
)

// State that needs no schema.
type (
	// Health is the health of the application on a member; see [Node.SetHealth].
	Health = membership.Health

	// Metadata is the state that every member can publish without a schema.
	//
	//	type Metadata struct {
	//		Roles   []string          // services of the member, such as "web" or "db"
	//		Labels  map[string]string // further values by name
	//		Health  NodeHealth        // health of the application; see Node.SetHealth
	//		Version string            // version of the application
	//	}
	Metadata = hearsayv1.Metadata

	// MetadataReplica has the [Metadata] of all members. [Node.Metadata] returns it. It
	// also has the methods of replica.Replica, such as Of, All and Changes.
	//
	//	func (r *MetadataReplica) SetRoles(value []string) error
	//	func (r *MetadataReplica) SetLabelsEntry(key string, value string) error
	//	func (r *MetadataReplica) RemoveLabelsEntry(key string) error
	//	func (r *MetadataReplica) SetVersion(value string) error
	MetadataReplica = hearsayv1.MetadataReplica
)

// The values of Health, from best to worst after HealthUnreported.
const (
	// HealthUnreported: the application has not reported its health.
	HealthUnreported Health = membership.HealthUnreported
	// HealthHealthy: the application works.
	HealthHealthy Health = membership.HealthHealthy
	// HealthDegraded: the application works, but not as it should.
	HealthDegraded Health = membership.HealthDegraded
	// HealthUnhealthy: clients should not use the application.
	HealthUnhealthy Health = membership.HealthUnhealthy
)
