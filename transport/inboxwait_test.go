package transport_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

func TestDeliverWaitLosesNothingAndLeavesRoom(t *testing.T) {
	for _, config := range []transport.InboxConfig{{Slots: 4}, {MaxEnvelopeBytes: 100, Bytes: 400}} {
		testenv.Virtual(t, func(t *testing.T) {
			const count = 100
			inbox, from := newInbox(t, config), transport.Inbound{Source: peer}
			go func() {
				for i := range count {
					if !inbox.DeliverWait(t.Context(), from, encoded(uint32(i))) {
						t.Errorf("envelope %d was dropped", i)
					}
				}
			}()
			synctest.Wait()
			if !inbox.Deliver(from, encoded(0)) {
				t.Fatal("no room was left for a probe")
			}
			for received := 0; received <= count; synctest.Wait() {
				<-inbox.Ready()
				n, _ := inbox.Poll(make([]transport.Inbound, count))
				received += n
			}
		})
	}
}

func TestDeliverWaitEndsWithItsContextOrTheInbox(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		inbox, from := newInbox(t, transport.InboxConfig{Slots: 1}), transport.Inbound{Source: peer}
		inbox.Deliver(from, encoded(0))
		cancellable, cancel := context.WithCancel(t.Context())
		isQueued := make(chan bool)
		for _, ctx := range []context.Context{cancellable, t.Context()} {
			go func() { isQueued <- inbox.DeliverWait(ctx, from, encoded(1)) }()
		}
		for _, end := range []func(){cancel, inbox.Close} {
			synctest.Wait()
			if end(); <-isQueued {
				t.Error("a full inbox took an envelope")
			}
		}
	})
}

func TestDeliverWaitReusesNoPayloadBeforeTheNextPoll(t *testing.T) {
	inbox, from := newInbox(t, transport.InboxConfig{MaxEnvelopeBytes: 1 << 20}), transport.Inbound{Source: peer}
	var previous *hearsayv1.Envelope
	polled := make([]transport.Inbound, 1)
	for i := range 60 {
		next := transporttest.EnvelopeOfSize("peer", 3000)
		if size := []int{0, 10, 3000, 3000, 250_000}[i%5]; size > 0 {
			next = &hearsayv1.Envelope{App: []hearsayv1.AppMessage{{Payload: bytes.Repeat([]byte{byte(i)}, size)}, {Mark: 1}}}
		}
		encoded := next.AppendTo(nil)
		if inbox.DeliverWait(t.Context(), from, encoded[:len(encoded)-1]) || !inbox.DeliverWait(t.Context(), from, encoded) {
			t.Fatalf("want envelope %d queued, but not its truncated copy", i)
		}
		if previous != nil && !polled[0].Envelope.Equal(previous) {
			t.Fatalf("envelope %d has changed", i-1)
		}
		previous = next
		_, _ = inbox.Poll(polled)
	}
}
