package wire

import "math"

// Skip returns the position after the value at b[i:] of an unknown field with the given tag.
// It accepts the groups of proto2, which count towards the depth limit.
func Skip(b []byte, i int, tag uint64, budget *Budget) (next int) {
	switch tag & 7 {
	case typeVarint:
		_, i = Varint(b, i)
		return i
	case typeFixed64:
		_, i = Fixed64(b, i)
		return i
	case typeBytes:
		_, i = Bytes(b, i)
		return i
	case typeFixed32:
		_, i = Fixed32(b, i)
		return i
	case typeStartGroup:
		return skipGroup(b, i, tag>>3, budget)
	default:
		return malformed
	}
}

// skipGroup returns the position after the end of the group with the given number.
func skipGroup(b []byte, i int, number uint64, budget *Budget) (next int) {
	if !budget.Enter(0) {
		return limited
	}
	for {
		var tag uint64
		tag, i = groupTag(b, i)
		if i < 0 {
			return i
		}
		if tag&7 == typeEndGroup {
			if tag>>3 != number {
				return malformed
			}
			budget.Leave()
			return i
		}
		i = Skip(b, i, tag, budget)
		if i < 0 {
			return i
		}
	}
}

// groupTag reads a tag inside a group. As in protobuf-go, field numbers there are valid up
// to 2³¹−1, which MessageSet requires.
func groupTag(b []byte, i int) (tag uint64, next int) {
	tag, i = Varint(b, i)
	if i >= 0 && (tag>>3 == 0 || tag>>3 > math.MaxInt32) {
		return 0, malformed
	}
	return tag, i
}
