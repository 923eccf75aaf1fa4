package hearsaymemberlist

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// This file is the one place of admission. It keeps hearsay from letting in what the original would keep out:
//
//   - admitJoin decides whether two clusters merge, on both sides of a Join.
//   - admitMember decides whether a process may be a member, whichever protocol has found it.
//   - admitUpdate asks it about this node, before new Meta is published.
//   - admitNews decides whether the original may tell of a process.
//   - admitOutgoing and admitIncoming decide about hearsay's datagrams, so that it does not merge clusters without a Join.
//
// hearsay keeps contacting the addresses of dead members, which heals a split. But such an address may now belong to a
// process that has not called Join, or to another cluster. So these datagrams travel as hails. A hail names its sender,
// and only a node that knows the sender as a member, live or dead, accepts it. A node with Seeds has replaced Join by
// hearsay's own rules: it sends no hail, and accepts each.
//
// Before a death is found, introductions do the same for a node with a MergeDelegate.

// hailMark begins a hail. The digest of the sender's ID and the datagram follow.
const hailMark = "\xe7Hail"

// answerTime is how long a datagram from the address of a dead member gets ordinary answers. Its sender may be joining
// by Seeds, or be a version without hails.
const answerTime = 2 * time.Second

// A program's transport may dial for each packet, and so wait for a vanished host while live ones need it. There, only one
// in sparseHails is sent to an address that has been abandoned for eagerHailTime.
const (
	eagerHailTime = 20 * time.Second
	sparseHails   = 4
)

// admitJoin decides about a Join. peers are the nodes that the original of the other side has.
func (m *Memberlist) admitJoin(peers []*memberlist.Node) error {
	err := m.checkJoin(peers)
	if err != nil {
		// The other side may have agreed. Its hearsay then tries to join until its own timeout.
		m.addresses.bar(peers, 2*m.longestMeeting())
		return err
	}
	m.addresses.invite(peers, m.longestMeeting())
	return nil
}

// checkJoin compares the versions of both clusters, and asks the MergeDelegate.
func (m *Memberlist) checkJoin(peers []*memberlist.Node) error {
	live := []*memberlist.Node{m.ownVersions()}
	for _, peer := range peers {
		if peer.State == memberlist.StateAlive {
			live = append(live, peer)
		}
	}
	if err := checkVersions(append(live, m.Members()...)...); err != nil {
		return err
	}
	if m.conf.Merge == nil {
		return nil
	}
	return m.conf.Merge.NotifyMerge(peers)
}

// admitNews decides about the original's news of a live process. In the mode Alone, only a Join brings news of nodes with
// hearsay. Their original has nobody to gossip with, so its first announcement can leave with a Ping to any address.
func (m *Memberlist) admitNews(peer member, isPlain bool) error {
	if m.mode() == Alone && !isPlain && !m.addresses.isInvited(addressOf(peer.Node)) {
		return errKeptByHearsay
	}
	if err := m.admitMember(peer); err != nil {
		return err
	}
	m.addresses.unbar(addressOf(peer.Node))
	return nil
}

// admitMember decides about a process, when it is new or has changed.
func (m *Memberlist) admitMember(claim member) error {
	if err := m.conf.IPAllowed(claim.Addr); err != nil {
		return err
	}
	if isSelf := claim.id == idOf(m.conf.Name, m.port.self); !isSelf {
		if err := checkVersions(m.ownVersions(), claim.Node); err != nil {
			return err
		}
	}
	if m.conf.Alive == nil {
		return nil
	}
	m.aliveMu.Lock()
	defer m.aliveMu.Unlock()
	return m.conf.Alive.NotifyAlive(claim.Node)
}

// admitUpdate decides about this node with the Meta that the program has now.
func (m *Memberlist) admitUpdate() error {
	self := m.table.listing(m.conf.Name)
	if m.conf.Alive == nil || self.word != originalListed {
		return nil
	}
	updated := fromOriginal(self.Node)
	updated.Meta = m.delegate.NodeMeta(memberlist.MetaMaxSize)
	return m.admitMember(updated)
}

// ownVersions returns what checkVersions needs of this node.
func (m *Memberlist) ownVersions() *memberlist.Node {
	c := m.conf
	return &memberlist.Node{Name: c.Name, DMin: c.DelegateProtocolMin, DMax: c.DelegateProtocolMax, DCur: c.DelegateProtocolVersion}
}

// checkVersions fails unless all nodes understand the version of the program's messages that each speaks. The original
// cannot check that, because hearsayBit raises the DMax that it sees. There must be a node.
func checkVersions(nodes ...*memberlist.Node) error {
	bySpoken := func(a, b *memberlist.Node) int { return cmp.Compare(a.DCur, b.DCur) }
	for _, speaker := range []*memberlist.Node{slices.MinFunc(nodes, bySpoken), slices.MaxFunc(nodes, bySpoken)} {
		for _, n := range nodes {
			if speaker.DCur < n.DMin || speaker.DCur > n.DMax {
				return fmt.Errorf("the delegate protocol versions are incompatible: %q speaks %d, and %q understands %d to %d: "+
					"choose a DelegateProtocolVersion that all nodes understand", speaker.Name, speaker.DCur, n.Name, n.DMin, n.DMax)
			}
		}
	}
	return nil
}

// admitOutgoing implements gatekeeper.
func (m *Memberlist) admitOutgoing(datagram []byte, to netip.AddrPort) (packet []byte, name string) {
	known := m.table.contact(to)
	abandonedFor, isAbandoned := m.addresses.abandonedFor(to)
	isSafe := m.followKeys()
	switch {
	case !isSafe:
		return nil, ""
	case known.isPlain: // it would log an error for each
		return nil, ""
	case m.hasSeeds || !isAbandoned:
		return datagram, known.name
	case abandonedFor > eagerHailTime && !m.port.isDefault() && !oneIn(sparseHails):
		return nil, ""
	}
	sender := m.ownDigest()
	return slices.Concat([]byte(hailMark), sender[:], datagram), known.name
}

// admitIncoming implements gatekeeper.
func (m *Memberlist) admitIncoming(packet []byte, from netip.AddrPort) (datagram []byte) {
	if kind, asker, ok := cutIntroduction(packet); ok {
		m.receiveIntroduction(kind, asker, from)
		return nil
	}
	sender, datagram, isHail := cutHail(packet)
	switch {
	case m.addresses.isBarred(from):
		return nil
	case isHail && !m.acceptsHailOf(sender):
		return nil
	case !isHail && m.needsIntroduction(from):
		mayPass := m.introductions.noteSender(from)
		if !mayPass {
			m.sendIntroduction(kindQuestion, m.ownDigest(), from)
			return nil
		}
	}

	m.addresses.open(from, answerTime)
	m.roster.reprieves.noteDatagram(from)
	m.strangers.noteSender(from)
	m.listIfExpected(from)
	if known := m.table.contact(from); known.isPlain { // that was the process before
		m.table.setContact(from, contact{name: known.name})
		m.roster.wake(known.name)
	}
	isSafe := m.followKeys()
	if !isSafe {
		return nil
	}
	return datagram
}

func (m *Memberlist) acceptsHailOf(node digest) bool { return m.hasSeeds || m.addresses.knows(node) }

// needsIntroduction reports whether the node still asks unknown senders, and neither a protocol nor an admitted Join
// has named an address.
func (m *Memberlist) needsIntroduction(from netip.AddrPort) bool {
	return !m.introductions.areOver() && !m.addresses.has(from) && !m.addresses.isInvited(from) && m.table.contact(from) == contact{}
}

func (m *Memberlist) ownDigest() digest { return digestOf(idOf(m.conf.Name, m.port.self)) }

// cutHail returns the parts of a hail. Any other packet is a datagram as it is.
func cutHail(packet []byte) (sender digest, datagram []byte, isHail bool) {
	rest, isMarked := bytes.CutPrefix(packet, []byte(hailMark))
	if !isMarked || len(rest) < len(sender) {
		return digest{}, packet, false
	}
	return digest(rest), rest[len(sender):], true
}
