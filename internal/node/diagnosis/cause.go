package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
)

// One fault gives many findings. This file decides which of them explain which. A symptom says nothing new, and is dropped. A
// consequence says what the fault costs, and alerts depend on it, so it stays and names its cause.

// Cause names the finding from which another one follows.
type Cause struct {
	Kind    string  `json:"kind"`
	Subject Subject `json:"subject"`
}

// role is the name of a finding in the tables below: its kind, or a case that has other effects than the rest of its kind.
func (f Finding) role() string {
	switch {
	case f.Kind == PeerRefused && (f.Case == caseRefused || f.Case == caseRevoked):
		return caseRefused
	case f.Kind == Certificate && f.Case == caseExpired:
		return caseExpired
	}
	return f.Kind
}

// symptoms has for each symptom the roles that explain it on the same node.
var symptoms = map[string][]string{
	Dead:        {Unreachable, SharedAddress, Returning, caseRefused},
	Drained:     {StillDrained},
	Unreachable: {SharedAddress, caseRefused},
	Returning:   {SharedAddress, caseRefused},
	Suspect:     {Paused, Overloaded, SharedAddress, Unreachable, PacketLoss, caseRefused},
	ViewsDiffer: {Quarantine, SmallMTU, Returning, Unreachable, Suspect, SharedAddress, caseRefused},
	NoAnswer:    {Suspect, Dead, Split, Unreachable, SharedAddress, Returning, Quarantine, Excluded, PacketLoss, caseRefused},

	// Members that are too old miss those that refuse them.
	quorumForming:       {MemberTooOld},
	quorumLost:          {MemberTooOld},
	quorumDegraded:      {MemberTooOld},
	quorumFewCandidates: {MemberTooOld},
	stateDiffers:        {MemberTooOld},
	stateNotLoaded:      {MemberTooOld},
}

// Groups of roles with the same effects.
var (
	// With lostContact, members that seem to be missing may well run.
	lostContact = []string{caseExpired, caseRefused, NotJoined, CutOff, Unreachable, SharedAddress, Returning, Suspect}
	absence     = slices.Concat(lostContact, []string{Alone, Split, Dead})
	badLinks    = []string{NoAnswer, Excluded, Quarantine, SmallMTU, PacketLoss}
	badVoters   = slices.Concat(absence, []string{quorumDisk, quorumHalted}, badLinks)
	badStores   = []string{shardDiskFull, shardDiskSlow, shardStoreFailed, shardStoreForeign, shardSettingsDiffer}
	// A member that is drained, or has left, has no finding of its own.
	hasStopped  = []string{Unhealthy, quorumDegraded, quorumFewCandidates}
	badReplicas = slices.Concat(absence, []string{quorumLost, quorumForming}, badStores, badLinks, hasStopped)
	badHealth   = []string{checkFailing, checkPending, Drained, StillDrained}
)

// causes has for each kind of consequence the roles from which it can follow, the likeliest first. It has no cycle.
var causes = map[string][]string{
	NotJoined:      {caseExpired, caseRefused, PeerRefused},
	Alone:          {caseExpired, caseRefused, PeerRefused},
	CutOff:         {caseExpired, caseRefused, PacketLoss},
	Returning:      {Paused, Overloaded, PacketLoss},
	ViewNotCurrent: absence,
	LockStranded:   absence,

	quorumForming:       badVoters,
	quorumLost:          badVoters,
	quorumDegraded:      badVoters,
	quorumFewCandidates: badVoters,
	stateDiffers:        slices.Concat(absence, badLinks, []string{stateFull}),
	stateNotLoaded:      slices.Concat(absence, badLinks),

	NoOwner:           badReplicas,
	shardWaits:        badReplicas,
	ShardDataMissing:  badReplicas,
	ShardTooFew:       badReplicas,
	ShardBelowCopies:  badReplicas,
	shardCopyFailed:   badReplicas,
	ShardsNotServed:   slices.Concat(badReplicas, []string{NoOwner, ShardDataMissing, shardWaits}),
	shardBeganWithout: absence,
	shardLinkMissing:  slices.Concat(badLinks, absence),
	shardClockWrong:   {Clock},

	ServiceUnavailable: slices.Concat(absence, badHealth, []string{Unhealthy}),
	Unhealthy:          badHealth,
	Degraded:           {checkWarning},
}

// IsAbsence reports whether a finding says that its members are down, or out of contact.
func (f Finding) IsAbsence() bool { return slices.Contains(absence, f.role()) }

// explains reports whether a finding, whose role is among the causes of another, is about the same members and names.
func (f Finding) explains(effect Finding) bool {
	own, other := f.Subject, effect.Subject
	areBothNamed := own.Type == other.Type && len(own.Names) > 0 && len(other.Names) > 0
	switch {
	case areBothNamed && !overlap(own.Names, other.Names):
		return false
	case own.Type == OfService && other.Type != OfService:
		return false
	case overlap(own.Members, other.Members), overlap(own.Members, effect.Nodes), own.Type == OfQuorum:
		return true
	}
	// An effect that names nobody can follow from a fault of any member, but not from a link between two others.
	return len(other.Members) == 0 && !slices.Contains(badLinks, f.Kind)
}

// chainOf returns the cause of a finding, the cause of that, and so on. byRole has all findings.
func chainOf(effect Finding, byRole map[string][]Finding) []Finding {
	for _, role := range causes[effect.Kind] {
		for _, f := range byRole[role] {
			if f.explains(effect) {
				return append([]Finding{f}, chainOf(f, byRole)...)
			}
		}
	}
	return nil
}

// risky has the kinds whose remedy can go on without members. That loses data, or gives a lock two holders, if they still run.
var risky = []string{ViewNotCurrent, quorumForming, quorumLost, ShardDataMissing, LockStranded}

// Unconfirmed returns a finding that may be over, without a remedy that could then do harm.
func (f Finding) Unconfirmed() Finding {
	if slices.Contains(risky, f.Kind) {
		f.Remedy = "this may be over, so check again in a few seconds; if it lasts, check the network between the members"
	}
	return f
}

// WithoutLastResorts takes the risky remedies from the consequences of CutOff. A node cannot tell the end of all other members from
// that of its own link, so no check confirms these. Only its own findings keep them, for an operator who knows.
func WithoutLastResorts(all []Finding) []Finding {
	for i, f := range all {
		if f.Cause != nil && f.Cause.Kind == CutOff && slices.Contains(risky, f.Kind) {
			all[i].Remedy = all[slices.IndexFunc(all, func(other Finding) bool { return other.Kind == CutOff })].Remedy
		}
	}
	return all
}

// explain gives each consequence its first cause. If that has ended the contact with members that run, its remedy replaces a risky one.
func (l findings) explain() {
	byRole := make(map[string][]Finding)
	for _, f := range l {
		byRole[f.role()] = append(byRole[f.role()], f)
	}
	for i, f := range l {
		chain := chainOf(f, byRole)
		l[i].Cause = nil
		if len(chain) == 0 {
			continue
		}
		first := chain[len(chain)-1]
		l[i].Cause = &Cause{first.Kind, first.Subject}
		if slices.Contains(risky, f.Kind) && slices.Contains(lostContact, chain[0].role()) && first.Kind != CutOff {
			l[i].Remedy = first.Remedy
		}
	}
}

// rootCauses are the reasons why a node loses contact with others, or its vote, from which many other findings follow.
var rootCauses = []string{
	caseExpired, Certificate, NotJoined, Alone, caseRefused, Excluded, Quarantine, CutOff, Split, Unreachable, SharedAddress, quorumDisk, MemberTooOld,
}

// rank orders findings: root causes, then the findings of libraries, then the other Kinds.
func (f Finding) rank() int {
	i := slices.Index(rootCauses, f.role())
	if i >= 0 {
		return i
	}
	return len(rootCauses) + 1 + slices.Index(Kinds, f.Kind)
}

// byNode returns the share of each node in each finding.
func (l findings) byNode() (shares findings) {
	for _, f := range l {
		f = f.WithSubject()
		if len(f.Nodes) == 0 { // the web UI has derived it from the numbers of many members
			shares = append(shares, f)
		}
		for _, id := range f.Nodes {
			shares = append(shares, f.Of(id))
		}
	}
	return shares
}

// withoutSymptoms takes a result of byNode.
func (l findings) withoutSymptoms() findings {
	has := make(map[[2]string]bool)
	hasTwins, sharing := false, []string{}
	for _, f := range l {
		has[[2]string{f.role(), List(f.Nodes)}] = true
		if f.Kind == SharedAddress {
			hasTwins, sharing = hasTwins || f.Case == caseTwins, append(sharing, f.Subject.Members...)
		}
	}
	hasPause := slices.ContainsFunc(l, func(f Finding) bool { return f.Kind == Paused })
	isRefused := make(map[string]bool)
	return slices.DeleteFunc(l, func(f Finding) bool {
		id := List(f.Nodes)
		switch {
		case f.role() == caseRefused: // each member words the reason in its own way
			isRepeated := isRefused[id]
			isRefused[id] = true
			return isRepeated
		case hasPause && f.Kind == TooFar: // the paused member has answered all its probes late
			return true
		case hasTwins && (f.Kind == NoAnswer || f.Kind == PacketLoss): // they get each other's datagrams, so all links seem to fail
			return true
		case f.Kind != Dead && slices.Contains(sharing, id) && (f.Kind == PacketLoss || slices.Contains(symptoms[f.Kind], SharedAddress)):
			return true // another member has its address, which does not say that it is dead
		}
		return slices.ContainsFunc(symptoms[f.Kind], func(role string) bool { return has[[2]string{role, id}] })
	})
}

// tidy drops the symptoms, joins equal findings, sorts them, and gives each its subject and its cause.
func (l findings) tidy() []Finding {
	result := findings{}
	places := make(map[string]int)
	for _, f := range l.byNode().withoutSymptoms() {
		text := fmt.Sprintf("%q", []any{f.Kind, f.Problem, f.Remedy, f.Subject.Names})
		if i, isKnown := places[text]; isKnown {
			result[i].Nodes = append(result[i].Nodes, f.Nodes...)
			result[i].Subject.Members = append(result[i].Subject.Members, f.Subject.Members...)
		} else {
			f.Subject.Members = slices.Clip(f.Subject.Members) // other shares can have the same ones
			places[text], result = len(result), append(result, f)
		}
	}
	for i, f := range result { // only now, because thousands of members can share a finding
		result[i].Nodes, result[i].Subject.Members = union(f.Nodes, nil), union(f.Subject.Members, nil)
	}
	slices.SortFunc(result, func(a, b Finding) int {
		return cmp.Or(a.rank()-b.rank(), slices.Compare(a.Nodes, b.Nodes), cmp.Compare(a.Problem, b.Problem),
			cmp.Compare(a.Remedy, b.Remedy), slices.Compare(a.Subject.Names, b.Subject.Names))
	})
	result.explain()
	return result
}
