package udp

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/transport"
)

// queueModel contains a sendQueue, and the datagrams that must wait in it.
type queueModel struct {
	queue *sendQueue
	want  []entry
	next  int
}

type entry struct {
	target netip.AddrPort
	text   string
}

// reserve reserves and fills a datagram. It returns nil if the queue is full.
func (m *queueModel) reserve(t *rapid.T) (*datagram, entry) {
	d, isClosed := m.queue.reserve(transport.ClassGossip)
	if isClosed || (d == nil) != (len(m.want) == m.queue.bound) {
		t.Fatalf("reserve: %v, %v with %d of %d queued", d, isClosed, len(m.want), m.queue.bound)
	}
	if d == nil {
		return nil, entry{}
	}
	m.next++
	e := entry{drawTarget(t), fmt.Sprint(m.next)}
	d.Target, d.Bytes = e.target, append(d.Bytes, e.text...)
	return d, e
}

func drawTarget(t *rapid.T) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(rapid.IntRange(1, 3).Draw(t, "target")))
}

func (m *queueModel) send(t *rapid.T) {
	d, e := m.reserve(t)
	if d == nil {
		return
	}
	if !m.queue.commit(d) {
		t.Fatal("commit failed on an open queue")
	}
	m.want = append(m.want, e)
}

// sendDirectly claims the queue. Another datagram may be committed during the claim, and
// the write may fail.
func (m *queueModel) sendDirectly(t *rapid.T) {
	d, e := m.reserve(t)
	if d == nil {
		return
	}
	isClaimed := m.queue.claim()
	if isClaimed != (len(m.want) == 0) {
		t.Fatalf("claim: %v with %d queued", isClaimed, len(m.want))
	}
	if !isClaimed {
		m.queue.cancel(d)
		return
	}
	if n, _ := m.queue.take(make([]*datagram, 1)); n > 0 || m.queue.claim() {
		t.Fatal("take or a second claim succeeded during a claim")
	}
	if m.queue.bound > 1 && rapid.Bool().Draw(t, "commit during the claim") {
		m.send(t)
	}
	isWritten := rapid.Bool().Draw(t, "written")
	m.queue.release(d, isWritten)
	if !isWritten {
		m.want = append([]entry{e}, m.want...)
	}
}

func (m *queueModel) cancel(*rapid.T) {
	if d, _ := m.queue.reserve(transport.ClassGossip); d != nil {
		d.Bytes = append(d.Bytes, "cancelled"...)
		m.queue.cancel(d)
	}
}

func (m *queueModel) forget(t *rapid.T) {
	target := drawTarget(t)
	before := len(m.want)
	m.want = slices.DeleteFunc(m.want, func(e entry) bool { return e.target == target })
	if got := m.queue.forget(target); got != before-len(m.want) {
		t.Fatalf("forget: %d, want %d", got, before-len(m.want))
	}
}

func (m *queueModel) take(t *rapid.T) {
	batch := make([]*datagram, rapid.IntRange(1, 4).Draw(t, "batch"))
	n, isEnd := m.queue.take(batch)
	if isEnd || n != min(len(batch), len(m.want)) {
		t.Fatalf("take: %d, %v with %d queued", n, isEnd, len(m.want))
	}
	if n > 0 && m.queue.claim() {
		t.Fatal("claim succeeded while the writer writes")
	}
	for i, d := range batch[:n] {
		if d.Target != m.want[i].target || string(d.Bytes) != m.want[i].text {
			t.Fatalf("take: %q for %v, want %+v", d.Bytes, d.Target, m.want[i])
		}
	}
	m.queue.done(batch[:n])
	m.want = m.want[n:]
}

func TestSendQueueAgainstModel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := queueModel{queue: newSendQueue(rapid.IntRange(1, 6).Draw(t, "bound"))}
		t.Repeat(map[string]func(*rapid.T){
			"send": m.send, "send directly": m.sendDirectly, "cancel": m.cancel, "forget": m.forget, "take": m.take,
			"": func(t *rapid.T) {
				if got := m.queue.length(); got != len(m.want) {
					t.Fatalf("length %d, want %d", got, len(m.want))
				}
			},
		})
	})
}

func TestClosedQueueEndsWhenItIsEmpty(t *testing.T) {
	queue := newSendQueue(4)
	late, _ := queue.reserve(transport.ClassGossip)
	early, _ := queue.reserve(transport.ClassGossip)
	queue.commit(early)
	queue.close()
	if queue.commit(late) {
		t.Error("a closed queue accepted a datagram")
	}
	if got := queue.length(); got != 1 {
		t.Errorf("length %d, want 1", got)
	}
	if d, isClosed := queue.reserve(transport.ClassGossip); d != nil || !isClosed {
		t.Errorf("reserve on a closed queue: %v, %v", d, isClosed)
	}
	batch := make([]*datagram, 4)
	if n, isEnd := queue.take(batch); n != 1 || !isEnd || batch[0] != early {
		t.Errorf("take: %d, %v; want the last datagram and the end", n, isEnd)
	}
}

// The queue is closed during a claim. If the write fails, the writer still gets the
// datagram.
func TestCloseDuringClaim(t *testing.T) {
	for _, isWritten := range []bool{false, true} {
		queue := newSendQueue(4)
		d, _ := queue.reserve(transport.ClassGossip)
		if !queue.claim() {
			t.Fatal("claim failed on an empty queue")
		}
		queue.close()
		batch := make([]*datagram, 4)
		if n, isEnd := queue.take(batch); n != 0 || isEnd {
			t.Errorf("take during the claim: %d, %v", n, isEnd)
		}
		<-queue.wake
		queue.release(d, isWritten)
		<-queue.wake // release must wake the writer
		want := 1
		if isWritten {
			want = 0
		}
		if n, isEnd := queue.take(batch); n != want || !isEnd {
			t.Errorf("written %v: take: %d, %v; want %d and the end", isWritten, n, isEnd, want)
		}
		if other, _ := queue.reserve(transport.ClassGossip); other != nil || queue.claim() {
			t.Error("a closed queue accepted a datagram")
		}
	}
}

func TestLargeDatagramsAreNotReused(t *testing.T) {
	queue := newSendQueue(1)
	d, _ := queue.reserve(transport.ClassGossip)
	d.Bytes = make([]byte, maxSpareBytes+1)
	queue.cancel(d)
	again, _ := queue.reserve(transport.ClassGossip)
	if cap(again.Bytes) > maxSpareBytes {
		t.Errorf("a new datagram has a capacity of %d bytes, want at most %d", cap(again.Bytes), maxSpareBytes)
	}
}

func TestCallsLeaveRoomInSendQueue(t *testing.T) {
	inMemory(t, func(t *testing.T, network *memory) {
		node := openLoopback(t, "a", func(c *Config) {
			c.Listen, c.Conn = netip.AddrPort{}, &blockedConn{network.socket(t), make(chan struct{})}
		})
		for _, step := range []struct {
			name string
			out  transport.Outbound
			want int
		}{
			{"pieces", piece(addressOf4, 1, pieceBytes), 896},
			{"small calls", smallCall(addressOf4, 100), 64},
			{"probes", probe(addressOf4, 1), 64},
		} {
			accepted, err := -1, error(nil)
			for ; err == nil; accepted++ {
				err = node.Send(step.out)
			}
			if accepted != step.want || !errors.Is(err, transport.ErrQueueFull) {
				t.Errorf("%d %s, then %v; want %d and a full queue", accepted, step.name, err, step.want)
			}
		}
	})
}
