package codegen

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// topic compares the topic of a declaration, if it has one. A topic is identified by its own name, so its message
// can be renamed.
func (c *comparison) topic(old protoreflect.Descriptor, isReplaced bool) {
	name := optionOf[string](old, optionTopic)
	if name == "" {
		return
	}
	for _, now := range declarations(c.current.generated...) {
		if optionOf[string](now, optionTopic) == name {
			c.topicType(name, old, now)
			return
		}
	}
	at := c.current.byName[old.FullName()]
	switch {
	case at == nil && isReplaced:
		at = old.ParentFile()
	case at == nil, optionOf[string](at, optionTopic) == name:
		return // it belongs to another schema, or is only imported
	}
	c.add(change{
		name: old.FullName(), at: at, what: fmt.Sprintf("topic %q of %s is removed or renamed", name, old.FullName()),
		effect:  "old and upgraded members do not get each other's messages, and no notice tells them",
		safeWay: "keep the topic, add a message with the new one, and use both until all members are upgraded",
	})
}

func (c *comparison) topicType(name string, old, now protoreflect.Descriptor) {
	if c.isSuccessor(old, now) {
		c.contents(old, now)
		return
	}
	c.add(change{
		name: old.FullName(), at: now,
		what:    fmt.Sprintf("topic %q changes its message from %s to %s", name, old.FullName(), now.FullName()),
		effect:  "subscribers of the other version get notices, or fields with another meaning",
		safeWay: "give the new message a topic of its own, and use both until all members are upgraded",
	})
}
