package frame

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
	// SecondsLeft is the time until the lock is free unless it is renewed, or 0 if unknown.
	SecondsLeft float64 `json:"seconds_left,omitempty"`
	// IsStranded is true if the holder no longer renews the lock.
	IsStranded bool `json:"stranded,omitempty"`
}

// Voter is a member that votes in the quorum.
type Voter struct {
	Member  string `json:"member"`
	Zone    string `json:"zone"`
	Present bool   `json:"present"`
}
