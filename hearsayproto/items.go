package hearsayproto

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/data/descriptor"
)

// The decoder of protobuf-go does not know the option max_items. This file checks it in the decoded message, where the parts of a
// list are joined and a map has each key once.

// itemLimits has the option max_items of each field that sets it.
type itemLimits map[fieldID]int

type fieldID struct {
	message protoreflect.FullName
	number  protoreflect.FieldNumber
}

// readItemLimits reads an encoded FileDescriptorSet.
func readItemLimits(set string) itemLimits {
	declared, _ := descriptor.Read(set, nil) // protobuf-go has encoded it
	limits := itemLimits{}
	for _, m := range declared.Messages {
		for _, f := range m.Fields {
			if f.Options.MaxItems > 0 {
				limits[fieldID{protoreflect.FullName(m.Name), protoreflect.FieldNumber(f.Number)}] = f.Options.MaxItems
			}
		}
	}
	return limits
}

// allow reports whether no field in a message, or in those within it, has too many elements.
func (l itemLimits) allow(m protoreflect.Message) bool {
	for f, value := range m.Range {
		if !l.allowField(f, value) {
			return false
		}
	}
	return true
}

func (l itemLimits) allowField(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
	limit, isLimited := l[fieldID{f.ContainingMessage().FullName(), f.Number()}]
	switch {
	case f.IsMap():
		if isLimited && value.Map().Len() > limit {
			return false
		}
		return f.MapValue().Message() == nil || l.allowValues(value.Map())
	case f.IsList():
		if isLimited && value.List().Len() > limit {
			return false
		}
		return f.Message() == nil || l.allowElements(value.List())
	}
	return f.Message() == nil || l.allow(value.Message())
}

func (l itemLimits) allowValues(messages protoreflect.Map) bool {
	for _, value := range messages.Range {
		if !l.allow(value.Message()) {
			return false
		}
	}
	return true
}

func (l itemLimits) allowElements(messages protoreflect.List) bool {
	for i := range messages.Len() {
		if !l.allow(messages.Get(i).Message()) {
			return false
		}
	}
	return true
}
