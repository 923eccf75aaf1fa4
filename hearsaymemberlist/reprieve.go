package hearsaymemberlist

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// reprieves keep a silent member in the roster after hearsay has declared it dead, if its process still exists.
//
// hearsay cannot tell a process without CPU from a host that has vanished. The bridge can, because members also listen
// on TCP, and the kernel accepts a connection on behalf of a process that does not run. Only a few witnesses try
// that, since a connection from everyone would swamp it. One that finds the port open vouches for the member in a label,
// and all nodes show the member for as long as a live one does. The answer is there before the verdict, so no crash is
// reported later for it.
type reprieves struct {
	// vouched has the marks in the label of each member that has one, by ID.
	vouched map[string][]string
	// own has the members for which this node is a witness, by ID.
	own map[string]*testimony
	// byAddress has the same testimonies for the goroutine that receives.
	byAddress sync.Map
	// published is the value of this node's label.
	published string
	pulse     pulse
}

const (
	stalledLabel = "memberlist.stalled" // the marks of the members for which the node vouches, separated by spaces
	// maxTestimonies keeps the label small.
	maxTestimonies = 32
	// maxWitnesses limits the members with a label. Each label is gossip, which a cluster that is overloaded as a whole can do without.
	maxWitnesses = 16
	// accusersOfVerdict is the number of accusers with which a verdict is near. Most suspicions end before.
	accusersOfVerdict = 3
)

// markOf returns a short name for one process.
func markOf(m hearsay.Member) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, m.ID, " ", m.Generation)))
}

// testimony is what a witness has found out about an accused member.
type testimony struct {
	isPortOpen atomic.Bool
	// knockedFor is the member as it was at the last knock.
	knockedFor hearsay.Member
	// troubledAt is the last time at which it was accused or dead, and diedAt the start of its present death.
	troubledAt, diedAt time.Time
	// hasRun: it has sent a datagram since its verdict, and so does get some CPU.
	hasRun  atomic.Bool
	address netip.AddrPort
}

// covers reports whether a member is dead for hearsay, but stays for now.
func (r *reprieves) covers(known hearsay.Member) bool {
	if known.Status != hearsay.StatusDead {
		return false
	}
	if r.pulse.isUnsteady() {
		return true // the labels may not have arrived
	}
	mark := markOf(known)
	for _, marks := range r.vouched {
		if slices.Contains(marks, mark) {
			return true
		}
	}
	return false
}

// noteDatagram notes that the process at an address runs. It needs no lock.
func (r *reprieves) noteDatagram(from netip.AddrPort) {
	if t, ok := r.byAddress.Load(from); ok {
		t.(*testimony).hasRun.Store(true)
	}
}

// noteForReprieves handles a change of a member or of its state.
func (m *Memberlist) noteForReprieves(id string, known hearsay.Member) {
	r := &m.roster.reprieves
	delete(r.vouched, id)
	if state := m.node.Metadata().Shared(id, uint64(known.Generation)); state != nil && state.Labels[stalledLabel] != "" {
		r.vouched[id] = strings.Fields(state.Labels[stalledLabel])
	}
	isVerdictNear := isPresent(known) && len(known.Accusers) >= min(accusersOfVerdict, m.node.View().Len()-2)
	if isVerdictNear && r.own[id] == nil && len(r.own) < maxTestimonies && r.isWitness(m.node.ID(), known) {
		t := &testimony{}
		t.address, _ = known.Service(serviceName)
		r.own[id] = t
		r.byAddress.Store(t.address, t)
	}
}

// isWitness reports whether a node should test the port of an accused member. The first accusers do, while there is room for
// their labels. When half of the room is used, some of the members that have a label do so too. The two rules overlap, because
// nodes count the labels at different times.
func (r *reprieves) isWitness(self string, accused hearsay.Member) bool {
	if len(r.vouched) < maxWitnesses && isAmongFirst(accused.Accusers, self) {
		return true
	}
	if len(r.vouched) < maxWitnesses/2 || r.vouched[self] == nil {
		return false
	}
	labelled := slices.DeleteFunc(slices.Collect(maps.Keys(r.vouched)), func(id string) bool {
		return id == accused.ID || len(r.vouched[id]) >= maxTestimonies
	})
	// Each accused member has its own order, which spreads the marks over the labels.
	slices.SortFunc(labelled, func(a, b string) int {
		first, second := digestOf(a+accused.ID), digestOf(b+accused.ID)
		return bytes.Compare(first[:], second[:])
	})
	return isAmongFirst(labelled, self)
}

// isAmongFirst reports whether a node is among as many candidates as a member needs witnesses.
func isAmongFirst(candidates []string, id string) bool {
	return slices.Contains(candidates[:min(len(candidates), accusersOfVerdict)], id)
}

// testify tests the ports of the members for which this node is a witness, and publishes those for which it vouches.
func (m *Memberlist) testify() {
	r, now := &m.roster.reprieves, time.Now()
	var marks []string
	for id, t := range r.own {
		known, _ := m.node.View().Get(id)
		t.update(known, now)
		if t.isOver(now, m.suspicionTimeout(), m.conf.SuspicionMaxTimeoutMult) {
			delete(r.own, id)
			r.byAddress.CompareAndDelete(t.address, t)
			continue
		}
		if t.isPortOpen.Load() {
			marks = append(marks, markOf(known))
		}
		last := t.knockedFor
		isNews := last.Generation != known.Generation || last.Incarnation != known.Incarnation || last.Status != known.Status
		if isNews && len(known.Accusers) > 0 && m.running.Err() == nil {
			t.knockedFor = known
			m.knockFor(id, t)
		}
	}
	slices.Sort(marks)
	if label := strings.Join(marks, " "); label != r.published {
		r.published = label
		_ = m.node.Metadata().SetLabelsEntry(stalledLabel, label) // without it, the member goes at its verdict
	}
}

// knockFor tests the port of a shown member in the background.
func (m *Memberlist) knockFor(id string, t *testimony) {
	for name, shown := range m.roster.shown {
		if shown.id == id {
			go func() {
				t.isPortOpen.Store(m.port.knock(shown, m.conf.ProbeTimeout) == portOpen)
				m.roster.wake(name)
			}()
		}
	}
}

// update notes the present status of the member.
func (t *testimony) update(known hearsay.Member, now time.Time) {
	isDead := known.Status == hearsay.StatusDead
	if isDead || known.Status.Live() && len(known.Accusers) > 0 {
		t.troubledAt = now
	}
	if !isDead {
		t.diedAt = time.Time{}
	} else if t.diedAt.IsZero() {
		t.diedAt = now
		t.hasRun.Store(false)
	}
	if known.Returning {
		t.hasRun.Store(true)
	}
}

// isOver reports whether the node stops vouching. A dead member has the original's shortest suspicion to show that it runs,
// and its longest to return. The label outlasts a recovery by the longest too, because slow nodes learn of the death late.
func (t *testimony) isOver(now time.Time, shortest time.Duration, maxMult int) bool {
	longest := shortest * time.Duration(max(maxMult, 1))
	switch {
	case t.diedAt.IsZero():
		return now.Sub(t.troubledAt) >= longest
	case t.hasRun.Load():
		return now.Sub(t.diedAt) >= longest
	}
	return now.Sub(t.diedAt) >= shortest
}

// suspicionTimeout returns the shortest time that the original gives a suspect: see memberlist.Config.SuspicionMult.
func (m *Memberlist) suspicionTimeout() time.Duration {
	scale := max(1, math.Log10(float64(len(m.roster.shown))))
	return time.Duration(scale * float64(m.conf.SuspicionMult) * float64(m.conf.ProbeInterval))
}
