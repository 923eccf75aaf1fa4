package hearsaymemberlist

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The original gossips, exchanges state and pings with the members that it lists. This file does the same with the others,
// all of which have hearsay. Each loop draws from all members and skips the listed ones, so that each gets its share.

// A message of the bridge begins with messageMark and a kind, and continues with fields.
const (
	messageMark = "\xe7hearsay"
	kindGossip  = 'g' // each field is a message of the program
	kindPush    = 'p' // the sender's name, and then its state instead of further fields
	kindReply   = 'r' // the same, in return
)

var ping = hearsay.NewMethod[wire.Empty, wire.BytesValue]("memberlist/ping")

func appendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(size)
	return b[n:end:end], b[end:], true
}

// holdMessages makes received messages wait until release is called.
func (m *Memberlist) holdMessages() (release func()) {
	gate := make(chan struct{})
	m.gate.Store(&gate)
	return func() { close(gate) }
}

func (h hooks) NotifyMsg(message []byte) {
	if <-*h.m.gate.Load(); h.m.running.Err() != nil {
		return
	}
	body, isOurs := bytes.CutPrefix(message, []byte(messageMark))
	if !isOurs || len(body) == 0 {
		h.Delegate.NotifyMsg(message)
		return
	}
	switch field, rest, ok := cutField(body[1:]); body[0] {
	case kindGossip:
		for ; ok; field, rest, ok = cutField(rest) {
			h.Delegate.NotifyMsg(field)
		}
	case kindPush, kindReply:
		list := *h.m.roster.list.Load()
		i := slices.IndexFunc(list, func(peer member) bool { return ok && peer.Name == string(field) })
		if i >= 0 && body[0] == kindPush {
			h.m.sendState(list[i], kindReply)
		}
		if len(rest) > 0 {
			h.Delegate.MergeRemoteState(rest, false)
		}
	}
}

// gossip sends the program's broadcasts. It asks for them with the limit of the original, and keeps that one's order.
func (m *Memberlist) gossip() {
	const header, overhead, encryption = 2, 3, 29
	limit := m.conf.UDPBufferSize - header
	if m.conf.Label != "" {
		limit -= header + len(m.conf.Label)
	}
	if m.keys.derived != nil && m.conf.GossipVerifyOutgoing {
		limit -= encryption
	}
	for _, peer := range m.draw(m.conf.GossipNodes) {
		packet := append([]byte(messageMark), kindGossip)
		for _, message := range slices.Backward(m.conf.Delegate.GetBroadcasts(overhead, limit)) {
			if len(packet)+overhead+len(message) <= limit {
				packet = appendField(packet, message)
			} else { // the mark takes its room
				m.logFailure("gossip", peer, m.SendBestEffort(peer.Node, message))
			}
		}
		if len(packet) > len(messageMark)+1 {
			m.logFailure("gossip", peer, m.SendBestEffort(peer.Node, packet))
		}
	}
}

// pushPull exchanges the program's state. Above 32 members, where that state is larger, it skips more and more turns.
func (m *Memberlist) pushPull() {
	count := 1
	if nodes := m.forkSetting("PushPullNodes"); nodes.IsValid() {
		count = max(1, int(nodes.Int()))
	}
	if m.turns++; m.turns%(1+bits.Len(uint(max(len(*m.roster.list.Load())-1, 0)/32))) == 0 {
		for _, peer := range m.draw(count) {
			m.sendState(peer, kindPush)
		}
	}
}

func (m *Memberlist) sendState(to member, kind byte) {
	message := appendField(append([]byte(messageMark), kind), []byte(m.conf.Name))
	m.logFailure("state", to, m.SendReliable(to.Node, append(message, m.conf.Delegate.LocalState(false)...)))
}

// visit pings one member for the PingDelegate. If the original should list the member, it joins that one instead: after
// the mode Alone or a split, nothing else would tell it, and plain memberlist would see only a part of the cluster.
func (m *Memberlist) visit() {
	list := *m.roster.list.Load()
	if len(list) == 0 || m.hasLeft.Load() {
		return
	}
	switch peer := list[rand.N(len(list))]; {
	case peer.isListed:
	case m.table.admitsAll.Load() && (peer.mode() == Both || slices.ContainsFunc(list, func(p member) bool { return !p.hasHearsay })):
		address := peer.Address()
		if !strings.Contains(peer.Name, "/") {
			address = peer.Name + "/" + address // for RequireNodeNames
		}
		_, _ = m.original.Join([]string{address}) // it logs what fails
	case m.conf.Ping != nil:
		ctx, cancel := context.WithTimeout(m.running, m.conf.ProbeTimeout)
		defer cancel()
		began := time.Now()
		if payload, err := ping.Call(ctx, m.node, peer.id, nil); err == nil {
			m.conf.Ping.NotifyPingComplete(peer.Node, time.Since(began), payload.Value)
		}
	}
}

func (m *Memberlist) answerPing(context.Context, *wire.Empty) (*wire.BytesValue, error) {
	return &wire.BytesValue{Value: m.conf.Ping.AckPayload()}, nil
}

// draw draws some of the other members at random, and returns those that the original does not list.
func (m *Memberlist) draw(count int) []member {
	list := *m.roster.list.Load()
	if count <= 0 || !slices.ContainsFunc(list, func(peer member) bool { return !peer.isListed }) {
		return nil
	}
	pool, preferred := m.selectNodes(list)
	rand.Shuffle(len(pool), func(i, j int) { pool[i], pool[j] = pool[j], pool[i] })
	if preferred.Node != nil {
		pool = slices.Insert(slices.DeleteFunc(pool, func(peer member) bool { return peer == preferred }), 0, preferred)
	}
	pool = slices.DeleteFunc(pool, func(peer member) bool { return peer.Name == m.conf.Name })
	return slices.DeleteFunc(pool[:min(count, len(pool))], func(peer member) bool { return peer.isListed })
}

// forkSetting returns a field of Config that only Grafana's fork of the original has. Without the fork, it is not valid.
func (m *Memberlist) forkSetting(name string) reflect.Value {
	return reflect.ValueOf(&m.conf).Elem().FieldByName(name)
}

// selectNodes returns a copy of list with the members that the fork's NodeSelection permits, and the one that it prefers.
func (m *Memberlist) selectNodes(list []member) (pool []member, preferred member) {
	delegate := m.forkSetting("NodeSelection")
	if !delegate.IsValid() || delegate.IsNil() {
		return slices.Clone(list), member{}
	}
	method, byName := delegate.MethodByName("SelectNodes"), map[string]member{}
	states := reflect.MakeSlice(method.Type().In(0), len(list), len(list))
	for i, peer := range list {
		states.Index(i).Set(reflect.New(states.Type().Elem().Elem()))
		states.Index(i).Elem().FieldByName("Node").Set(reflect.ValueOf(*peer.Node))
		byName[peer.Name] = peer
	}
	memberOf := func(state reflect.Value) member {
		return byName[state.Elem().FieldByName("Node").Interface().(memberlist.Node).Name]
	}
	results := method.Call([]reflect.Value{states})
	for _, state := range results[0].Seq2() {
		pool = append(pool, memberOf(state))
	}
	if !results[1].IsNil() {
		preferred = memberOf(results[1])
	}
	return pool, preferred
}
