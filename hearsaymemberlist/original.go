package hearsaymemberlist

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// hearsayBit, in DelegateProtocolMax, says that a node has hearsay.
const hearsayBit = 0x80

// droppedIntervals is the number of probe intervals for which a listing has originalDropped.
const droppedIntervals = 3

// errKeptByHearsay keeps the original from listing a member in the mode Alone.
var errKeptByHearsay = errors.New("hearsay keeps this member")

// startOriginal starts the original with the port and the hooks, and derives hearsay's keys from its keyring.
func (m *Memberlist) startOriginal() (err error) {
	h := hooks{m.delegate, m}
	c := *m.conf
	c.Transport = m.port
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict = h, h, h, h, h
	if c.Ping != nil {
		c.Ping = h
	}
	c.DelegateProtocolMax |= hearsayBit
	c.DeadNodeReclaimTime = time.Nanosecond // or it refuses a new address for minutes
	// With 0 in one of these, its Ping fails at once.
	c.ProbeInterval = cmp.Or(c.ProbeInterval, time.Second)
	c.ProbeTimeout = cmp.Or(c.ProbeTimeout, time.Second/2)
	c.LogOutput = nil
	c.Logger = m.originalLogger()

	m.original, err = memberlist.Create(&c)
	if err != nil {
		return err
	}
	if m.original.NumMembers() == 0 { // LocalNode would panic
		ip := m.port.self.Addr()
		return errors.Join(fmt.Errorf("hearsaymemberlist: memberlist rejects the address of this node: add %v/%d to CIDRsAllowed, "+
			"or set an AdvertiseAddr that is allowed", ip, ip.BitLen()), m.original.Shutdown())
	}
	m.conf.Keyring = c.Keyring
	if c.EncryptionEnabled() {
		m.keys = new(udp.Keyring)
		m.followKeys()
	}
	return nil
}

// hooks are the delegates of the original. It calls those about members under its lock, so they must not wait for the roster.
type hooks struct {
	memberlist.Delegate
	m *Memberlist
}

func (h hooks) NotifyJoin(n *memberlist.Node)   { h.list(n, originalListed) }
func (h hooks) NotifyUpdate(n *memberlist.Node) { h.list(n, originalListed) }

// NotifyLeave keeps the listing for a moment, as dropped.
func (h hooks) NotifyLeave(n *memberlist.Node) {
	dropped := h.list(n, originalDropped)
	time.AfterFunc(droppedIntervals*h.m.conf.ProbeInterval, func() {
		h.m.table.removeListing(dropped)
		h.m.roster.wake(dropped.Name)
	})
}

// list passes the original's word about a node to the roster.
func (h hooks) list(n *memberlist.Node, word originalWord) listing {
	l := listing{fromOriginal(n), word}
	h.m.table.setListing(l)
	h.m.roster.wake(l.Name)
	return l
}

func (h hooks) AckPayload() []byte { return h.m.conf.Ping.AckPayload() }

func (h hooks) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	h.m.conf.Ping.NotifyPingComplete(n, rtt, payload) // the tests of serf replace it after Create
}

// NotifyMerge is called on both sides of a Join, before the other hooks. The original does not hold its lock.
// It does not say to which call of Join the nodes belong, but it counts an error against the right one.
func (h hooks) NotifyMerge(nodes []*memberlist.Node) error {
	peers := make([]*memberlist.Node, len(nodes))
	for i, n := range nodes {
		peers[i] = fromOriginal(n).Node
	}
	if err := h.m.admitJoin(peers); err != nil {
		return err
	}
	if isLeaver(nodes) && h.m.strangers.isJoining() {
		return errLeaver
	}
	h.m.strangers.noteExchange(peers)
	if h.m.mode() == Alone {
		return h.m.mergeAlone(nodes)
	}
	return nil
}

// isLeaver reports whether the other side of a Join has hearsay, has left, and names no live node. Its cluster may go on,
// because the original knows no member in the mode Alone.
func isLeaver(named []*memberlist.Node) (hasLeft bool) {
	for _, n := range named {
		if n.State == memberlist.StateAlive || n.State == memberlist.StateSuspect {
			return false
		}
		hasLeft = hasLeft || n.State == memberlist.StateLeft && n.DMax&hearsayBit != 0
	}
	return hasLeft || len(named) == 0 // after a while, it forgets itself too
}

// NotifyAlive is the only hook that learns when a member has restarted with or without hearsay.
func (h hooks) NotifyAlive(n *memberlist.Node) error {
	if h.m.isLocal(n) {
		return nil // the original needs its own node. The roster asks the program
	}
	if err := h.m.noteAlive(n); err != nil {
		return err
	}
	if h.m.mode() == Alone {
		return errKeptByHearsay
	}
	return nil
}

func (m *Memberlist) isLocal(n *memberlist.Node) bool {
	return n.Name == m.conf.Name && addressOf(n) == m.port.self
}

// noteAlive notes the original's news of another live process, if it is admitted.
func (m *Memberlist) noteAlive(n *memberlist.Node) error {
	peer, address := fromOriginal(n), addressOf(n)
	isPlain := n.DMax&hearsayBit == 0
	if err := m.admitNews(peer, isPlain); err != nil {
		return err
	}

	isNews := m.table.setContact(address, contact{name: n.Name, isPlain: isPlain})
	if isNews { // gossip repeats each message many times
		m.roster.wake(n.Name)
	}
	if isPlain {
		m.fallBackToBoth(peer)
	} else if m.mode() == Both {
		m.strangers.add(peer)
	}
	return nil
}

// fallBackToBoth ends the mode Alone, in which the node could not see a plain member.
func (m *Memberlist) fallBackToBoth(plain member) {
	wasBoth := m.isBoth.Swap(true)
	if wasBoth {
		return
	}
	m.logf("ERR", "%q at %v runs plain memberlist: %s: %s finding=%s",
		plain.Name, addressOf(plain.Node), skippedStep.Problem, skippedStep.Remedy, skippedStep.Kind)
	m.roster.wake(m.conf.Name)
}

// NotifyConflict leaves two nodes with hearsay to the roster, which can tell a restart from a conflict.
func (h hooks) NotifyConflict(existing, other *memberlist.Node) {
	hasPlain := h.m.table.isPlain(existing) || h.m.table.isPlain(other)
	if hasPlain && h.m.conf.Conflict != nil {
		h.m.conf.Conflict.NotifyConflict(fromOriginal(existing).Node, fromOriginal(other).Node)
	}
}

// noDelegate stands for a Config.Delegate that is nil.
type noDelegate struct{}

func (noDelegate) NodeMeta(int) []byte             { return nil }
func (noDelegate) NotifyMsg([]byte)                {}
func (noDelegate) GetBroadcasts(int, int) [][]byte { return nil }
func (noDelegate) LocalState(bool) []byte          { return nil }
func (noDelegate) MergeRemoteState([]byte, bool)   {}
