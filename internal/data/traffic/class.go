// Package traffic sorts envelopes into classes, so that a transport can queue them without reading them.
//
// The protocol gives each outgoing envelope its class. The class does not travel, so an inbox finds it again with [ClassOf].
// Neither of the two packages imports the other, which is why the type is here.
package traffic

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// Class is transport.Class, whose constants say what each class asks of a transport.
type Class uint8

// The classes.
const (
	ClassGossip Class = iota
	ClassAnswer
	ClassJoin
	ClassSearch
	ClassCall
	ClassBulk
)

// Share returns how many places of a queue may be in use when an envelope of the class has entered it. So a transfer leaves room
// for small calls, and all calls leave room for probes.
func (c Class) Share(places int) int {
	switch c {
	case ClassBulk:
		return places - places/8
	case ClassCall:
		return places - places/16
	default:
		return places
	}
}

// ClassOf returns the class that the content of an envelope shows.
func ClassOf(e *hearsayv1.Envelope) Class {
	switch {
	case len(e.App) > 0:
		return classOfCalls(e.App)
	case e.Join != nil && e.Delta != nil: // only a member has a record to add
		return ClassSearch
	case e.Join != nil:
		return ClassJoin
	case e.Ack != 0 && e.Probe == 0:
		return ClassAnswer
	}
	return ClassGossip
}

// classOfCalls returns ClassBulk if all messages are fragments of large requests or responses. A message that only names a fragment,
// to acknowledge it or to ask for it, is none.
func classOfCalls(messages []hearsayv1.AppMessage) Class {
	for i := range messages {
		m := &messages[i]
		if m.LastPiece == 0 || len(m.Header)+len(m.Payload) == 0 {
			return ClassCall
		}
	}
	return ClassBulk
}
