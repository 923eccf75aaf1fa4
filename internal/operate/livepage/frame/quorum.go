package frame

import (
	"slices"
	"strconv"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// Quorum is the part of a quorum.Status that the page shows, with the same JSON. The page does not link Raft.
type Quorum struct {
	State  string  `json:"state"`
	Leader string  `json:"leader"`
	Voters []Voter `json:"voters"`
	// Candidates is the number of running members that may vote.
	Candidates int    `json:"candidates"`
	Locks      []Lock `json:"locks"`
}

// Lock is a lock that a member holds.
type Lock struct {
	Name   string `json:"name"`
	Member string `json:"member"`
	Token  Token  `json:"token"`
	// SecondsLeft is the time until the lock is free unless it is renewed, or 0 if unknown.
	SecondsLeft float64 `json:"seconds_left,omitempty"`
	// IsStranded is true if the holder no longer renews the lock.
	IsStranded bool `json:"stranded,omitempty"`
}

// Token is a fencing token. The page gets it as text, because JavaScript rounds large numbers.
type Token uint64

// MarshalText implements encoding.TextMarshaler.
func (t Token) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(t), 10), nil }

// Voter is a member that votes in the quorum.
type Voter struct {
	Member  string `json:"member"`
	Zone    string `json:"zone"`
	Present bool   `json:"present"`
}

// seenQuorum returns the status, which may be nil, without what the view refutes. The quorum counts a silent voter as present,
// and itself as ready, until its own timeouts have passed.
func (s Sample) seenQuorum() *Quorum {
	q := s.Quorum
	if q == nil || len(q.Voters) == 0 || len(s.Views) == 0 {
		return q
	}
	seen, view := *q, s.Views[0]
	seen.Voters = slices.Clone(q.Voters)
	isAlone := slices.ContainsFunc(s.Findings, func(f hearsay.Finding) bool { return f.Kind == diagnosis.CutOff })
	present := 0
	for i, v := range seen.Voters {
		m, _ := view.Get(v.Member)
		seen.Voters[i].Present = v.Present && m.Status.Live() && (!isAlone || v.Member == view.Self)
		if seen.Voters[i].Present {
			present++
		}
	}
	if 2*present <= len(q.Voters) && q.State == "ready" {
		seen.State, seen.Leader = "no_leader", ""
	}
	return &seen
}
