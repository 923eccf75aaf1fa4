package quorum

import (
	"maps"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// queues is the Raft leader's record of who waits for which locks. Renewals fill it (leader_renewal.go), and leader.planGrants
// serves it. Most names have a holder that stays, so it also tracks the few for which a grant may have become possible.
type queues struct {
	// byName has the keys of the sessions that want a name, beginning with the one that has waited longest. No entry is empty.
	byName map[string][]uint64
	// bySession has the wants of these sessions, by key and name. Each key is also in leader.processes.
	bySession map[uint64]map[string]quorumv1.Want
	// unsettled has the names of byName that the next command must look at.
	unsettled map[string]bool
}

func newQueues() queues {
	return queues{byName: map[string][]uint64{}, bySession: map[uint64]map[string]quorumv1.Want{}, unsettled: map[string]bool{}}
}

// set records a want of a session, or withdraws it if it has no slots. A session that wanted the name before keeps its position.
func (q *queues) set(key uint64, want quorumv1.Want) {
	if len(want.Slots) == 0 {
		q.withdraw(key, want.Name)
		return
	}
	if q.bySession[key] == nil {
		q.bySession[key] = map[string]quorumv1.Want{}
	}
	before, isQueued := q.bySession[key][want.Name]
	if !isQueued {
		q.byName[want.Name] = append(q.byName[want.Name], key)
	}
	if !before.Equal(&want) {
		q.bySession[key][want.Name] = want
		q.unsettle(want.Name)
	}
}

func (q *queues) withdraw(key uint64, name string) {
	delete(q.bySession[key], name)
	if len(q.bySession[key]) == 0 {
		delete(q.bySession, key)
	}
	q.byName[name] = without(q.byName[name], key)
	if len(q.byName[name]) == 0 {
		delete(q.byName, name)
		delete(q.unsettled, name)
	}
}

// keepOnly withdraws a session from all names but those of wants.
func (q *queues) keepOnly(key uint64, wants []quorumv1.Want) {
	isKept := make(map[string]bool, len(wants))
	for _, want := range wants {
		isKept[want.Name] = true
	}
	for name := range q.bySession[key] {
		if !isKept[name] {
			q.withdraw(key, name)
		}
	}
}

// moveToEnd lets all others go before a session that has just dropped a lock of a name.
func (q *queues) moveToEnd(key uint64, name string) {
	if _, isQueued := q.bySession[key][name]; isQueued {
		q.byName[name] = append(without(q.byName[name], key), key)
	}
}

// unsettle makes the next command look at those of the names for which somebody waits.
func (q *queues) unsettle(names ...string) {
	for _, name := range names {
		if q.byName[name] != nil {
			q.unsettled[name] = true
		}
	}
}

// reconsider unsettles all names that a session wants.
func (q *queues) reconsider(key uint64) {
	for name := range q.bySession[key] {
		q.unsettle(name)
	}
}

// takeUnsettled returns the unsettled names, sorted, and counts them as settled.
func (q *queues) takeUnsettled() []string {
	names := slices.Sorted(maps.Keys(q.unsettled))
	q.unsettled = map[string]bool{}
	return names
}
