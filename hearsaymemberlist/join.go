package hearsaymemberlist

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// Join contacts the nodes at the given addresses, joins their clusters, and returns how many responded. By then it has
// exchanged application state with them, and Members includes their members.
func (m *Memberlist) Join(existing []string) (int, error) {
	call := newJoinCall(existing, uint16(m.conf.BindPort))
	m.strangers.beginJoin(call)
	defer m.strangers.endJoin(call)
	count, err := m.original.Join(existing)
	if err != nil {
		return 0, explainJoin(err)
	}
	m.meet(true)
	return m.strangers.resultOf(call, count)
}

// explainJoin adds the remedy to an error of the original's Join.
func explainJoin(err error) error {
	if text := err.Error(); strings.Contains(text, "could decrypt") || strings.Contains(text, " encrypted") {
		return fmt.Errorf("%w: the keys differ: give this node the Keyring or SecretKey of the members", err)
	}
	return err
}

// meetInTurn runs in each probe interval, in which about one node of a cluster meets strangers.
func (m *Memberlist) meetInTurn() { m.meet(oneIn(m.node.View().Len())) }

// meet joins hearsay with the clusters of the strangers, if that is due, and waits until the program has been told.
func (m *Memberlist) meet(isDue bool) {
	var running sync.WaitGroup
	for _, planned := range m.strangers.plan(m.node, isDue) {
		running.Go(func() { m.hold(planned) })
	}
	running.Wait()
	m.reconcile(isDue)
}

// hold holds a meeting. In the mode Alone, nothing else merges two clusters. It then waits longer, and a failure is that of Join.
func (m *Memberlist) hold(planned *meeting) {
	defer m.strangers.remove(planned) // until then, a concurrent Join waits for them too
	if m.hasLeft.Load() {
		return
	}
	isNeeded := planned.isMerge && m.mode() == Alone
	timeout := m.shortestMeeting()
	if isNeeded {
		timeout = m.longestMeeting()
	}
	ctx, cancel := context.WithTimeout(m.running, timeout)
	defer cancel()
	var addresses []string
	for _, peer := range planned.peers {
		if isNeeded && planned.exchange != nil {
			// The merge takes several round trips, and the other side may list this node after the first of them.
			end := m.table.expect(peer)
			defer end()
		}
		address := addressOf(peer.Node)
		if m.strangers.hasSent(address) {
			m.listIfExpected(address)
		}
		m.addresses.open(address, timeout)
		addresses = append(addresses, address.String())
	}
	err := m.node.Join(ctx, addresses...)
	if isNeeded {
		m.strangers.noteMerge(planned, err == nil)
	}
}

// listIfExpected shows the sender of a datagram to the program, if a meeting expects it.
func (m *Memberlist) listIfExpected(sender netip.AddrPort) {
	if name, isMet := m.table.noteDatagram(sender); isMet {
		m.roster.wake(name)
	}
}

func (m *Memberlist) shortestMeeting() time.Duration { return max(m.conf.ProbeTimeout, time.Second) }
func (m *Memberlist) longestMeeting() time.Duration {
	return max(m.shortestMeeting(), m.conf.TCPTimeout)
}

// repairOriginal runs in each probe interval. It joins a member that the original should list, about once for all that it
// lists: after the mode Alone or a split, nothing else would tell it, and plain memberlist would see a part of the cluster.
// After a skipped step it joins all in the mode Alone, which so learn of plain memberlist before they take it for dead.
func (m *Memberlist) repairOriginal() {
	if m.mode() == Alone {
		return
	}
	all := m.roster.members()
	listed, hasPlain := 0, false
	for _, peer := range all {
		if peer.isListed {
			listed++
		}
		hasPlain = hasPlain || m.table.isPlain(peer.Node)
	}
	isTurn := oneIn(listed)
	for _, peer := range all {
		mayBeLeaving := m.table.listing(peer.Name).word == originalDropped // the original learns that first
		isGap := isTurn && peer.mode == Both && !peer.isListed && !mayBeLeaving
		mustLearnOfPlain := hasPlain && peer.mode == Alone
		if isGap || mustLearnOfPlain {
			isTurn = false
			m.joinOriginal(peer)
		}
	}
}

// joinOriginal joins a member in the original, which logs what fails. RequireNodeNames needs a name, which ends at a slash.
func (m *Memberlist) joinOriginal(peer member) {
	if m.hasEnded() {
		return
	}
	_, _ = m.original.Join([]string{strings.ReplaceAll(peer.Name, "/", "") + "/" + peer.Address()})
}

// oneIn reports true in one of n calls, at random.
func oneIn(n int) bool { return n <= 1 || rand.N(n) == 0 }
