package transport_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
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
