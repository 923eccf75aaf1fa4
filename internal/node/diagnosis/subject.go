package diagnosis

import (
	"cmp"
	"slices"
)

// The node that reports a fault is often not the one that has it: the Raft leader reports a stranded lock, and each survivor the
// lack of a voter. So a finding names its subject. Most are about their own nodes, and get that subject here.

// Subject is what a finding is about.
type Subject struct {
	// Type is one of the constants below, or a word of a library.
	Type string `json:"type"`
	// Names has the names of the services, maps, jobs or locks.
	Names []string `json:"names,omitempty"`
	// Members has the sorted IDs of the members at fault, as far as they are known: the dead one, the holder of a lock, or the
	// missing voters.
	Members []string `json:"members,omitempty"`
}

// The types of subjects. A map stands for any placement.
const (
	OfMember  = "member"
	OfService = "service"
	OfMap     = "map"
	OfJob     = "job"
	OfLock    = "lock"
	OfQuorum  = "quorum"
	OfCluster = "cluster"
)

// Named returns a subject with one name.
func Named(subjectType, name string, members ...string) Subject {
	return Subject{subjectType, []string{name}, members}
}

// String returns the subject for people, such as "lock backup on web-2".
func (s Subject) String() string {
	switch {
	case s.Type == OfMember:
		return printable(List(s.Members))
	case len(s.Names) == 0:
		return printable(s.Type)
	case len(s.Members) == 0:
		return printable(s.Type + " " + List(s.Names))
	}
	return printable(s.Type + " " + List(s.Names) + " on " + List(s.Members))
}

// with returns the subject of two findings together.
func (s Subject) with(other Subject) Subject {
	return Subject{s.Type, union(s.Names, other.Names), union(s.Members, other.Members)}
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}

// subjectTypes has the kinds that are about something that all members share.
var subjectTypes = map[string]string{
	quorumForming:       OfQuorum,
	quorumLost:          OfQuorum,
	quorumDegraded:      OfQuorum,
	quorumFewCandidates: OfQuorum,
	quorumExpect:        OfQuorum,
	quorumConflict:      OfQuorum,
	ViewNotCurrent:      OfCluster,
	stateDiffers:        OfCluster,
	stateNotLoaded:      OfCluster,
	stateFull:           OfCluster,
	stateForeign:        OfCluster,
}

// WithSubject returns a finding with the parts of its subject that its source has left out.
func (f Finding) WithSubject() Finding {
	if f.Subject.Type == "" {
		f.readPreviousRelease()
	}
	s := &f.Subject
	s.Type = cmp.Or(s.Type, subjectTypes[f.Kind], OfMember)
	isShared := subjectTypes[f.Kind] != "" || causes[f.Kind] != nil // its nodes only suffer from it
	if len(s.Members) == 0 && (s.Type == OfMember || !isShared) {
		s.Members = f.Nodes
	}
	s.Members = union(s.Members, nil)
	return f
}

// Of returns the share of one of its nodes in a finding.
func (f Finding) Of(id string) Finding {
	if slices.Equal(f.Subject.Members, f.Nodes) {
		f.Subject.Members = []string{id}
	}
	f.Nodes = []string{id}
	return f
}
