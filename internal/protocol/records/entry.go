package records

import (
	"net/netip"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// Entry is the stored record of one node, with everything that the table derives from it.
// It belongs to its table and changes with it. When the table forgets the node, the entry
// can be reused for another one. Keep keys between calls, not entries.
type Entry struct {
	// profile has the generation, the incarnation and the owner part.
	*profile
	key          uint64
	stateVersion uint64
	verdict      hearsayv1.Verdict

	// index is the position in Table.peers or Table.gone. It is -1 for the table's own node,
	// which is in neither.
	index int32
	// number identifies the entry in the indexes and in Table.byAge, from 1.
	number uint32
	// inBucket is the position of a live member in its bucket of the digest.
	inBucket uint32
	// mark is the argument of the last call of TryMark.
	mark    uint32
	isHeard bool
	// hasHadWholeState is true if state has had all known writes at some time.
	hasHadWholeState bool
	// stateBytes is the part of Table.stateBytes that belongs to the node.
	stateBytes uint32
	// accused is nil if there are no accusations.
	accused *accusations
	// state is the node's replicated state in its current generation, or nil.
	state *state.Store

	// verdictChangedAt is the time of the last change of the verdict, and tableVersion the
	// version of the table at the last change of the entry.
	verdictChangedAt Instant
	tableVersion     uint64
}

// Key returns the key of the node ID.
func (e *Entry) Key() uint64 { return e.key }

// Verdict returns the verdict on the node. It can be a value that this version of the
// protocol does not define.
func (e *Entry) Verdict() hearsayv1.Verdict { return e.verdict }

// Subject returns the node in its current generation and incarnation.
func (e *Entry) Subject() Subject { return Subject{e.key, e.generation, e.incarnation} }

// Is reports whether the node is still in the generation and incarnation of s.
func (e *Entry) Is(s Subject) bool { return e.Subject() == s }

// HasNonce reports whether the node's generation has this nonce. Headers of envelopes
// contain only the nonce of a generation.
func (e *Entry) HasNonce(nonce uint32) bool { return e.generation.Nonce() == nonce }

// Profile returns the part of the record that views share.
func (e *Entry) Profile() *Profile { return e.profile }

// Endpoint returns the node's first endpoint of a network. If the network is empty, it
// returns the first endpoint of any network.
func (e *Entry) Endpoint(network string) (Endpoint, bool) {
	for _, endpoint := range e.Endpoints() {
		if network == "" || endpoint.Network == network {
			return endpoint, true
		}
	}
	return Endpoint{}, false
}

// ListensAt reports whether the node publishes this address. An empty network matches all
// networks.
func (e *Entry) ListensAt(network string, address netip.AddrPort) bool {
	for _, endpoint := range e.Endpoints() {
		if endpoint.Address == address && (network == "" || endpoint.Network == network) {
			return true
		}
	}
	return false
}

// Live reports whether there is no verdict on the node. Suspects are live. A node with a
// verdict that this version does not define is not live.
func (e *Entry) Live() bool { return e.verdict == hearsayv1.VerdictNone }

// Status returns Removed or Dead if there is a verdict, or Dead if the node delays its
// return. Otherwise it returns Suspect if the node is accused, and else the status that the
// node publishes itself.
func (e *Entry) Status() Status {
	switch {
	case e.verdict == hearsayv1.VerdictRemoved:
		return StatusRemoved
	case e.verdict != hearsayv1.VerdictNone, e.OwnStatus() == StatusDead:
		return StatusDead
	case e.Accused():
		return StatusSuspect
	}
	return e.OwnStatus()
}

// VerdictChangedAt returns the time at which this table last changed the verdict on the
// node, or added the node.
func (e *Entry) VerdictChangedAt() Instant { return e.verdictChangedAt }

// TryMark sets the entry's mark and reports whether that changed it. Callers can use it to
// visit each entry once. The table itself does not use marks.
func (e *Entry) TryMark(mark uint32) bool {
	isNew := e.mark != mark
	e.mark = mark
	return isNew
}

// IsMarked reports whether mark was the argument of the last call of TryMark.
func (e *Entry) IsMarked(mark uint32) bool { return e.mark == mark }

// Record returns the node's record. Its owner part belongs to the table and must not be
// changed.
func (e *Entry) Record() hearsayv1.NodeRecord {
	return record(e.id, uint64(e.generation), uint32(e.incarnation), e.verdict, e.version, e.Owner(), e.stateVersion)
}

// sizeInDelta returns the size that the encoded record takes in a membership delta,
// including its tag and length.
func (e *Entry) sizeInDelta() int {
	rec := e.Record()
	return rec.Size() + 3
}

func (e *Entry) equals(rec *hearsayv1.NodeRecord) bool {
	return e.verdict == rec.Verdict && e.stateVersion == rec.StateVersion && e.matches(rec)
}
