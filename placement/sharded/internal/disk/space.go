package disk

// Space is a measurement of a store and its volume, in bytes. The zero value means that it is unknown.
type Space struct {
	// Total is the size of the volume, and Free what the process may still take of it.
	Total, Free int64
	// Used is what the data of the store takes.
	Used int64
	// Reusable is the part of the store's files that new data can take without enlarging them.
	Reusable int64
}

const (
	// baseReserve covers the logs and transactions of stores, the writes on their way, and the other files of a member.
	baseReserve = 64 << 20
	// A large store needs more to delete keys, because it keeps two lists of its free pages, of 8 bytes for each 4 KiB.
	freelistDivisor = 256
	minPending      = 32 << 10
)

// IsKnown reports whether there is a measurement.
func (s Space) IsKnown() bool { return s.Total > 0 }

// Reserve returns the space that new data must leave. A tiny volume keeps a third.
func (s Space) Reserve() int64 {
	return min(baseReserve, s.Total/3) + (s.Used+s.Reusable)/freelistDivisor
}

// Room returns by how much the data may grow. It is negative within the reserve.
func (s Space) Room() int64 {
	if s.Free < s.floor() {
		return s.Free - s.Reserve()
	}
	return s.Free + s.Reusable - s.Reserve()
}

// floor is the free space below which Reusable does not count. It is of no use to the logs, or to the quorum.
func (s Space) floor() int64 { return s.Reserve() / 4 }

// MaxPending limits each stage of the data that has not reached its final place: the writes on their way, and each log. Only there
// does it turn out whether Reusable fits it. If not, it takes free space for good, so the limit shrinks towards the floor.
func (s Space) MaxPending() int64 { return max((s.Free-s.floor())/16, minPending) }

// IsLow reports whether the room is small for a store of this size.
func (s Space) IsLow() bool { return s.IsKnown() && s.Room() < max(s.Reserve()/2, s.Used/8) }
