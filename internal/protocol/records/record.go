package records

import (
	"errors"
	"fmt"
	"unicode/utf8"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// The limits of a record. A node refuses received records that exceed one, and its own
// configuration too.
const (
	// MaxIDBytes is the largest size of a node ID.
	MaxIDBytes = 64
	// MaxZoneBytes is the largest size of a zone.
	MaxZoneBytes = 64
	// MaxEndpoints is the largest number of endpoints of a node.
	MaxEndpoints = 8
	// MaxRecordBytes is the largest size of an encoded record.
	MaxRecordBytes = 256
)

// recordOverhead is the largest size of an encoded record without the bytes of node ID and
// owner part: ID 2, generation 9, incarnation 6, verdict 6, version 6, owner 3, state
// version 11.
//
// Limits assume this overhead, not the actual one. Otherwise two valid records could join
// into one that is too large, with the owner part of one and a large counter of the other.
// No other node would accept it.
const recordOverhead = 2 + 9 + 6 + 6 + 6 + 3 + 11

// MaxOwnerBytes returns the largest size of the encoded owner part of a node.
func MaxOwnerBytes(id string) int { return MaxRecordBytes - recordOverhead - len(id) }

// ErrRefused is wrapped by every error about a received record or accusation. The table has
// not changed.
var ErrRefused = errors.New("membership: refused")

// The reasons to refuse a record.
var (
	// ErrBadID: the node ID is empty, too long or not UTF-8.
	ErrBadID = fmt.Errorf("%w: id must be 1 to 64 bytes of UTF-8", ErrRefused)
	// ErrBadGeneration: the counter is 0 or above the limit of LimitCounters.
	ErrBadGeneration = fmt.Errorf("%w: generation counter out of range", ErrRefused)
	// ErrBadVerdict: the verdict is negative.
	ErrBadVerdict = fmt.Errorf("%w: negative verdict", ErrRefused)
	// ErrNoOwner: the record has neither verdict nor owner part.
	ErrNoOwner = fmt.Errorf("%w: neither verdict nor owner part", ErrRefused)
	// ErrBadOwner: the owner part cannot be decoded or exceeds a limit.
	ErrBadOwner = fmt.Errorf("%w: malformed owner part", ErrRefused)
	// ErrRecordTooLarge: the record could exceed MaxRecordBytes.
	ErrRecordTooLarge = fmt.Errorf("%w: record too large", ErrRefused)
	// ErrKeyCollision: the table's own node, or another one in a snapshot, has the same key.
	ErrKeyCollision = fmt.Errorf("%w: key belongs to another id", ErrRefused)
	// ErrTableFull: the table has TableConfig.MaxMembers entries.
	ErrTableFull = fmt.Errorf("%w: table full", ErrRefused)
)

// checkRecord returns an error if a record is invalid. It does not decode the owner part.
func checkRecord(rec *hearsayv1.NodeRecord) error {
	switch {
	case CheckID(rec.ID) != nil:
		return ErrBadID
	case !Generation(rec.Generation).Valid():
		return ErrBadGeneration
	case rec.Verdict < hearsayv1.VerdictNone:
		return ErrBadVerdict
	case len(rec.Owner) > MaxOwnerBytes(rec.ID):
		return ErrRecordTooLarge
	case (rec.Version == 0) != (len(rec.Owner) == 0):
		return ErrBadOwner
	case rec.Version == 0 && rec.Verdict == hearsayv1.VerdictNone:
		return ErrNoOwner
	}
	return nil
}

// CheckID returns ErrBadID if a node ID is empty, too long or not UTF-8.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > MaxIDBytes || !utf8.ValidString(id) {
		return ErrBadID
	}
	return nil
}
