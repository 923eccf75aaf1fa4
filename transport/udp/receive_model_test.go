package udp

import (
	"bytes"
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/frame"
)

// replayWindow is the number of datagrams in which a late datagram is still accepted
// (docs/internals/formats.md).
const replayWindow = 960

// receiveModel contains a receiver, members that send to it, and a simple model of
// which datagrams the receiver must accept.
type receiveModel struct {
	keys     *Keyring
	receiver *receiver
	members  []*member
	sent     []sentDatagram
	sequence uint32

	highest  map[uint64]uint64 // the highest accepted counter of each session
	accepted map[int]bool      // by index in sent
}

// member is a sender with a keyring of its own.
type member struct {
	keys   *Keyring
	format frame.Format
}

func newMember(keys *Keyring) *member {
	return &member{keys, formatOf(transporttest.LocalNode("b"), keys)}
}

type sentDatagram struct {
	bytes    []byte
	key      KeyID
	session  uint64
	counter  uint64
	sequence uint32
}

// restartReceiver replaces the receiver by one that has seen no datagram.
func (m *receiveModel) restartReceiver(t rapid.TB) {
	m.receiver = newReceiver(t, formatOf(transporttest.LocalNode("a"), m.keys))
	m.highest, m.accepted = map[uint64]uint64{}, map[int]bool{}
}

// send makes a member seal an envelope. docs/internals/formats.md has the offsets of the header.
func (m *receiveModel) send(from *member) {
	m.sequence++
	envelope := transporttest.ProbeEnvelope("b", m.sequence)
	datagram := from.format.Finish(envelope.AppendTo(from.format.Begin(nil, 1)))
	session, counter := binary.LittleEndian.Uint64(datagram[6:]), binary.LittleEndian.Uint64(datagram[14:])
	m.sent = append(m.sent, sentDatagram{datagram, from.keys.Primary(), session, counter, m.sequence})
}

// want returns whether the receiver must accept a datagram now, or the cause to drop
// it.
func (m *receiveModel) want(at int) (cause transport.DropCause, isAccepted bool) {
	d := &m.sent[at]
	highest := m.highest[d.session]
	switch {
	case m.accepted[at], highest >= d.counter && highest-d.counter >= replayWindow:
		return transport.DropReplayed, false
	case m.keys.current.Load().Find(d.key) == nil:
		return transport.DropUnauthenticated, false
	}
	m.accepted[at] = true
	m.highest[d.session] = max(highest, d.counter)
	return 0, true
}

// receive passes a datagram to the receiver and compares the result with the model.
func (m *receiveModel) receive(t *rapid.T, at int) {
	cause, isAccepted := m.want(at)
	before := m.receiver.dropped(cause)
	in, ok := m.receiver.feed(m.sent[at].bytes)
	switch {
	case ok != isAccepted:
		t.Fatalf("datagram %d of %d accepted: %v, want %v (%v)", at, len(m.sent), ok, isAccepted, cause)
	case ok && in.Envelope.Sequence != m.sent[at].sequence:
		t.Fatalf("datagram %d arrived as %d", m.sent[at].sequence, in.Envelope.Sequence)
	case !ok && m.receiver.dropped(cause) != before+1:
		t.Fatalf("datagram %d was not counted as %v: %+v", at, cause, m.receiver.node.inbox.Stats())
	}
}

// Datagrams arrive late, repeatedly, changed and truncated, while keys change and nodes
// restart. The receiver must accept each datagram once if it has the key and the
// datagram is within the replay window. It must accept nothing else.
func TestReceiverAgainstModel(t *testing.T) {
	testenv.Slow(t)
	property.Check(t, checkReceiver)
}

// FuzzReceiverAgainstModel lets the fuzzer choose the steps.
func FuzzReceiverAgainstModel(f *testing.F) { f.Fuzz(rapid.MakeFuzz(checkReceiver)) }

func checkReceiver(t *rapid.T) {
	keys := []Key{testKey(1), testKey(2), testKey(3)}
	m := &receiveModel{keys: keyringOf(keys[0])}
	m.restartReceiver(t)
	keyrings := []*Keyring{keyringOf(keys[0]), keyringOf(keys[0]), keyringOf(keys[1])}
	for _, keyring := range keyrings {
		m.members = append(m.members, newMember(keyring))
	}
	t.Repeat(map[string]func(*rapid.T){
		"send": func(r *rapid.T) {
			for range rapid.SampledFrom([]int{1, 1, 5, replayWindow}).Draw(r, "count") {
				m.send(rapid.SampledFrom(m.members).Draw(r, "member"))
			}
		},
		"receive": func(r *rapid.T) {
			if len(m.sent) > 0 {
				m.receive(r, rapid.IntRange(0, len(m.sent)-1).Draw(r, "at"))
			}
		},
		"receive in order": func(r *rapid.T) {
			for at := max(0, len(m.sent)-20); at < len(m.sent); at++ {
				m.receive(r, at)
			}
		},
		"forge": func(r *rapid.T) {
			if len(m.sent) == 0 {
				return
			}
			datagram := bytes.Clone(rapid.SampledFrom(m.sent).Draw(r, "of").bytes)
			datagram[rapid.IntRange(0, len(datagram)-1).Draw(r, "at")] ^= rapid.ByteRange(1, 255).Draw(r, "change")
			datagram = datagram[:len(datagram)-rapid.SampledFrom([]int{0, 0, 1, 30}).Draw(r, "cut")]
			if in, ok := m.receiver.feed(datagram); ok {
				r.Fatalf("a forged datagram was accepted: %+v", in)
			}
		},
		"change keys": func(r *rapid.T) {
			key := rapid.SampledFrom(keys).Draw(r, "key")
			keyring := rapid.SampledFrom(append(keyrings, m.keys)).Draw(r, "keyring")
			switch id, err := keyring.Add(key); rapid.IntRange(0, 2).Draw(r, "step") {
			case 0:
				if err != nil {
					r.Fatal(err)
				}
			case 1:
				_ = keyring.Use(id)
			case 2:
				_ = keyring.Remove(id) // fails for the primary key
			}
		},
		"restart a member": func(r *rapid.T) {
			i := rapid.IntRange(0, 2).Draw(r, "member")
			m.members[i] = newMember(keyrings[i])
		},
		"restart the receiver": func(*rapid.T) { m.restartReceiver(t) },
	})
}
