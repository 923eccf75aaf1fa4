package locktable

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// Snapshot encodes the table. Equal tables give equal bytes.
func (t *Table) Snapshot() []byte {
	snapshot := quorumv1.Snapshot{Phase: t.Phase, LastToken: t.LastToken, Voters: t.Voters, Values: t.allValues()}
	for _, s := range t.sessions {
		snapshot.Sessions = append(snapshot.Sessions, s.Session)
		snapshot.Grants = append(snapshot.Grants, s.Grants...)
	}
	return snapshot.AppendTo(nil)
}

var errInconsistent = errors.New("the snapshot contradicts itself")

// Restore decodes a snapshot.
func Restore(encoded []byte) (*Table, error) {
	var snapshot quorumv1.Snapshot
	if _, err := decoding.Merge(&snapshot, encoded); err != nil {
		return nil, err
	}
	t := New()
	t.Phase, t.LastToken, t.Voters = snapshot.Phase, snapshot.LastToken, snapshot.Voters
	for i, s := range snapshot.Sessions {
		if i > 0 && s.Key <= snapshot.Sessions[i-1].Key {
			return nil, errInconsistent
		}
		t.sessions = append(t.sessions, &Session{Session: s})
	}
	for _, g := range snapshot.Grants {
		if g.Token == 0 || g.Token > t.LastToken || !t.grant(g) {
			return nil, errInconsistent
		}
	}
	for _, of := range snapshot.Values {
		for _, v := range of.Values {
			t.setValue(&of, v)
		}
	}
	return t, nil
}

// Decode decodes an entry of the log.
func Decode(entry []byte) (*quorumv1.Command, error) {
	c := new(quorumv1.Command)
	_, err := decoding.Merge(c, entry)
	return c, err
}
