package hearsaymemberlist

import (
	"bytes"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// introductions protect the MergeDelegate of a process that has just got the address of a crashed member. Until its death is
// found, that member's cluster sends ordinary datagrams there, and hearsay would merge with it.
//
// So in its first probe intervals, a node asks each unknown sender: "do you know me?". A member of its own cluster does,
// also after a restart. A sender that says no stays out. One that does not answer is an agent or an older bridge, and gets in.
// The type is safe for concurrent use.
type introductions struct {
	endAt    time.Time     // zero if the node asks nobody
	patience time.Duration // for an answer

	mu      sync.Mutex
	senders map[netip.AddrPort]introduction
}

// introduction is the question to one sender.
type introduction struct {
	askedAt time.Time
	answer  answer
}

// A packet of an introduction has introductionMark, its kind, and the digest of the ID of the node that asks.
const (
	introductionMark = "\xe7Intro"
	kindQuestion     = '?'
	kindYes          = 'y'
	kindNo           = 'n'
)

const (
	// introductionIntervals is the number of probe intervals in which a node asks. A death is found long before their end.
	introductionIntervals = 60
	// maxIntroductions limits the senders that a node remembers. Further ones wait.
	maxIntroductions = 1024
)

func introductionPacket(kind byte, asker digest) []byte {
	return slices.Concat([]byte(introductionMark), []byte{kind}, asker[:])
}

// cutIntroduction returns the parts of a packet, and reports whether it belongs to an introduction.
func cutIntroduction(packet []byte) (kind byte, asker digest, ok bool) {
	rest, isMarked := bytes.CutPrefix(packet, []byte(introductionMark))
	if !isMarked || len(rest) != 1+len(asker) {
		return 0, digest{}, false
	}
	return rest[0], digest(rest[1:]), true
}

// begin makes the node ask from now on. It must be called before the first datagram.
func (i *introductions) begin(probeInterval time.Duration) {
	i.endAt = time.Now().Add(introductionIntervals * probeInterval)
	i.patience = probeInterval
	i.senders = map[netip.AddrPort]introduction{}
}

func (i *introductions) areOver() bool { return !time.Now().Before(i.endAt) }

// noteSender notes a datagram from an unknown address, and reports whether it may pass.
func (i *introductions) noteSender(from netip.AddrPort) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	sender, wasAsked := i.senders[from]
	if !wasAsked {
		if len(i.senders) < maxIntroductions {
			i.senders[from] = introduction{askedAt: time.Now()}
		}
		return false
	}
	if sender.answer == answerOpen {
		return time.Since(sender.askedAt) >= i.patience
	}
	return sender.answer == answerYes
}

// noteAnswer notes the answer of a sender that was asked.
func (i *introductions) noteAnswer(from netip.AddrPort, a answer) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if sender, wasAsked := i.senders[from]; wasAsked {
		sender.answer = a
		i.senders[from] = sender
	}
}

// receiveIntroduction answers a question, or notes an answer.
func (m *Memberlist) receiveIntroduction(kind byte, asker digest, from netip.AddrPort) {
	switch {
	case kind == kindQuestion && m.acceptsHailOf(asker):
		m.sendIntroduction(kindYes, asker, from)
	case kind == kindQuestion:
		m.sendIntroduction(kindNo, asker, from)
	case asker != m.ownDigest(): // the answer is for the process before
	case kind == kindYes:
		m.introductions.noteAnswer(from, answerYes)
	case kind == kindNo:
		m.introductions.noteAnswer(from, answerNo)
	}
}

// sendIntroduction sends a packet. If it is lost, the next datagram causes another question.
func (m *Memberlist) sendIntroduction(kind byte, asker digest, to netip.AddrPort) {
	_ = m.port.send(introductionPacket(kind, asker), memberlist.Address{Addr: to.String(), Name: m.table.contact(to).name})
}
