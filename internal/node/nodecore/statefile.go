package nodecore

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
)

// peersInterval is how often a node saves the addresses of other members if they change.
const peersInterval = time.Minute

// maxPeers is the number of addresses that membership.RejoinAddresses returns at most. Up to this number, the
// node saves each new member at once. So a node that ends within its first minute finds them again.
const maxPeers = 32

// maxDead is the number of dead members in the file, the first by ID.
const maxDead = 128

// StateFile is what a node keeps across restarts. The slices never change.
type StateFile struct {
	// Counter is that of the last generation.
	Counter uint32
	// Addresses are those of other members, unless view replaces them. The simulator saves many views that no
	// process reads, so Peers selects their addresses only when it is called.
	Addresses []netip.AddrPort
	view      *membership.View
	// Run tells the next process whether others still ran when this one ended.
	Run membership.Run
	// Expected has the node and up to maxPeers other members of its last good view.
	Expected []string
	// HasStoredData: a member had data that may outlast a stop of all.
	HasStoredData bool
	// HasPublisher: the process has opened a publisher of a topic (quiet.go).
	HasPublisher bool
	// Departures is what package discard remembers of members that have stopped.
	Departures []byte
	// Dead has the members that were dead at SavedAt.
	Dead    []hearsayv1.NodeRecord
	SavedAt time.Time
}

// Peers returns the addresses at which the node looks for its cluster after a restart.
func (f StateFile) Peers() []netip.AddrPort {
	if f.view != nil {
		return membership.RejoinAddresses(f.view)
	}
	return f.Addresses
}

// expected returns the members for which the next process waits. The oldest files know them only by their addresses.
func (f StateFile) expected() (names []string) {
	switch {
	case len(f.Expected) > 0:
		return f.Expected
	case len(f.Run.Members) > 0:
		return slices.Concat(f.Run.Members, f.Run.Outlivers)
	}
	for _, address := range f.Peers() {
		names = append(names, address.String())
	}
	return names
}

// awaited returns the other members of the last run, unless the node's process has ended without a leave.
func (f StateFile) awaited(id string) []string {
	if len(f.Run.Outlivers) == 0 && !f.wasLast(id) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.expected()), func(other string) bool { return other == id })
}

func (f StateFile) peerCount() int {
	if f.view != nil {
		return peersIn(f.view)
	}
	return len(f.Addresses)
}

// deadAt returns the dead members with their age at a time.
func (f StateFile) deadAt(now time.Time) []hearsayv1.NodeRecord {
	dead := slices.Clone(f.Dead)
	for i := range dead {
		dead[i].GoneSeconds += uint32(max(now.Sub(f.SavedAt), 0) / time.Second)
	}
	return dead
}

// wasLast reports whether all other members have left before the node's last process ended.
func (f StateFile) wasLast(id string) bool {
	return len(f.Run.Outlivers) == 0 && slices.Equal(f.Run.Members, []string{id})
}

// peersIn returns the number of other live members, up to maxPeers.
func peersIn(v *membership.View) int {
	if self, _ := v.Get(v.Self); self.Status.Live() {
		return min(v.Len()-1, maxPeers)
	}
	return min(v.Len(), maxPeers)
}

// keeper decides when the state file changes.
type keeper struct {
	file StateFile
	// lastPeers are the addresses in the file at the start, and deadIDs the dead members that this process has saved.
	lastPeers []netip.AddrPort
	deadIDs   []string
	// wasLast: the last process had no other member in the end.
	wasLast bool
	// mostPeers is the greatest result of peersIn so far, and counted the last view that it has counted.
	mostPeers int
	counted   *membership.View
	// expected is the next StateFile.Expected, from the view expectedIn.
	expected   []string
	expectedIn *membership.View
	// hasSeenStoredData is the next StateFile.HasStoredData.
	hasSeenStoredData bool
	// hasPublisher is set by EndQuiet.
	hasPublisher bool
	// departures returns the next StateFile.Departures. It is nil before SaveDepartures.
	departures func() []byte
	// run is the last one that this process has saved.
	run *membership.Run
	// isDue: something has happened that must not wait until reviewAt.
	isDue    bool
	reviewAt membership.Instant
}

// stepStateFile saves the file at once after a new generation, the join, a death or a return, each of the first members, and a
// change of the Run or the expected members. All other changes wait for the end of peersInterval.
func (m *Machine) stepStateFile() {
	k, c := &m.keeper, m.Coordinator
	if view := c.View(); view != k.counted && k.mostPeers < maxPeers {
		peers := peersIn(view)
		k.counted, k.mostPeers, k.isDue = view, max(k.mostPeers, peers), k.isDue || peers > k.mostPeers
		if k.mostPeers == maxPeers {
			k.counted = nil // it would keep outdated members in memory for ever
		}
	}
	departures := k.nextDepartures() // also without a file, because the call follows the view
	if m.cfg.File != nil {
		k.noteExpected(c.View())
		k.isDue = k.isDue || k.file.HasPublisher != m.passesOnPublisher() || !bytes.Equal(departures, k.file.Departures)
	}
	switch {
	case m.tickedAt >= k.reviewAt:
		k.reviewAt = m.tickedAt.Add(peersInterval)
		// With only the present members, the next process would take them for the whole cluster.
		m.save(!c.MissesLastRun())
	case k.isDue || c.Run() != k.run || c.Generation().Counter() > k.file.Counter:
		m.save(false)
	}
}

// SavedDepartures returns StateFile.Departures as the process has found it.
func (m *Machine) SavedDepartures() []byte {
	if m.cfg.File == nil {
		return nil
	}
	return m.cfg.File.Departures
}

// SaveDepartures makes the loop call next in each step, and save a changed result at once. It waits for the loop.
func (m *Machine) SaveDepartures(next func() []byte) {
	_ = m.driver.Do(context.Background(), func(membership.Instant) error { // a node that has ended saves nothing
		m.keeper.departures = next
		return nil
	})
}

func (k *keeper) nextDepartures() []byte {
	if k.departures == nil {
		return k.file.Departures
	}
	return k.departures()
}

// noteExpected notes the members that the next process should expect. A pending view knows less than the file, and a node
// that leaves must not drop the members that leave with it.
func (k *keeper) noteExpected(view *membership.View) {
	if view == k.expectedIn {
		return
	}
	k.expectedIn = view
	self, _ := view.Get(view.Self)
	if view.Freshness == membership.FreshnessPending || self.Status == membership.StatusLeaving || self.Status == membership.StatusRemoved {
		return
	}
	var room [maxPeers + 1]string
	ids := append(room[:0], view.Self)
	for m := range view.LastGood().Members() {
		if len(ids) == len(room) {
			break
		}
		if m.ID != view.Self && m.Status != membership.StatusLeaving {
			ids = append(ids, m.ID)
		}
	}
	if !slices.Equal(ids, k.expected) {
		k.expected, k.isDue = slices.Clone(ids), true
	}
}

// SaveAtEnd saves the file for the last time. A process that crashes does not.
func (m *Machine) SaveAtEnd() { m.save(false) }

// save passes the file to the driver if it has changed. Unless mayShrink is true, it keeps the earlier peers if they
// were more: when a whole cluster stops, a node looks for those that have left just before it, too.
func (m *Machine) save(mayShrink bool) {
	k, view := &m.keeper, m.Coordinator.View()
	k.isDue = false
	if m.cfg.File == nil {
		return
	}
	last := k.file
	k.file.Counter = max(last.Counter, m.Coordinator.Generation().Counter())
	if peers := peersIn(view); peers > 0 && (mayShrink || peers >= last.peerCount()) {
		k.file.view = view
	}
	ids := deadIn(view)
	hasNewDead := !slices.Equal(ids, k.deadIDs)
	if hasNewDead {
		dead := m.Coordinator.Dead(m.tickedAt)
		slices.SortFunc(dead, func(a, b hearsayv1.NodeRecord) int { return strings.Compare(a.ID, b.ID) })
		k.deadIDs, k.file.Dead, k.file.SavedAt = ids, slices.Clone(dead[:min(len(dead), maxDead)]), m.driver.Now()
	}
	run := m.Coordinator.Run()
	hasNewRun := run != k.run
	if hasNewRun {
		k.run, k.file.Run = run, *run
	}
	isPending := view.Freshness == membership.FreshnessPending // it knows less than the file
	k.file.HasStoredData = k.hasSeenStoredData || isPending && last.HasStoredData
	hasNewExpected := !slices.Equal(k.expected, last.Expected) || k.file.HasStoredData != last.HasStoredData
	k.file.Expected = k.expected
	k.file.HasPublisher = m.passesOnPublisher()
	hasOwnNews := k.file.Counter != last.Counter || k.file.HasPublisher != last.HasPublisher
	k.file.Departures = k.nextDepartures()
	hasNewMembers := hasNewDead || hasNewExpected || k.file.view != last.view || !bytes.Equal(k.file.Departures, last.Departures)
	if hasOwnNews || hasNewMembers || hasNewRun {
		m.driver.Save(k.file)
	}
}

// deadIn returns the IDs of the first maxDead dead members in a view.
func deadIn(v *membership.View) (ids []string) {
	for m := range v.Dead() {
		ids = append(ids, m.ID)
		if len(ids) == maxDead {
			break
		}
	}
	return ids
}
