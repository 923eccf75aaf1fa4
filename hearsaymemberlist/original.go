package hearsaymemberlist

import (
	"errors"
	"log"
	"maps"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
)

// hasHearsay is the bit of DelegateProtocolMax by which a node tells the original's members that it has hearsay.
const hasHearsay = 0x80

// errKeptByHearsay keeps a member out of the original.
var errKeptByHearsay = errors.New("hearsay keeps this member")

// originalConfig returns the program's configuration with the port and the hooks in it.
func (m *Memberlist) originalConfig() *memberlist.Config {
	c, h := m.conf, hooks{m.conf.Delegate, m}
	c.Transport, c.Delegate, c.Events, c.Alive, c.Conflict, c.Merge = m.port, h, h, h, h, h
	c.DelegateProtocolMax |= hasHearsay
	c.LogOutput, c.Logger = nil, log.New(lineWriter(func(line string) {
		if !strings.Contains(line, errKeptByHearsay.Error()) {
			m.log.Print(line)
		}
	}), "", 0)
	return &c
}

// table is a copy of the original's members. Those that its Members returns change while they are read.
type table struct {
	admitsAll atomic.Bool                     // the original takes members with hearsay: the mode is Both
	local     atomic.Pointer[memberlist.Node] // the original's own, which only a hook may read
	contacts  atomic.Pointer[map[netip.AddrPort]member]
	changed   chan struct{}

	mu        sync.Mutex
	listed    map[string]member         // by name
	strangers map[netip.AddrPort]member // have hearsay, and may be missing in its view
	last      member                    // of the latest NotifyAlive
}

func (t *table) init(mode Mode) {
	t.admitsAll.Store(mode == Both)
	t.contacts.Store(new(map[netip.AddrPort]member))
	t.changed, t.listed, t.strangers = make(chan struct{}, 1), map[string]member{}, map[netip.AddrPort]member{}
}

// wake makes the roster look at the members again.
func (t *table) wake() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// change runs f under the lock, and wakes the roster if f reports a change.
func (t *table) change(f func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f() {
		t.wake()
	}
}

func (t *table) read() map[string]member {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.listed)
}

// contact returns the name at an address, and whether plain memberlist runs there.
func (t *table) contact(address netip.AddrPort) (name string, isPlain bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if stranger, ok := t.strangers[address]; ok {
		return stranger.Name, false
	} else if known, ok := (*t.contacts.Load())[address]; ok {
		return known.Name, !known.hasHearsay
	}
	return "", false
}

// takeStrangers returns the addresses of up to three strangers, and forgets those that a view has.
func (t *table) takeStrangers(view *hearsay.View) (addresses []netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for address, stranger := range t.strangers {
		if known, _ := view.Get(stranger.id); isPresent(known) {
			delete(t.strangers, address)
		} else if len(addresses) < 3 {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (t *table) dropStrangers(addresses []netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, address := range addresses {
		delete(t.strangers, address)
	}
}

// hooks are the delegates of the original. It calls those about members under its lock, so they must not wait for the roster.
type hooks struct {
	memberlist.Delegate
	m *Memberlist
}

func (h hooks) NotifyJoin(n *memberlist.Node) { h.NotifyUpdate(n) }

func (h hooks) NotifyUpdate(n *memberlist.Node) {
	h.m.table.change(func() bool { h.m.table.listed[n.Name] = fromOriginal(n); return true })
}

func (h hooks) NotifyLeave(n *memberlist.Node) {
	h.m.table.change(func() bool { delete(h.m.table.listed, n.Name); return true })
}

// NotifyAlive is the only hook that learns when a member has restarted with or without hearsay.
func (h hooks) NotifyAlive(n *memberlist.Node) error {
	m, t, peer := h.m, &h.m.table, fromOriginal(n)
	if local := t.local.Load(); local != nil && m.joins.Load() > 0 && !m.hasLeft.Load() {
		h.NotifyUpdate(local) // some programs write LocalNode().Meta before Join
	}
	if n.Name == m.conf.Name && addressOf(n) == m.port.self {
		return nil // the original needs its own node. The roster asks the program
	}
	if err := m.accepts(peer); err != nil {
		return err
	}
	t.change(func() bool {
		if t.last = peer; peer.hasHearsay {
			t.strangers[addressOf(n)] = peer
		} else {
			delete(t.strangers, addressOf(n))
		}
		listed := t.listed[n.Name]
		if listed.id != peer.id || listed.hasHearsay == peer.hasHearsay {
			return false
		}
		listed.hasHearsay = peer.hasHearsay
		t.listed[n.Name] = listed
		return true
	})
	if !peer.hasHearsay && !t.admitsAll.Swap(true) {
		m.logf("ERR", "%q at %v runs plain memberlist: %s: %s", n.Name, addressOf(n), skippedStep.Problem, skippedStep.Remedy)
	}
	if !t.admitsAll.Load() {
		return errKeptByHearsay
	}
	return nil
}

// NotifyConflict leaves two nodes with hearsay to the roster, which can tell a restart from a conflict. other lacks its
// versions, but NotifyAlive has just seen them.
func (h hooks) NotifyConflict(existing, other *memberlist.Node) {
	h.m.table.mu.Lock()
	last := h.m.table.last
	h.m.table.mu.Unlock()
	if a, b := fromOriginal(existing), fromOriginal(other); h.m.conf.Conflict != nil && !(a.hasHearsay && last.hasHearsay && last.id == b.id) {
		h.m.conf.Conflict.NotifyConflict(a.Node, b.Node)
	}
}

func (h hooks) NotifyMerge(peers []*memberlist.Node) error {
	if h.m.conf.Merge == nil {
		return nil
	}
	nodes := make([]*memberlist.Node, len(peers))
	for i, peer := range peers {
		nodes[i] = fromOriginal(peer).Node
	}
	return h.m.conf.Merge.NotifyMerge(nodes)
}

// MergeRemoteState keeps the original's order: the program learns of the members, then gets the state, and then messages.
func (h hooks) MergeRemoteState(state []byte, isJoin bool) {
	if <-*h.m.gate.Load(); h.m.running.Err() != nil {
		return
	}
	if isJoin && !h.m.table.admitsAll.Load() {
		if h.m.joins.Load() > 0 {
			defer h.m.holdMessages()()
		}
		_ = h.m.meet() // Join tries again, and reports the error
	}
	h.m.reconcile()
	h.Delegate.MergeRemoteState(state, isJoin)
}

// noDelegate stands for a Config.Delegate that is nil.
type noDelegate struct{}

func (noDelegate) NodeMeta(int) []byte             { return nil }
func (noDelegate) NotifyMsg([]byte)                {}
func (noDelegate) GetBroadcasts(int, int) [][]byte { return nil }
func (noDelegate) LocalState(bool) []byte          { return nil }
func (noDelegate) MergeRemoteState([]byte, bool)   {}
