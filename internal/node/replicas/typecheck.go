package replicas

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/wire"
)

// OutlineType is that of the slots in which a node publishes the field types of its messages.
var OutlineType = state.TypeID("hearsay.v1.Outline")

// typeCheck keeps from one replica the values that it would misread. A member with state of its type is waiting or known.
type typeCheck struct {
	name   string
	fields []replica.Field
	own    *layout.Message
	// published is the outline of this node.
	published state.Change

	// waiting has the members whose outline may be under way, with the greatest version that it can have.
	waiting map[string]uint64
	// known has the outline of each other member. It is empty for one that publishes none.
	known map[string][]byte
	// withheld has the reason for each value of a member that the replica does not get.
	withheld map[string]map[state.Slot]string

	// parsed is the message of parsedOutline. One is enough, since a cluster seldom has more than two versions.
	parsed        *layout.Message
	parsedOutline []byte
}

func newTypeCheck(set, name string, fields []replica.Field) *typeCheck {
	own := layout.Parse(set, name)
	slot := state.Slot{Type: OutlineType, Field: state.TypeID(name)}
	return &typeCheck{
		name: name, fields: fields, own: own,
		published: state.Change{Slot: slot, Value: own.Outline(), Priority: state.PriorityHigh},
		waiting:   map[string]uint64{}, known: map[string][]byte{}, withheld: map[string]map[state.Slot]string{},
	}
}

// admit reports whether the replica gets a change now. It turns a value of another type into a removal.
func (c *typeCheck) admit(id string, ch *state.Change) bool {
	outline, isKnown := c.known[id]
	if !isKnown {
		c.wait(id, ch.Version-1)
		return false
	}
	delete(c.withheld[id], ch.Slot)
	if difference := c.difference(outline, ch); difference != "" {
		if c.withheld[id] == nil {
			c.withheld[id] = map[state.Slot]string{}
		}
		c.withheld[id][ch.Slot] = difference
		ch.Deleted, ch.Value = true, nil
	}
	return true
}

// difference says why the replica would misread a change of a member with an outline, or returns "".
func (c *typeCheck) difference(outline []byte, ch *state.Change) string {
	if ch.Deleted || len(outline) == 0 {
		return ""
	}
	if !bytes.Equal(outline, c.published.Value) {
		if !bytes.Equal(outline, c.parsedOutline) {
			c.parsed, c.parsedOutline = layout.ParseOutline(outline), outline
		}
		if conflict, ok := c.own.CheckValue(c.parsed, ch.Value); !ok {
			return fmt.Sprintf("%s.%v", c.name, conflict)
		}
	}
	return c.slotDifference(ch)
}

// slotDifference is difference for a value of the right type in the wrong slot, which would replace the wrong values.
func (c *typeCheck) slotDifference(ch *state.Change) string {
	tag, _ := wire.Tag(ch.Value, 0)
	at := slices.IndexFunc(c.fields, func(f replica.Field) bool { return uint64(f.Number) == tag>>3 })
	if at < 0 {
		return ""
	}
	switch f := &c.fields[at]; {
	case f.Slot != ch.Field:
		return fmt.Sprintf("%s.%s under the number %d instead of %d (a oneof has the lowest of its fields)", c.name, f.Name, ch.Field, f.Slot)
	case f.KeyTag == 0 && ch.Key != "":
		return fmt.Sprintf("%s.%s as a map instead of a list", c.name, f.Name)
	case f.KeyTag != 0 && ch.Key == "" && !hasEmptyKey(ch.Value):
		return fmt.Sprintf("%s.%s as a list instead of a map", c.name, f.Name)
	}
	return ""
}

// hasEmptyKey reports whether a value with a valid tag is one entry of a map, with the key "".
func hasEmptyKey(value []byte) bool {
	const emptyKey = "\x0a\x00"
	_, at := wire.Tag(value, 0)
	entry, end := wire.Bytes(value, at)
	return end == len(value) && bytes.HasPrefix(entry, []byte(emptyKey))
}

// noteOutline has the state of a member checked anew, unless that was done with the same outline.
func (c *typeCheck) noteOutline(id string, outline []byte) {
	if known, isKnown := c.known[id]; isKnown && !bytes.Equal(known, outline) {
		c.forget(id)
		c.wait(id, 0)
	}
}

// wait notes that the outline of a member, if it has one, is among its writes up to a version.
func (c *typeCheck) wait(id string, version uint64) {
	if earlier, isWaiting := c.waiting[id]; !isWaiting || version < earlier {
		c.waiting[id] = version
	}
}

// endWaits makes the members known whose outline has arrived or cannot exist, and returns their sorted IDs.
func (c *typeCheck) endWaits(stateOf func(id string) *state.Store) (ids []string) {
	for id, version := range c.waiting {
		held := stateOf(id)
		if held == nil {
			delete(c.waiting, id)
			continue
		}
		if outline, ok := held.Get(c.published.Slot); ok || hasAllUpTo(held, version) {
			delete(c.waiting, id)
			c.known[id] = outline.Value
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func hasAllUpTo(held *state.Store, version uint64) bool { return held.ContiguousVersion() >= version }

func (c *typeCheck) forget(id string) {
	delete(c.waiting, id)
	delete(c.known, id)
	delete(c.withheld, id)
}
