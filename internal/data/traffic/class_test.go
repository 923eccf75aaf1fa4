package traffic_test

import (
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/data/traffic"
)

func TestClassFollowsTheContent(t *testing.T) {
	calls := func(messages ...hearsayv1.AppMessage) *hearsayv1.Envelope { return &hearsayv1.Envelope{App: messages} }
	small, fragment := hearsayv1.AppMessage{Payload: make([]byte, 1000)}, hearsayv1.AppMessage{LastPiece: 1, Payload: []byte{1}}
	for name, test := range map[string]struct {
		envelope *hearsayv1.Envelope
		want     traffic.Class
	}{
		"probe":                   {&hearsayv1.Envelope{Probe: 1}, traffic.ClassGossip},
		"ack":                     {&hearsayv1.Envelope{Ack: 1}, traffic.ClassAnswer},
		"ack with a probe":        {&hearsayv1.Envelope{Ack: 1, Probe: 1}, traffic.ClassGossip},
		"join":                    {&hearsayv1.Envelope{Join: &hearsayv1.Join{}}, traffic.ClassJoin},
		"join with a record":      {&hearsayv1.Envelope{Join: &hearsayv1.Join{}, Delta: &hearsayv1.MembershipDelta{}}, traffic.ClassSearch},
		"small calls":             {calls(small, small), traffic.ClassCall},
		"fragments":               {calls(fragment, fragment), traffic.ClassBulk},
		"fragment of a header":    {calls(hearsayv1.AppMessage{LastPiece: 1, Header: []byte{1}}), traffic.ClassBulk},
		"fragment and small call": {calls(fragment, small), traffic.ClassCall},
		"name of a fragment":      {calls(hearsayv1.AppMessage{Piece: 1, LastPiece: 1}), traffic.ClassCall},
	} {
		if got := traffic.ClassOf(test.envelope); got != test.want {
			t.Errorf("%s: class %d, want %d", name, got, test.want)
		}
	}
}
