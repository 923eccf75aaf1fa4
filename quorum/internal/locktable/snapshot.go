package locktable

import (
	"errors"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// This file converts between a Table and the bytes in Raft's snapshots and entries.

// Snapshot encodes the table. Equal tables give equal bytes.
func (t *Table) Snapshot() []byte {
	snapshot := quorumv1.Snapshot{Phase: t.Phase, LastToken: t.LastToken, Voters: t.Voters, Values: t.AllValues()}
	for _, s := range t.sessions {
		snapshot.Sessions = append(snapshot.Sessions, s.Session)
		snapshot.Grants = append(snapshot.Grants, s.Grants...)
	}
	return snapshot.AppendTo(nil)
}

var errInconsistent = errors.New("the snapshot contradicts itself")

// Restore decodes a result of Snapshot. The bytes come from a disk or the network, so it checks that the sessions are
// sorted, and that each grant has a valid token, a session and a free lock.
func Restore(encoded []byte) (*Table, error) {
	var snapshot quorumv1.Snapshot
	if err := snapshot.Unmarshal(encoded); err != nil {
		return nil, err
	}
	t := New()
	t.Phase = snapshot.Phase
	t.LastToken = snapshot.LastToken
	t.Voters = snapshot.Voters
	for i, s := range snapshot.Sessions {
		if i > 0 && s.Key <= snapshot.Sessions[i-1].Key {
			return nil, errInconsistent
		}
		t.sessions = append(t.sessions, &Session{Session: s})
	}
	for _, g := range snapshot.Grants {
		if g.Token == 0 || g.Token > t.LastToken {
			return nil, errInconsistent
		}
		if !t.tryGrant(g) {
			return nil, errInconsistent
		}
	}
	for _, batch := range snapshot.Values {
		for _, v := range batch.Values {
			t.setValue(&batch, v)
		}
	}
	return t, nil
}

// Decode decodes an entry of the log.
func Decode(entry []byte) (*quorumv1.Command, error) {
	c := new(quorumv1.Command)
	return c, c.Unmarshal(entry)
}
