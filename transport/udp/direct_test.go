package udp

import (
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp/internal/socket"
)

// recordingSocket records which goroutine writes each datagram.
type recordingSocket struct {
	scriptedSocket
	isBusy bool // TryWrite sends nothing
	order  []string
}

func (s *recordingSocket) TryWrite(*socket.Datagram) bool {
	if s.isBusy {
		return false
	}
	s.order = append(s.order, "sender")
	return true
}

func (s *recordingSocket) Write(batch []*socket.Datagram) (int, error) {
	for range batch {
		s.order = append(s.order, "writer")
	}
	return len(batch), nil
}

// The first Send after a Poll writes its datagram itself, unless Poll returned several
// inbounds or another datagram is waiting.
func TestFirstSendAfterPollWritesDirectly(t *testing.T) {
	const send = -1 // other calls are a Poll that returns so many inbounds
	for _, test := range []struct {
		name   string
		isBusy bool
		calls  []int
		want   []string
	}{
		{"without a poll", false, []int{send, send}, []string{"writer", "writer"}},
		{"after an empty poll", false, []int{0, send, send, send}, []string{"sender", "writer", "writer"}},
		{"after one inbound", false, []int{1, send}, []string{"sender"}},
		{"after two inbounds", false, []int{2, send, send}, []string{"writer", "writer"}},
		{"two polls allow one direct write", false, []int{0, 0, send, send}, []string{"sender", "writer"}},
		{"each poll allows a direct write", false, []int{0, send, 1, send}, []string{"sender", "sender"}},
		{"the last poll decides", false, []int{1, 2, send, 0, send}, []string{"writer", "sender"}},
		{"the socket is busy", true, []int{0, send, send}, []string{"writer", "writer"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				script := &recordingSocket{isBusy: test.isBusy}
				node := openWithSocket(t, &script.scriptedSocket, script)
				for i, call := range test.calls {
					if call != send {
						for range call {
							node.notifyUnreachable(addressOf4)
						}
						if n, err := node.Poll(make([]transport.Inbound, 4)); n != call || err != nil {
							t.Fatalf("polled %d, %v; want %d", n, err, call)
						}
						continue
					}
					if err := node.Send(probe(addressOf4, uint32(i))); err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
				}
				close(script.closed)
				if err := node.Close(); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(script.order, test.want) {
					t.Errorf("written by %q, want %q", script.order, test.want)
				}
				if stats := node.Info().Stats; stats.Sent != uint64(len(test.want)) || stats.Queued != 0 {
					t.Errorf("%d sent and %d queued, want %d and 0", stats.Sent, stats.Queued, len(test.want))
				}
			})
		})
	}
}

// The first piece of a burst would take a system call of its own.
func TestPieceIsLeftToWriter(t *testing.T) {
	for want, out := range map[string]transport.Outbound{"sender": smallCall(addressOf4, 1000), "writer": piece(addressOf4, 1, 1000)} {
		testenv.Virtual(t, func(t *testing.T) {
			script := new(recordingSocket)
			node := openWithSocket(t, &script.scriptedSocket, script)
			if _, err := node.Poll(nil); err != nil {
				t.Fatal(err)
			}
			if err := node.Send(out); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if !slices.Equal(script.order, []string{want}) {
				t.Errorf("class %d is written by %q, want the %s", out.Class, script.order, want)
			}
		})
	}
}

// Some datagrams are written directly and some by the writer. The datagrams of one
// goroutine still arrive in order.
func TestDirectWritesKeepOrder(t *testing.T) {
	testenv.Kernel(t)
	const senders, each = 4, 2000
	node, peer := openLoopback(t, "a", func(c *Config) { c.SendQueue = 64 }), openLoopback(t, "b", func(c *Config) { c.InboxSlots = 4 * senders * each })
	// The buffer of the socket holds all unread datagrams, however long its reader stalls.
	unread := make(chan struct{}, 128)
	var group sync.WaitGroup
	for sender := range uint32(senders) {
		group.Go(func() {
			for i := range uint32(each) {
				unread <- struct{}{}
				for node.Send(probe(peer.Info().LocalAddr, sender<<16|i)) != nil {
					runtime.Gosched() // the queue is full
				}
			}
		})
	}
	sent := make(chan struct{})
	var poller sync.WaitGroup
	poller.Go(func() {
		for {
			select {
			case <-sent:
				return
			default:
				_, _ = node.Poll(nil) // allows the next direct write
				runtime.Gosched()
			}
		}
	})
	last := [senders]int{-1, -1, -1, -1}
	for range senders * each {
		got := await(t, peer).Envelope.Sequence
		<-unread
		sender, number := got>>16, int(got&0xffff)
		if number != last[sender]+1 {
			t.Fatalf("envelope %d of sender %d arrived after %d", number, sender, last[sender])
		}
		last[sender] = number
	}
	group.Wait()
	close(sent)
	poller.Wait()
	if stats := node.Info().Stats; stats.Sent != senders*each || stats.Dropped != (transport.Stats{}).Dropped {
		t.Errorf("%+v", stats)
	}
}

func TestDirectWriteToClosedPortGivesNotice(t *testing.T) {
	testenv.Kernel(t)
	if runtime.GOOS != "linux" {
		testenv.NotApplicable(t, "the system gives no notices")
	}
	node := openLoopback(t, "a", nil)
	closed := closedPort(t, false)
	for range 3 {
		if _, err := node.Poll(nil); err != nil {
			t.Fatal(err)
		}
		if err := node.Send(probe(closed, 1)); err != nil {
			t.Fatal(err)
		}
		if got := await(t, node); got.Notice != transport.NoticeUnreachable || got.Source != closed {
			t.Errorf("received %+v, want the notice", got)
		}
	}
	if got := node.Info().Stats.Dropped[transport.DropSend]; got != 0 {
		t.Errorf("%d counted as DropSend, want 0", got)
	}
}
