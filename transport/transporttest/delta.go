package transporttest

// Member state travels as encoded fields under the number of its type, and large values in chunks. This file lets a test
// say in its own generated type which of those envelopes it expects at a mock transport.

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
)

// stateMessage is a pointer to a generated message.
type stateMessage[M any] interface {
	*M
	AppendTo(b []byte) []byte
	Unmarshal(b []byte) error
	ProtoDescriptor() (set, name string)
}

// Delta returns a matcher for the envelopes that set the fields and map entries of want, which is a generated message with the
// option STATE_SCOPE_MEMBER. They may carry other changes too.
//
// Delta panics if want is empty. A field without presence that is set to its zero value travels as a [Deletion].
func Delta[M any, P stateMessage[M]](want P) *DeltaMatcher {
	return newDeltaMatcher(want, setting)
}

// Deletion returns a matcher for the envelopes that clear the fields, and remove the map entries, that are set in want. Their
// values do not matter, so the same message describes a [Delta] and its deletion. Deletion panics if want is empty.
func Deletion[M any, P stateMessage[M]](want P) *DeltaMatcher {
	return newDeltaMatcher(want, deleting)
}

// action is what a change does to its field or map entry, in the words of a failure message.
type action string

const (
	setting  action = "sets"
	deleting action = "deletes"
)

// DeltaMatcher is a gomock.Matcher for the argument of Transport.Send. It is safe for concurrent use.
//
// What it expects may need several envelopes: each field and map entry travels by itself, and a large value in chunks. So it
// remembers the parts that it was asked about. It matches the envelope with the last missing part of one member's state, and
// from then on each that repeats a part. gomock does not ask it about an envelope that an earlier expectation takes.
type DeltaMatcher struct {
	typ    stateType
	action action
	// want has the encoded value of each slot.
	want map[state.Slot][]byte
	// text describes want.
	text string

	mu sync.Mutex
	// chunks has the bytes of each wanted value that have passed in chunks, by their offset.
	chunks map[chunkedValue][]bool
	// complete has the slots whose wanted change has passed.
	complete map[stateOwner]map[state.Slot]bool
	// others describes the first changes of the type that were not wanted.
	others []string
}

// chunkedValue identifies the value to which a chunk belongs.
type chunkedValue struct {
	owner   stateOwner
	version uint64
}

// maxOthers keeps a failure message short.
const maxOthers = 8

func newDeltaMatcher[M any, P stateMessage[M]](want P, a action) *DeltaMatcher {
	typ, encoded := stateTypeOf[M, P](), want.AppendTo(nil)
	if len(encoded) == 0 {
		panic(fmt.Sprintf("transporttest: the %s is empty: to expect that a field is cleared, give it any other value "+
			"than zero, and pass the message to Deletion", typ.name))
	}
	return &DeltaMatcher{
		typ:      typ,
		action:   a,
		want:     typ.split(encoded),
		text:     typ.format(encoded),
		chunks:   map[chunkedValue][]bool{},
		complete: map[stateOwner]map[state.Slot]bool{},
	}
}

// Matches implements gomock.Matcher.
func (m *DeltaMatcher) Matches(argument any) bool {
	out, _ := argument.(transport.Outbound)
	m.mu.Lock()
	defer m.mu.Unlock()
	matches := false
	for owner, change := range m.typ.changesIn(out.Envelope) {
		if !m.isWanted(change) {
			m.noteOther(change)
			continue
		}
		m.noteWanted(owner, change)
		if len(m.complete[owner]) == len(m.want) {
			matches = true
		}
	}
	return matches
}

// isWanted reports whether a change is a wanted one, or a chunk of one.
func (m *DeltaMatcher) isWanted(change state.Change) bool {
	value, isWantedSlot := m.want[change.Slot]
	switch {
	case !isWantedSlot:
		return false
	case m.action == deleting:
		return change.Deleted
	case change.TotalSize == 0:
		return bytes.Equal(change.Value, value)
	case int64(change.TotalSize) != int64(len(value)) || change.Offset >= change.TotalSize:
		return false
	}
	return bytes.HasPrefix(value[change.Offset:], change.Value)
}

func (m *DeltaMatcher) noteWanted(owner stateOwner, change state.Change) {
	if change.TotalSize > 0 {
		value := chunkedValue{owner, change.Version}
		if len(m.chunks[value]) != int(change.TotalSize) {
			m.chunks[value] = make([]bool, change.TotalSize)
		}
		for i := range change.Value {
			m.chunks[value][int(change.Offset)+i] = true
		}
		if slices.Contains(m.chunks[value], false) {
			return
		}
	}
	if m.complete[owner] == nil {
		m.complete[owner] = map[state.Slot]bool{}
	}
	m.complete[owner][change.Slot] = true
}

func (m *DeltaMatcher) noteOther(change state.Change) {
	if len(m.others) == maxOthers {
		return
	}
	if text := m.typ.describe(change); !slices.Contains(m.others, text) {
		m.others = append(m.others, text)
	}
}

// String implements gomock.Matcher. For the message about a missing call, it also says what the node has sent instead.
func (m *DeltaMatcher) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	text := fmt.Sprintf("a delta of %s that %s %s", m.typ.name, m.action, m.text)
	if len(m.others) == 0 {
		return text
	}
	return fmt.Sprintf("%s (other changes so far: %s)", text, strings.Join(m.others, "; "))
}

// Got implements gomock.GotFormatter.
func (m *DeltaMatcher) Got(argument any) string {
	out, isOutbound := argument.(transport.Outbound)
	if !isOutbound {
		return fmt.Sprintf("%T, which is no transport.Outbound", argument)
	}
	var changes []string
	for _, change := range m.typ.changesIn(out.Envelope) {
		changes = append(changes, m.typ.describe(change))
	}
	if len(changes) == 0 {
		return fmt.Sprintf("an envelope to %v without a delta of %s", out.Target, m.typ.name)
	}
	return fmt.Sprintf("an envelope to %v that %s", out.Target, strings.Join(changes, "; "))
}
