package hearsaymemberlist

import (
	"context"
	"math/bits"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// The original gossips, exchanges state and pings with the members that it lists. This file does the same with the others,
// all of which have hearsay. Each loop draws from all members and skips the listed ones, so that each gets its share.
const (
	gossipMark = "\xe7hearsayg"    // fields follow, each a message of the program
	pushMark   = "\xe7hearsayp"    // the sender's name follows as a field, and then the program's state
	replyMark  = "\xe7hearsayr"    // the same, in return
	pingMethod = "memberlist/ping" // a call of hearsay, whose response is the AckPayload
)

// MergeRemoteState keeps the original's order: the program learns of the members, then gets the state, and then messages.
func (h hooks) MergeRemoteState(state []byte, isJoin bool) {
	<-h.m.created
	if isJoin {
		defer h.m.holds.noteState()
	} else {
		h.m.holds.wait()
	}
	if h.m.running.Err() != nil {
		return
	}
	// One meeting must do: each can take until its timeout. In the mode Alone, NotifyMerge has held it.
	if isJoin && h.m.mode() == Both && h.m.strangers.awaitsFirstMeeting() {
		held := h.m.holds.begin()
		defer held.end()
		h.m.meet(true)
	}
	h.m.reconcile(false)
	h.Delegate.MergeRemoteState(state, isJoin)
}

// NotifyMsg unpacks the messages of the bridge, and passes all others on as they are.
func (h hooks) NotifyMsg(message []byte) {
	<-h.m.created
	h.m.holds.wait()
	if h.m.running.Err() != nil {
		return
	}
	mark := string(message[:min(len(message), len(gossipMark))])
	body := message[len(mark):]
	switch mark {
	case gossipMark:
		h.receiveGossip(body)
	case pushMark, replyMark:
		h.receiveState(body, mark)
	default:
		h.Delegate.NotifyMsg(message)
	}
}

// receiveGossip gives each broadcast of a packet to the program.
func (h hooks) receiveGossip(body []byte) {
	for {
		message, rest, ok := cutField(body)
		if !ok {
			return
		}
		h.Delegate.NotifyMsg(message)
		body = rest
	}
}

// receiveState gives a member's state to the program, and answers a push with the program's own.
func (h hooks) receiveState(body []byte, mark string) {
	name, state, ok := cutField(body)
	if !ok {
		return
	}
	if sender, isMember := h.m.roster.member(string(name)); isMember && mark == pushMark {
		h.m.sendState(sender, replyMark)
	}
	if len(state) > 0 {
		h.Delegate.MergeRemoteState(state, false)
	}
}

// gossipLimit returns the room that the original offers for the broadcasts of one packet.
func (m *Memberlist) gossipLimit() int {
	const packetHeader, labelHeader, encryption = 2, 2, 29
	limit := m.conf.UDPBufferSize - packetHeader
	if m.conf.Label != "" {
		limit -= labelHeader + len(m.conf.Label)
	}
	if m.keys != nil && m.conf.GossipVerifyOutgoing {
		limit -= encryption
	}
	return limit
}

// gossip sends the program's broadcasts. It asks for them with the limit of the original, and keeps that one's order.
func (m *Memberlist) gossip() {
	const overhead = 3 // of each broadcast
	limit := m.gossipLimit()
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
	others := max(m.NumMembers()-1, 0)
	doublings := bits.Len(uint(others / 32))
	if !oneIn(1 + doublings) {
		return
	}
	for _, peer := range m.draw(pushPullNodes(m.conf)) {
		m.sendState(peer, pushMark)
	}
}

// sendState sends the program's state, as a push or as a reply.
func (m *Memberlist) sendState(to member, mark string) {
	header := appendField([]byte(mark), []byte(m.conf.Name))
	m.send(m.SendReliable, to, append(header, m.delegate.LocalState(false)...))
}

// send sends a message with a method of the original, and logs a failure.
func (m *Memberlist) send(method func(*memberlist.Node, []byte) error, to member, message []byte) {
	if err := method(to.Node, message); err != nil && m.running.Err() == nil {
		m.logf("ERR", "failed to send to %q at %v: %v", to.Name, to.Address(), err)
	}
}

// pingForDelegate measures the round trip to a random member, for the PingDelegate.
func (m *Memberlist) pingForDelegate() {
	if m.hasEnded() || m.conf.Ping == nil || !m.roster.hasUnlisted() {
		return
	}
	all := m.roster.members()
	if len(all) == 0 || all[0].isListed {
		return
	}
	peer := all[0]
	ctx, cancel := context.WithTimeout(m.running, m.conf.ProbeTimeout)
	defer cancel()
	began := time.Now()
	answers, err := m.node.Call(ctx, pingMethod, nil, peer.id)
	if err == nil {
		m.conf.Ping.NotifyPingComplete(peer.Node, time.Since(began), answers[0].Response)
	}
}

// answerPing handles pingMethod.
func (m *Memberlist) answerPing(context.Context, []byte) ([]byte, error) {
	return m.conf.Ping.AckPayload(), nil
}

// draw draws some of the other members at random, and returns those that the original does not list.
func (m *Memberlist) draw(count int) []member {
	if count <= 0 || !m.roster.hasUnlisted() {
		return nil
	}
	pool := applyNodeSelection(m.conf, m.roster.members())
	pool = slices.DeleteFunc(pool, func(peer member) bool { return peer.Name == m.conf.Name })
	drawn := pool[:min(count, len(pool))]
	return slices.DeleteFunc(drawn, func(peer member) bool { return peer.isListed })
}
