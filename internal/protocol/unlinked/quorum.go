package unlinked

import (
	"encoding/binary"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// QuorumPrefix begins the names of the quorum's methods.
const QuorumPrefix = "hearsay.private/quorum.v1/"

// RenewalMethod is the method with which each member renews its quorum session. All members call it on the same receiver, in
// each probe interval.
const RenewalMethod = QuorumPrefix + "renew"

// QuorumMethods returns the names of the quorum's methods.
func QuorumMethods() []string {
	return []string{RenewalMethod, QuorumPrefix + "raft", QuorumPrefix + "inquire", QuorumPrefix + "access", QuorumPrefix + "wake"}
}

// LargeQuorum is the number of members above which most of them do not publish to which quorum they belong, as long as there is
// only one.
const LargeQuorum = 32

// Each number is named after its message and field.
const (
	advertPresence    = 1
	advertStoredGroup = 20
	presenceCharter   = 4
	recordIdentity    = 2
	identityMember    = 1
	identityCharter   = 3
	charterGroup      = 1
	charterLineage    = 2
	charterFoundedAt  = 20
)

// StoredGroupChange returns the change of a member's advert which says that its data directory has a group.
func StoredGroupChange(group uint64) state.Change {
	return state.Change{
		Slot:     state.Slot{Type: QuorumAdvertType, Field: advertStoredGroup},
		Value:    wire.AppendVarint(wire.AppendVarint(nil, advertStoredGroup<<3), group),
		Priority: state.PriorityHigh,
	}
}

// Lineage identifies a quorum over its recoveries.
type Lineage struct {
	// ID is 0 for none.
	ID uint64
	// FoundedAt is when it began, in Unix milliseconds. It is 0 if the stored quorum lacks that time.
	FoundedAt int64
}

// LineageIn returns the lineage that a member publishes in an encoded message of its state. It is zero for most types.
func LineageIn(stateType uint32, message []byte) Lineage {
	if stateType != QuorumAdvertType {
		return Lineage{}
	}
	charter := layout.Find(message, advertPresence, presenceCharter)
	id := layout.Find(charter, charterLineage)
	if len(id) != 8 {
		return Lineage{}
	}
	foundedAt, _ := binary.Uvarint(layout.Find(charter, charterFoundedAt))
	return Lineage{binary.LittleEndian.Uint64(id), int64(foundedAt)}
}

// GroupIn returns the group in the first record of a quorum file, or 0.
func GroupIn(record []byte) uint64 {
	group := layout.Find(record, recordIdentity, identityCharter, charterGroup)
	if len(group) != 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(group)
}

// MemberIn returns the node ID in the first record of a quorum file.
func MemberIn(record []byte) string {
	return string(layout.Find(record, recordIdentity, identityMember))
}
