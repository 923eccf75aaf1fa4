package hearsaymemberlist

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

var (
	errLeaver    = errors.New("hearsaymemberlist: the node that answers is leaving its cluster: join another member, or try again after its restart")
	errNoPackets = errors.New("hearsaymemberlist: a node answers over streams, but its hearsay does not: " +
		"check that packets (UDP) pass, that the labels are equal, and whether its log says that it has refused the Join")
	errInterrupted = errors.New("hearsaymemberlist: this node has left or shut down during the Join")
)

// Join contacts the nodes at the given addresses, joins their clusters, and returns how many responded. By then it has
// exchanged application state with them, and Members includes their members.
//
// It differs from memberlist's Join in these ways:
//
//   - After a partition, members that were declared dead can appear just after it returns.
//   - While it runs, received messages can wait up to a second. No state is merged from a node that has left or whose merge fails,
//     even if that node is the caller.
//   - In the mode Both, concurrent calls can wait a few seconds for each other.
//   - In the mode Alone, a Join that only the other side refuses fails after TCPTimeout. So does one whose packets are lost, unless
//     this node still lists a live member of the other side. Each such address takes that long, or up to twice as long if its node
//     is in the mode Both, and its state is not merged. If some packets have arrived, the delegate sees that node join and leave.
func (m *Memberlist) Join(existing []string) (int, error) {
	m.strangers.beginJoin()
	defer func() {
		if wasLast := m.strangers.endJoin(); wasLast {
			m.holds.expectNoState()
		}
	}()
	m.rereadLocalNode()
	count, err := m.original.Join(existing)
	if err != nil {
		return 0, explainJoin(err)
	}
	m.meet(true)
	return count, nil
}

// rereadLocalNode serves the programs that write LocalNode().Meta before Join. UpdateNode and Leave take precedence.
func (m *Memberlist) rereadLocalNode() {
	if !m.localMu.TryLock() {
		return
	}
	defer m.localMu.Unlock()
	if !m.hasLeft.Load() {
		hooks{m: m}.NotifyUpdate(m.LocalNode())
	}
}

// explainJoin adds the remedy to an error of the original's Join.
func explainJoin(err error) error {
	if text := err.Error(); strings.Contains(text, "could decrypt") || strings.Contains(text, " encrypted") {
		return fmt.Errorf("%w: the keys differ: give this node the Keyring or SecretKey of the members", err)
	}
	return err
}

// mergeAlone is either side of a Join in the mode Alone, in which only hearsay can merge two clusters.
func (m *Memberlist) mergeAlone(named []*memberlist.Node) error {
	<-m.created
	if m.hasEnded() {
		return nil
	}
	peers := map[string]member{}
	for _, n := range named {
		if n.State == memberlist.StateAlive && !m.isLocal(n) && m.noteAlive(n) == nil {
			peer := fromOriginal(n)
			peers[peer.id] = peer
		}
	}
	if m.mode() == Both { // one of them is plain
		return nil
	}
	if !m.strangers.isJoining() {
		_ = m.merge(peers, false) // the other side reports a failure
		return nil
	}
	held := m.holds.begin()
	if err := m.merge(peers, true); err != nil {
		held.end()
		return err
	}
	m.holds.expectState(held)
	return nil
}

// maxTried limits the nodes of a merge. Only a node in the mode Both names more than itself.
const maxTried = 32

// merge joins hearsay with some nodes of one cluster, and waits until the program has been told.
func (m *Memberlist) merge(peers map[string]member, isJoining bool) error {
	defer m.reconcile(true)
	chosen, isNeeded := m.choose(peers, isJoining)
	first := chosen[:min(len(chosen), maxMet)]
	if !isNeeded {
		_ = m.joinHearsay(first, m.shortestMeeting()) // hearsay looks for those that it knows by itself
		return nil
	}
	if isJoining {
		for _, peer := range chosen {
			// The merge takes several round trips, and the other side may list this node after the first of them.
			end := m.table.expect(peer)
			defer end()
		}
	}
	err := m.joinHearsay(first, m.longestMeeting())
	if err != nil && !m.hasEnded() && len(chosen) > len(first) { // the first ones may have just crashed
		err = m.joinHearsay(chosen, m.longestMeeting())
	}
	switch {
	case err == nil:
		return nil
	case m.hasEnded():
		return errInterrupted
	}
	return errNoPackets
}

// choose returns the nodes for a merge, the most promising first. It is needed if hearsay lacks one of them or its state,
// or is alone. A Join also needs it if none of them is present, since nothing else shows that packets pass.
func (m *Memberlist) choose(peers map[string]member, isJoining bool) (chosen []member, isNeeded bool) {
	view := m.node.View()
	var present, absent []member
	for id, peer := range peers {
		switch known, isKnown := view.Get(id); {
		case !isPresent(known):
			absent = append(absent, peer)
			isNeeded = isNeeded || !isKnown || view.Len() <= 1
		case len(present) == 0:
			present = append(present, peer)
			isNeeded = isNeeded || view.Len() <= 1 || m.node.Metadata().Shared(id, uint64(known.Generation)) == nil
		}
	}
	// A Join meets the other node anyway: it can be in the view before its state and its members are.
	if len(absent) == 0 && !isJoining {
		return nil, false
	}
	if isJoining && len(present) == 0 {
		isNeeded = true
	}
	chosen = append(present, absent...)
	return chosen[:min(len(chosen), maxTried)], isNeeded
}

// meetInTurn runs in each probe interval, in which about one node of a cluster meets strangers.
func (m *Memberlist) meetInTurn() { m.meet(oneIn(m.node.View().Len())) }

// meet joins hearsay with the clusters of the strangers, if that is due, and waits until the program has been told.
func (m *Memberlist) meet(isDue bool) {
	var running sync.WaitGroup
	for _, planned := range m.strangers.plan(m.node, isDue) {
		running.Go(func() {
			defer m.strangers.remove(planned)                     // until then, a concurrent Join waits for them too
			_ = m.joinHearsay(planned.peers, m.shortestMeeting()) // the original has them anyway
		})
	}
	running.Wait()
	m.reconcile(isDue)
}

// joinHearsay holds a meeting.
func (m *Memberlist) joinHearsay(peers []member, timeout time.Duration) error {
	if len(peers) == 0 || m.hasLeft.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.running, timeout)
	defer cancel()
	var addresses []string
	for _, peer := range peers {
		address := addressOf(peer.Node)
		if m.strangers.hasSent(address) {
			m.listIfExpected(address)
		}
		m.addresses.open(address, timeout)
		addresses = append(addresses, address.String())
	}
	return m.node.Join(ctx, addresses...)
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
