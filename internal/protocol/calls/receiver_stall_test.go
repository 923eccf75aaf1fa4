package calls

import (
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

func TestOnlyOrdinaryCallsKeepAReceiverAwake(t *testing.T) {
	const urgent, ordinary = 1, 2
	r := NewReceiver(ReceiverConfig{
		ProbeInterval: time.Second, FragmentBytes: 1000, UrgentMethods: []uint32{urgent},
		Admit: func(uint32) Admission { return Implemented },
	})
	for i, method := range []uint32{urgent, ordinary, urgent} { // each replaces the last in its slot
		now := Instant(i + 1)
		r.Receive(now, Process{Key: 1}, "caller", &hearsayv1.AppMessage{Number: uint64(i + 1), Channel: method})
		r.Answer(now, r.Requests[i], nil, false)
		if next := r.Step(now); (next == never) != (method == urgent) {
			t.Errorf("after call %d, the next step is at %v", i+1, next)
		}
	}
}
