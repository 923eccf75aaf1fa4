package codegen

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// The values of a sharded map outlive every rollout, and only the map's name leads to them. This file has the part of
// compareSchemas that follows each name to its current message. The fields are compared as those of any message, which
// reports every change that a member would refuse at run time (layout.CompareOutlines).

const safeWayOfMap = "keep the map with its message, declare the new map on another message, " +
	"and remove the old one when its values are copied"

// shardedMap compares the map of a declaration, if it has one.
func (c *comparison) shardedMap(old protoreflect.Descriptor, isReplaced bool) {
	name := mapOf(old)
	if name == "" {
		return
	}
	// same is the current version of the message, and holder is the message that has the map now. Both can be nil.
	same, holder := c.current.byName[old.FullName()], c.current.holderOf(name)
	if same == nil && holder == nil {
		same = c.renamed(old, isReplaced)
	}
	switch {
	case same != nil && mapOf(same) == name:
		if holder != nil { // otherwise it is only imported
			c.contents(old, same)
		}
	case same != nil && mapOf(same) != "":
		c.lostMap(old, same, fmt.Sprintf("is renamed to %q", mapOf(same)))
	case holder != nil:
		c.movedMap(old, holder)
	case same != nil:
		c.lostMap(old, same, "is removed")
	case isReplaced:
		c.lostMap(old, old.ParentFile(), "is removed")
	}
}

// newMaps notes the maps that the declarations of the baseline lack. Without a baseline, there is no earlier release to run beside.
func (c *comparison) newMaps(earlier []protoreflect.Descriptor) {
	if len(earlier) == 0 {
		return
	}
	for _, now := range declarations(c.current.generated...) {
		name := mapOf(now)
		isKnown := slices.ContainsFunc(earlier, func(old protoreflect.Descriptor) bool { return mapOf(old) == name })
		isReported := slices.ContainsFunc(c.changes, func(other change) bool { return other.at == now && !other.isNote }) // as renamed
		if name == "" || isKnown || isReported {
			continue
		}
		c.add(change{
			name: now.FullName(), at: now, isNote: true, what: fmt.Sprintf("map %q of %s is new", name, now.FullName()),
			effect:  "in a rolling upgrade, its requests wait and fail on the first upgraded member, until a second member runs the map",
			safeWay: "if the service is deployed already, start the map in this release, and use it in the next",
		})
	}
}

// holderOf returns the generated message that declares a map, or nil.
func (v version) holderOf(name string) protoreflect.Descriptor {
	for _, d := range declarations(v.generated...) {
		if mapOf(d) == name {
			return d
		}
	}
	return nil
}

func (c *comparison) lostMap(old, at protoreflect.Descriptor, how string) {
	c.add(change{
		name: old.FullName(), at: at, what: fmt.Sprintf("map %q of %s %s", mapOf(old), old.FullName(), how),
		effect:  "a map is identified by its name, so upgraded members do not see the stored values, and old members lose their replicas",
		safeWay: safeWayOfMap,
	})
}

// movedMap compares the messages of a map, which have different names.
func (c *comparison) movedMap(old, now protoreflect.Descriptor) {
	before := c.earlier[now.FullName()]
	if before != nil && mapOf(before) == mapOf(old) {
		return // the map has moved in an earlier run, which left stale code behind
	}
	found := change{
		name: old.FullName(), at: now,
		what: fmt.Sprintf("map %q changes its message from %s to %s", mapOf(old), old.FullName(), now.FullName()),
	}
	isRenamed := before == nil && c.current.byName[old.FullName()] == nil
	switch {
	case isRenamed:
		c.contents(old, now)
	case keepsParts(old, now):
		c.contents(old, now)
		found.effect = "an earlier result of Map.Export cannot be imported under another message name"
		found.safeWay, found.isNote = "export the map again after the upgrade", true
		c.add(found)
	default:
		found.effect = "upgraded members refuse the stored values, or give them another meaning where the field types agree"
		found.safeWay = safeWayOfMap
		c.add(found)
	}
}

// storedMessages returns the name of a map for each message that is the value of one, or a part of such a value.
func storedMessages(all []protoreflect.Descriptor) map[protoreflect.FullName]string {
	stored := map[protoreflect.FullName]string{}
	var add func(message protoreflect.MessageDescriptor, name string)
	add = func(message protoreflect.MessageDescriptor, name string) {
		if message == nil || stored[message.FullName()] != "" {
			return
		}
		stored[message.FullName()] = name
		for field := range each(message.Fields()) {
			add(field.Message(), name)
		}
	}
	for _, d := range all {
		if message, ok := d.(protoreflect.MessageDescriptor); ok && mapOf(d) != "" {
			add(message, mapOf(d))
		}
	}
	return stored
}

// storedTypeChange returns the effect and the safe way of a new type for a field that the named map stores.
func storedTypeChange(name string, old, now protoreflect.FieldDescriptor, fit fit) (effect, safeWay string) {
	switch {
	case fit == fitsPartly:
		effect = "a value that does not fit the reader's type is cut off or rejected"
	case namedType(old) != nil && namedType(now) != nil:
		effect = "upgraded members refuse them, or give them another meaning where the encodings agree"
	default:
		effect = "upgraded members can neither open their stores nor share the map with old members"
	}
	return fmt.Sprintf("map %q keeps its values of the old type, and %s", name, effect),
		fmt.Sprintf("keep %s as it was, and add a field with a new number; when no member or stored value needs the old one, "+
			"replace it with \"reserved %d;\"", old.Name(), old.Number())
}
