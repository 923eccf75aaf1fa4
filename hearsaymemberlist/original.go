package hearsaymemberlist

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const hearsayBit = 0x80 // in DelegateProtocolMax: the node has hearsay
var errKeptByHearsay = errors.New("hearsay keeps this member")

// table is what the original has told its hooks. The nodes that its Members returns change while they are read.
type table struct {
	listed    sync.Map                        // its members: name → member
	contacts  sync.Map                        // the latest word about an address: netip.AddrPort → contact
	strangers sync.Map                        // those with hearsay that it has heard of lately: ID → address
	local     atomic.Pointer[memberlist.Node] // its own node, which only a hook may read
}

type contact struct {
	name    string
	isPlain bool
}

func (t *table) contact(address netip.AddrPort) contact {
	value, _ := t.contacts.Load(address)
	known, _ := value.(contact)
	return known
}

// startOriginal starts the original with the port and the hooks, and derives hearsay's keys from its keyring.
func (m *Memberlist) startOriginal() (err error) {
	c, h := *m.conf, hooks{cmp.Or(m.conf.Delegate, memberlist.Delegate(noDelegate{})), m}
	if m.delegate, c.Transport, c.Delegate, c.Events, c.Alive, c.Conflict = h.Delegate, m.port, h, h, h, h; c.Ping != nil {
		c.Ping = h
	}
	c.DelegateProtocolMax, c.DeadNodeReclaimTime = c.DelegateProtocolMax|hearsayBit, 1                            // or it refuses a new address for minutes
	c.ProbeInterval, c.ProbeTimeout = cmp.Or(c.ProbeInterval, time.Second), cmp.Or(c.ProbeTimeout, time.Second/2) // with 0, its Ping fails at once
	c.LogOutput, c.Logger = nil, log.New(lineWriter(func(line string) {
		if !strings.Contains(line, errKeptByHearsay.Error()) {
			m.log.Print(line)
		}
	}), "", 0)
	if m.original, err = memberlist.Create(&c); err != nil {
		return err
	}
	m.table.local.Store(m.LocalNode())
	if m.conf.Keyring = c.Keyring; c.EncryptionEnabled() {
		m.keys = new(udp.Keyring)
		m.followKeys()
	}
	return nil
}

// followKeys makes hearsay's keys those of the original, which reports no changes. It reports false if that has got its
// first key after the start: hearsay cannot begin to encrypt then, and must not continue in plaintext.
func (m *Memberlist) followKeys() bool {
	if m.keys == nil {
		return !m.conf.EncryptionEnabled()
	}
	all, derived := m.conf.Keyring.GetKeys(), []udp.Key{}
	for i, key := range all {
		if i < 2 || len(all)-i <= udp.MaxKeys-2 { // the keys of a rotation are among these
			derived = append(derived, sha256.Sum256(append([]byte("hearsay-memberlist"), key...))) // no key serves two ciphers
		}
	}
	return len(derived) > 0 && m.keys.Replace(derived[0], derived[1:]...) == nil
}

// admit keeps hearsay's datagrams from plain memberlist, which would log an error for each.
func (m *Memberlist) admit(peer netip.AddrPort, isSender bool) (name string, ok bool) {
	if isSender {
		m.roster.reprieves.noteDatagram(peer)
	}
	known := m.table.contact(peer)
	if isSender && known.isPlain { // the word was about the process before
		m.table.contacts.Store(peer, contact{name: known.name})
		m.roster.wake(known.name)
	}
	return known.name, m.followKeys() && (isSender || !known.isPlain)
}

// meet joins hearsay with up to three strangers, if that is due: for a Join, and otherwise for about one node of a cluster in
// each probe interval. In the mode Alone, nothing else merges two clusters. It then waits longer, and a failure is that of Join.
func (m *Memberlist) meet(isDue bool) {
	view, addresses, isNeeded, isJoin := m.node.View(), []string{}, false, m.joins.Load() > 0
	for id, address := range m.table.strangers.Range {
		// The other node of a Join can be in the view before its state and its members are.
		if known, isKnown := view.Get(id.(string)); m.hasLeft.Load() || isKnown && !isDue && !isJoin || isPresent(known) && (!isJoin || len(addresses) > 0) {
			m.table.strangers.Delete(id)
		} else if isDue && len(addresses) < 3 {
			addresses, isNeeded = append(addresses, address.(string)), isNeeded || !m.isBoth.Load() && (!isKnown || view.Len() <= 1)
			defer m.table.strangers.Delete(id) // until then, a concurrent Join waits for them too
		}
	}
	ctx, cancel := context.WithTimeout(m.running, max(m.conf.ProbeTimeout, time.Second, map[bool]time.Duration{true: m.conf.TCPTimeout}[isNeeded]))
	defer cancel()
	if len(addresses) > 0 && m.node.Join(ctx, addresses...) != nil && isNeeded {
		m.unmet.Add(1)
	}
	m.reconcile(isDue)
}

// hooks are the delegates of the original. It calls those about members under its lock, so they must not wait for the roster.
type hooks struct {
	memberlist.Delegate
	m *Memberlist
}

// NotifyLeave lets a shown member that is dead for hearsay go by the Ping for a while: the verdict can overtake the news of its return.
func (h hooks) NotifyLeave(n *memberlist.Node) {
	dropped := fromOriginal(n)
	dropped.isDropped = true
	h.list(dropped)
	time.AfterFunc(3*h.m.conf.ProbeInterval, func() { h.m.table.listed.CompareAndDelete(dropped.Name, dropped); h.m.roster.wake(dropped.Name) })
}

func (h hooks) list(m member)                   { h.m.table.listed.Store(m.Name, m); h.m.roster.wake(m.Name) }
func (h hooks) NotifyJoin(n *memberlist.Node)   { h.list(fromOriginal(n)) }
func (h hooks) NotifyUpdate(n *memberlist.Node) { h.list(fromOriginal(n)) }
func (h hooks) AckPayload() []byte              { return h.m.conf.Ping.AckPayload() }

func (h hooks) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	h.m.conf.Ping.NotifyPingComplete(n, rtt, payload) // the tests of serf replace it after Create
}

// NotifyAlive is the only hook that learns when a member has restarted with or without hearsay.
func (h hooks) NotifyAlive(n *memberlist.Node) error {
	m, peer, address, isPlain := h.m, fromOriginal(n), addressOf(n), n.DMax&hearsayBit == 0
	if local := m.table.local.Load(); local != nil && m.joins.Load() > 0 && !m.hasLeft.Load() {
		h.NotifyUpdate(local) // some programs write LocalNode().Meta before Join
	}
	if n.Name == m.conf.Name && address == m.port.self {
		return nil // the original needs its own node. The roster asks the program
	} else if err := m.accepts(peer); err != nil {
		return err
	}
	m.table.contacts.Store(address, contact{n.Name, isPlain})
	if m.roster.wake(n.Name); !isPlain {
		m.table.strangers.Store(peer.id, address.String())
	} else if !m.isBoth.Swap(true) {
		m.logf("ERR", "%q at %v runs plain memberlist: %s: %s", n.Name, address, skippedStep.Problem, skippedStep.Remedy)
		m.roster.wake(m.conf.Name)
	}
	if !m.isBoth.Load() {
		return errKeptByHearsay
	}
	return nil
}

// NotifyConflict leaves two nodes with hearsay to the roster, which can tell a restart from a conflict.
func (h hooks) NotifyConflict(existing, other *memberlist.Node) {
	if t := &h.m.table; h.m.conf.Conflict != nil && (t.contact(addressOf(existing)).isPlain || t.contact(addressOf(other)).isPlain) {
		h.m.conf.Conflict.NotifyConflict(fromOriginal(existing).Node, fromOriginal(other).Node)
	}
}

type noDelegate struct{} // stands for a Config.Delegate that is nil

func (noDelegate) NodeMeta(int) []byte             { return nil }
func (noDelegate) NotifyMsg([]byte)                {}
func (noDelegate) GetBroadcasts(int, int) [][]byte { return nil }
func (noDelegate) LocalState(bool) []byte          { return nil }
func (noDelegate) MergeRemoteState([]byte, bool)   {}
