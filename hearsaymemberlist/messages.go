package hearsaymemberlist

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The original gossips, exchanges state and pings with the members that it lists. This file does the same with the others,
// all of which have hearsay. Each loop draws from all members and skips the listed ones, so that each gets its share.
const (
	gossipMark = "\xe7hearsayg"    // fields follow, each a message of the program
	pushMark   = "\xe7hearsayp"    // the sender's name follows as a field, and then the program's state
	replyMark  = "\xe7hearsayr"    // the same, in return
	pingMethod = "memberlist/ping" // a call of hearsay, whose response is the AckPayload
)

func appendField(b, field []byte) []byte {
	return append(wire.AppendVarint(b, uint64(len(field))), field...)
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	field, next := wire.Bytes(b, 0) // after an error, next is negative, and no rest remains
	return field, b[min(uint(next), uint(len(b))):], next > 0
}

// holdMessages makes received messages wait until release is called, or for a limited time.
func (m *Memberlist) holdMessages(limit time.Duration) (release func()) {
	gate, release := context.WithTimeout(context.Background(), limit)
	m.gate.Store(&gate)
	return release
}

// MergeRemoteState keeps the original's order: the program learns of the members, then gets the state, and then messages.
func (h hooks) MergeRemoteState(state []byte, isJoin bool) {
	if <-(*h.m.gate.Load()).Done(); h.m.running.Err() != nil {
		return
	} else if isJoin && !h.m.isBoth.Load() {
		if h.m.joins.Load() > 0 {
			defer h.m.holdMessages(time.Second)()
		}
		h.m.meet(true)
	}
	h.m.reconcile(false)
	h.Delegate.MergeRemoteState(state, isJoin)
}

func (h hooks) NotifyMsg(message []byte) {
	if <-(*h.m.gate.Load()).Done(); h.m.running.Err() != nil {
		return
	}
	mark := message[:min(len(message), len(gossipMark))]
	switch field, rest, ok := cutField(message[len(mark):]); string(mark) {
	case gossipMark:
		for ; ok; field, rest, ok = cutField(rest) {
			h.Delegate.NotifyMsg(field)
		}
	case pushMark, replyMark:
		for _, peer := range h.m.roster.members() {
			if ok && peer.Name == string(field) && string(mark) == pushMark {
				h.m.sendState(peer, replyMark)
			}
		}
		if len(rest) > 0 {
			h.Delegate.MergeRemoteState(rest, false)
		}
	default:
		h.Delegate.NotifyMsg(message)
	}
}

// gossip sends the program's broadcasts. It asks for them with the limit of the original, and keeps that one's order.
func (m *Memberlist) gossip() {
	const header, overhead, encryption = 2, 3, 29
	limit := m.conf.UDPBufferSize - header - len(m.conf.Label) - min(len(m.conf.Label), 1)*header
	if m.keys != nil && m.conf.GossipVerifyOutgoing {
		limit -= encryption
	}
	for _, peer := range m.draw(m.conf.GossipNodes) {
		packet := []byte(gossipMark)
		for _, message := range slices.Backward(m.delegate.GetBroadcasts(overhead, limit)) {
			if len(packet)+overhead+len(message) <= limit {
				packet = appendField(packet, message)
			} else { // the mark has taken its room
				m.send(m.SendBestEffort, peer, message)
			}
		}
		if len(packet) > len(gossipMark) {
			m.send(m.SendBestEffort, peer, packet)
		}
	}
}

// pushPull exchanges the program's state. Above 32 members, where that state is large, it skips more and more turns.
func (m *Memberlist) pushPull() {
	count := 1
	if nodes := reflect.ValueOf(m.conf).Elem().FieldByName("PushPullNodes"); nodes.IsValid() { // only in Grafana's fork
		count = max(1, int(nodes.Int()))
	}
	if rand.N(1+bits.Len(uint(max(m.NumMembers()-1, 0)/32))) == 0 {
		for _, peer := range m.draw(count) {
			m.sendState(peer, pushMark)
		}
	}
}

func (m *Memberlist) sendState(to member, mark string) {
	m.send(m.SendReliable, to, append(appendField([]byte(mark), []byte(m.conf.Name)), m.delegate.LocalState(false)...))
}

func (m *Memberlist) send(method func(*memberlist.Node, []byte) error, to member, message []byte) {
	if err := method(to.Node, message); err != nil && m.running.Err() == nil {
		m.logf("ERR", "failed to send to %q at %v: %v", to.Name, to.Address(), err)
	}
}

// visit pings one member for the PingDelegate. It also joins a member that the original should list, about once for all that
// it lists: after the mode Alone or a split, nothing else would tell it, and plain memberlist would see a part of the cluster.
// After a skipped step it joins all in the mode Alone, which so learn of plain memberlist before they take it for dead.
func (m *Memberlist) visit() {
	all := m.roster.members()
	hasPlain := m.isBoth.Load() && slices.ContainsFunc(all, func(p member) bool { return m.table.contact(addressOf(p.Node)).isPlain })
	isTurn := rand.N(max(len(slices.DeleteFunc(slices.Clone(all), func(p member) bool { return !p.isListed })), 1)) == 0
	for i, peer := range all {
		switch {
		case m.hasLeft.Load() || m.running.Err() != nil:
		case m.isBoth.Load() && (isTurn && !peer.isListed && peer.mode == Both || hasPlain && peer.mode == Alone):
			isTurn = false
			m.joinOriginal(peer)
		case i == 0 && !peer.isListed && m.conf.Ping != nil:
			ctx, cancel := context.WithTimeout(m.running, m.conf.ProbeTimeout)
			began := time.Now()
			if answers, err := m.node.Call(ctx, pingMethod, nil, peer.id); err == nil {
				m.conf.Ping.NotifyPingComplete(peer.Node, time.Since(began), answers[0].Response)
			}
			cancel()
		}
	}
}

// joinOriginal joins a member in the original, which logs what fails. RequireNodeNames needs a name, which ends at a slash.
func (m *Memberlist) joinOriginal(peer member) {
	_, _ = m.original.Join([]string{strings.ReplaceAll(peer.Name, "/", "") + "/" + peer.Address()})
}

// draw draws some of the other members at random, and returns those that the original does not list.
func (m *Memberlist) draw(count int) []member {
	pool, selection := m.roster.members(), reflect.ValueOf(m.conf).Elem().FieldByName("NodeSelection") // only in Grafana's fork
	if selection.IsValid() && !selection.IsNil() && slices.ContainsFunc(pool, func(p member) bool { return !p.isListed }) {
		pool = selectNodes(selection.MethodByName("SelectNodes"), pool)
	}
	pool = slices.DeleteFunc(pool, func(peer member) bool { return peer.Name == m.conf.Name })
	return slices.DeleteFunc(pool[:min(max(count, 0), len(pool))], func(peer member) bool { return peer.isListed })
}

// selectNodes returns the members that the fork's method SelectNodes permits, in their order, but the preferred one first.
func selectNodes(method reflect.Value, all []member) []member {
	states := reflect.MakeSlice(method.Type().In(0), len(all), len(all))
	for i, peer := range all {
		states.Index(i).Set(reflect.New(states.Type().Elem().Elem()))
		states.Index(i).Elem().FieldByName("Node").Set(reflect.ValueOf(*peer.Node))
	}
	results, rank := method.Call([]reflect.Value{states}), map[string]int{}
	for _, selected := range results[0].Seq2() {
		rank[selected.Elem().FieldByName("Name").String()] = 1
	}
	if preferred := results[1]; !preferred.IsNil() {
		rank[preferred.Elem().FieldByName("Name").String()] = 2
	}
	slices.SortStableFunc(all, func(a, b member) int { return rank[b.Name] - rank[a.Name] })
	return slices.DeleteFunc(all, func(peer member) bool { return rank[peer.Name] == 0 })
}
