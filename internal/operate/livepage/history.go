package livepage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// A finding also vanishes when its reporter restarts or is cut off, or when the Raft leader dies. That says nothing about the fault.
// So the page keeps each finding until someone who can know has stopped reporting it, and only then lists it as resolved.

// relearnTime is how long a new process or Raft leader may take to notice a fault again. With the default probe interval, the quorum
// needs 12 s.
const relearnTime = 20 * time.Second

// history has the findings that have begun and not ended. The zero value is ready to use.
type history struct{ open map[part]*entry }

// part is a finding about one name and one member. Members join and leave a finding one by one, and its text changes.
type part struct{ kind, name, member string }

type entry struct {
	// finding is the part as it was last reported.
	finding hearsay.Finding
	// witnesses describes the processes that can report it.
	witnesses string
	// changedAt is when these last changed while nobody reported it, or zero.
	changedAt time.Time
}

// partsOf splits a finding. A lock, a job and the quorum are the same whoever has or lacks them, so their parts have no member.
func partsOf(f hearsay.Finding) map[part]hearsay.Finding {
	f = f.WithSubject()
	parts := make(map[part]hearsay.Finding)
	for _, name := range orBlank(f.Subject.Names) {
		if name != "" {
			f.Subject.Names = []string{name}
		}
		for _, id := range orBlank(f.Nodes) {
			isOwn := slices.Contains(f.Subject.Members, id) && f.Subject.Type != diagnosis.OfLock && f.Subject.Type != diagnosis.OfJob
			if isOwn {
				parts[part{f.Kind, name, id}] = f.Of(id)
			} else {
				parts[part{f.Kind, name, ""}] = f
			}
		}
	}
	return parts
}

func orBlank(names []string) []string {
	if len(names) == 0 {
		return []string{""}
	}
	return names
}

func partsOfAll(findings []hearsay.Finding) map[part]hearsay.Finding {
	parts := make(map[part]hearsay.Finding)
	for _, f := range findings {
		maps.Copy(parts, partsOf(f))
	}
	return parts
}

// knowledge is what the page can tell at one time.
type knowledge struct {
	frame.Sample
	// present has the findings that are reported now.
	present []hearsay.Finding
	// examined has the members that have answered the last check, which has ended at checkedAt.
	examined  []string
	checkedAt time.Time
	// isListed is true if all live members have given the numbers of their maps and jobs.
	isListed bool
}

// update returns the findings that are neither reported nor over, and a line for each that has begun or ended.
func (h *history) update(k knowledge) (unconfirmed []hearsay.Finding, changes []frame.Change) {
	present := partsOfAll(k.present)
	begun, ended := make(map[part]hearsay.Finding), make(map[part]hearsay.Finding)
	for p, e := range h.open { // the callers sort the results
		if _, isPresent := present[p]; isPresent {
			continue
		}
		if witnesses := k.witnessesOf(e.finding); witnesses != e.witnesses {
			e.witnesses, e.changedAt = witnesses, k.At
		}
		switch isAbsent := k.isAbsent(p.member); {
		case p.kind == diagnosis.Suspect: // it was only a doubt
			delete(h.open, p)
		case isAbsent && e.finding.IsAbsence(): // it has only changed its kind
			delete(h.open, p)
		case isAbsent && p.member != k.Views[0].Self: // its absence has a card
		case k.isOver(p, e):
			delete(h.open, p)
			ended[p] = e.finding
		default:
			unconfirmed = append(unconfirmed, e.finding.Unconfirmed())
		}
	}
	if h.open == nil {
		h.open = make(map[part]*entry)
	}
	for p, f := range present {
		if h.open[p] == nil {
			begun[p] = f
		}
		h.open[p] = &entry{finding: f, witnesses: k.witnessesOf(f)}
	}
	return unconfirmed, slices.Concat(linesOf(ended, "solved", "resolved", k.At), linesOf(begun, "problem", "problem", k.At))
}

// isAbsent reports whether a present finding says that a member is down, or out of contact.
func (k knowledge) isAbsent(id string) bool {
	return slices.ContainsFunc(k.present, func(f hearsay.Finding) bool { return f.IsAbsence() && slices.Contains(f.Subject.Members, id) })
}

func (k knowledge) witnessesOf(f hearsay.Finding) (text string) {
	for _, id := range f.Nodes {
		m, _ := k.Views[0].Get(id)
		text += fmt.Sprintln(m.Generation, m.Status.Live())
	}
	if f.Kind == diagnosis.LockStranded && k.Quorum != nil {
		text += k.Quorum.Leader
	}
	return text
}

// isOver decides about a finding that nobody reports any more.
func (k knowledge) isOver(p part, e *entry) bool {
	view, f := k.Views[0], e.finding
	m, _ := view.Get(p.member)
	isInContact := !k.isAbsent(view.Self)
	knowsMembers := isInContact && view.Freshness == hearsay.FreshnessCurrent
	hasRelearned := e.changedAt.IsZero() || k.checkedAt.Sub(e.changedAt) >= relearnTime
	lacksLeader := k.Quorum != nil && k.Quorum.Leader == ""
	switch {
	case f.IsAbsence() && (p.member == view.Self || m.Status == hearsay.StatusUp):
		return isInContact
	case f.IsAbsence(), slices.Contains(viewKinds, f.Kind):
		return knowsMembers
	case p.member == view.Self:
		return hasRelearned
	case !knowsMembers:
		return false
	case p.member != "" && !m.Status.Live(): // it has left, or is forgotten
		return true
	case p.member != "":
		return hasRelearned && slices.Contains(k.examined, p.member)
	case f.Subject.Type == diagnosis.OfCluster:
		return k.haveAnswered(f.Nodes)
	case lacksLeader:
		return false
	case k.Quorum != nil && f.Subject.Type == diagnosis.OfQuorum:
		return k.haveAnswered(f.Nodes)
	case k.Quorum != nil && f.Subject.Type == diagnosis.OfLock:
		return hasRelearned || !slices.ContainsFunc(k.Quorum.Locks, func(l frame.Lock) bool { return l.Name == p.name })
	}
	return hasRelearned && k.isListed && k.haveAnswered(f.Nodes)
}

// viewKinds follow from the view alone, so the node knows them as well as anybody.
var viewKinds = []string{diagnosis.ServiceUnavailable, diagnosis.Unhealthy, diagnosis.Degraded}

// haveAnswered reports whether the last check has a report from each of some members that is still live.
func (k knowledge) haveAnswered(ids []string) bool {
	return !slices.ContainsFunc(ids, func(id string) bool {
		m, _ := k.Views[0].Get(id)
		return m.Status.Live() && !slices.Contains(k.examined, id)
	})
}

// linesOf returns one line for the parts that differ only in their members. Status and health have their lines in package frame.
func linesOf(parts map[part]hearsay.Finding, kind, word string, at time.Time) (lines []frame.Change) {
	members := make(map[string][]string)
	for p, f := range parts {
		if slices.Contains([]string{diagnosis.Suspect, diagnosis.Dead, diagnosis.Unhealthy, diagnosis.Degraded}, p.kind) {
			continue
		}
		text := word + ": " + p.kind
		if p.name != "" {
			text += " (" + p.name + ")"
		}
		members[text] = append(members[text], f.Subject.Members...)
	}
	for _, text := range slices.Sorted(maps.Keys(members)) {
		ids := slices.Compact(slices.Sorted(slices.Values(members[text])))
		lines = append(lines, frame.Change{At: at.UnixMilli(), Kind: kind, Members: ids, Text: text})
	}
	return lines
}
