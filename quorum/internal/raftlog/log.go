package raftlog

import (
	"errors"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// version is the format version of the records in the file.
const version = 1

// Log is all that a Raft replica must remember across a restart. It lives in memory, and serves as Raft's storage. Delta
// and Whole turn it into records, which File writes and reads back.
type Log struct {
	// Identity says to which member, Raft ID and group the log belongs. Delta does not save a change of it.
	Identity quorumv1.Identity
	*raft.MemoryStorage
}

// New returns an empty log.
func New(identity quorumv1.Identity) *Log { return &Log{identity, raft.NewMemoryStorage()} }

// Change is what Raft asks to store. Each part is optional.
type Change struct {
	// Snapshot replaces all entries.
	Snapshot *raftpb.Snapshot
	// Entries are appended, and replace any entries from their first index on.
	Entries []*raftpb.Entry
	// HardState is the new term, vote and commit index.
	HardState *raftpb.HardState
}

var errGap = errors.New("entries are missing")

// Store applies c in memory. It returns an error if the entries or the commit index would leave a gap, on which Raft
// would panic.
func (l *Log) Store(c Change) error {
	if !raft.IsEmptySnap(c.Snapshot) {
		if err := l.ApplySnapshot(c.Snapshot); err != nil {
			return err
		}
	}
	for i, e := range c.Entries {
		if first := c.Entries[0].GetIndex(); first == 0 || first > l.Last()+1 || e.GetIndex() != first+uint64(i) {
			return errGap
		}
	}
	err := l.Append(c.Entries)
	if err != nil || raft.IsEmptyHardState(c.HardState) {
		return err
	}
	if c.HardState.GetCommit() > l.Last() {
		return errGap
	}
	return l.SetHardState(c.HardState)
}

// Last returns the index of the last entry. Like the other getters of a storage in memory, it cannot fail.
func (l *Log) Last() uint64 {
	last, _ := l.LastIndex()
	return last
}

// HardState returns the term, the vote and the commit index.
func (l *Log) HardState() *raftpb.HardState {
	state, _, _ := l.InitialState()
	return state
}

// Delta returns a record to append to the file, with the hard state and the given entries, which were just stored.
func (l *Log) Delta(entries []*raftpb.Entry) *quorumv1.Record {
	r := &quorumv1.Record{Version: version, HardState: marshal(l.HardState())}
	for _, e := range entries {
		r.Entries = append(r.Entries, marshal(e))
	}
	return r
}

// IdentityDelta returns a record to append to the file, with only the identity. Its member and group must be those in the first record.
func (l *Log) IdentityDelta() *quorumv1.Record {
	return &quorumv1.Record{Version: version, Identity: new(l.Identity)}
}

// Whole returns a record with the identity, the snapshot and all later entries. It replaces the content of the file.
func (l *Log) Whole() *quorumv1.Record {
	snapshot, _ := l.Snapshot()
	var entries []*raftpb.Entry
	if from := snapshot.GetMetadata().GetIndex() + 1; from <= l.Last() {
		entries, _ = l.Entries(from, l.Last()+1, math.MaxUint64)
	}
	r := l.Delta(entries)
	r.Identity = new(l.Identity)
	r.Snapshot = append([]byte{}, marshal(snapshot)...) // it is never nil, which marks the record for File.Write
	return r
}

// load adds a record of the file.
func (l *Log) load(r *quorumv1.Record) error {
	if r.Identity != nil {
		l.Identity = *r.Identity
	}
	if l.Identity.Replica == 0 {
		return errors.New("the first record has no identity")
	}
	c := Change{Snapshot: new(raftpb.Snapshot), HardState: new(raftpb.HardState)}
	if err := errors.Join(proto.Unmarshal(r.Snapshot, c.Snapshot), proto.Unmarshal(r.HardState, c.HardState)); err != nil {
		return err
	}
	for _, encoded := range r.Entries {
		e := new(raftpb.Entry)
		if err := proto.Unmarshal(encoded, e); err != nil {
			return err
		}
		c.Entries = append(c.Entries, e)
	}
	return l.Store(c)
}

func marshal(m proto.Message) []byte {
	encoded, _ := proto.Marshal(m) // cannot fail: Raft's messages have neither strings nor required fields
	return encoded
}
