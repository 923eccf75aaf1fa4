package codegen

import "slices"

// measure computes the memory that decoders charge to their limits. It assumes a 64-bit
// machine, so that limits have the same effect on all machines.
func (b *builder) measure() {
	for _, d := range b.pending {
		d.message.Memory = structSize(d.message)
	}
	for _, d := range b.pending {
		for _, f := range d.message.Fields {
			f.Memory = charge(f)
		}
	}
}

// structSize returns the size of the message's struct, as if a field with presence were a value and a flag, and a oneof its
// largest case and a flag. That includes the memory behind their pointers. It must never grow for a schema, or stored values
// could exceed the limits.
func structSize(m *Message) int {
	offset := 0
	place := func(size, align int) {
		offset = (offset+align-1)/align*align + size
	}
	for _, f := range m.Fields {
		switch f.Shape {
		case Repeated:
			place(24, 8)
		case Map:
			place(8, 8)
		case Optional:
			place(f.Type.Memory())
			place(1, 1)
		case Case:
			if f == f.Oneof.First {
				place(1, 1)
			}
			if f == slices.MaxFunc(f.Oneof.Cases, bySize) {
				place(f.Type.Memory())
			}
		default:
			place(f.Type.Memory())
		}
	}
	for _, f := range m.Wire {
		if f.Spare != "" {
			place(8, 8)
		}
	}
	place(24, 8) // the slice of unknown fields
	place(0, 8)
	return offset
}

func bySize(a, b *Field) int {
	x, _ := a.Type.Memory()
	y, _ := b.Type.Memory()
	return x - y
}

// charge returns the memory for an element, a map entry or a message in a field.
func charge(f *Field) int {
	switch {
	case f.Shape == Map:
		key, _ := f.Key.Type.Memory()
		value, _ := f.Element.Type.Memory()
		// Half of a map's table may be empty, and growing copies the table.
		cost := 2*(key+value) + 8
		if f.Element.Type.Kind == KindMessage {
			cost += f.Element.Type.Message.Memory
		}
		return cost
	case f.Type.Kind == KindMessage:
		return f.Type.Message.Memory
	default:
		size, _ := f.Type.Memory()
		return size
	}
}
