package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
)

// Event is an event of a node with its time. Its JSON form is one object with
// at, event (the name of the type in snake_case) and the fields of the event.
//
// The JSON form of a hearsay.TopologyUpdated contains the changed members only,
// so its View is incomplete after decoding. hearsay.ViewBuilder completes it,
// as Client.Events does.
type Event struct {
	At    time.Time
	Event hearsay.Event
}

// MemberChanged is an event with the whole member. It reports that a member has joined, left, died or restarted, or
// has changed what it publishes. These events are never lost: a slow reader gets one with the net change of each member.
//
//	type MemberChanged struct {
//		Kinds  []string // joined, left, died, restarted, labels, roles, services, health, version, addresses, status
//		Member Member   // after the change; one that is no longer live has its last roles, labels and services
//		Before *Member  // nil if the member was not live
//	}
type MemberChanged = changes.Change

// Ended is the last event of a stream. It reports why the node has stopped.
type Ended struct{ Reason string }

// Unknown is an event of a newer node, for which this version has no type.
type Unknown struct {
	// Name is the name of the event, and Text its JSON form.
	Name string
	Text json.RawMessage
}

// GossipEvent marks an event.
func (Ended) GossipEvent()   {}
func (Unknown) GossipEvent() {}

// header contains the fields that all lines have.
type header struct {
	At   time.Time `json:"at"`
	Name string    `json:"event"`
}

// line is the JSON form of an event.
type line interface{ event() (hearsay.Event, error) }

// hash is encoded in hexadecimal, because many JSON decoders lose bits of
// 64-bit numbers.
type hash uint64

// MarshalText returns 16 hexadecimal digits.
func (h hash) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%016x", uint64(h)), nil }

// UnmarshalText parses hexadecimal digits.
func (h *hash) UnmarshalText(text []byte) error {
	value, err := strconv.ParseUint(string(text), 16, 64)
	*h = hash(value)
	return err
}

// MarshalJSON returns the JSON form of an event.
func (e Event) MarshalJSON() ([]byte, error) {
	return json.Marshal(lineOf(e.At, e.Event))
}

// decoders contains the decoder of each event by its name.
var decoders = map[string]func(text []byte) (hearsay.Event, error){
	"topology_updated":      decodeLine[topologyLine],
	"member_status_changed": decodeLine[statusLine],
	"member_health_changed": decodeLine[healthLine],
	"member_changed":        decodeLine[changedLine],
	"members_listed":        decodeLine[listedLine],
	"converged":             decodeLine[convergedLine],
	"isolated":              decodeLine[isolatedLine],
	"majority_lost":         decodeLine[majorityLine],
	"return_delayed":        decodeLine[returnDelayedLine],
	"seed_busy":             decodeLine[seedBusyLine],
	"returned":              decodeLine[returnedLine],
	"address_unreachable":   decodeLine[unreachableLine],
	"fallback_route_used":   decodeLine[fallbackLine],
	"state_memory_exceeded": decodeLine[stateMemoryLine],
	"seed_unresponsive":     decodeLine[seedLine],
	"send_failed":           decodeLine[sendFailedLine],
	"superseded":            decodeLine[supersededLine],
	"evicted":               decodeLine[evictedLine],
	"lagged":                decodeLine[laggedLine],
	"ended":                 decodeLine[endedLine],
}

func decodeLine[L line](text []byte) (hearsay.Event, error) {
	var l L
	if err := json.Unmarshal(text, &l); err != nil {
		return nil, err
	}
	return l.event()
}

// UnmarshalJSON decodes the JSON form of an event. An event with an unknown
// name becomes an Unknown.
func (e *Event) UnmarshalJSON(text []byte) error {
	var h header
	if err := json.Unmarshal(text, &h); err != nil {
		return err
	}
	if h.Name == "" {
		return errors.New("admin: the event has no name")
	}
	e.At = h.At
	decode := decoders[h.Name]
	if decode == nil {
		e.Event = Unknown{Name: h.Name, Text: append(json.RawMessage(nil), text...)}
		return nil
	}
	event, err := decode(text)
	if err != nil {
		return fmt.Errorf("admin: event %q: %w", h.Name, err)
	}
	e.Event = event
	return nil
}

// timeOf returns the time at which the node noticed the event, or now if the
// event has no time.
func timeOf(event hearsay.Event, now time.Time) time.Time {
	switch e := event.(type) {
	case hearsay.MemberStatusChanged:
		return e.At
	case hearsay.MemberHealthChanged:
		return e.At
	case hearsay.Converged:
		return e.At
	}
	return now
}
