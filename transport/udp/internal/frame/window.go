package frame

import "slices"

const (
	// windowBlocks is the number of 64-bit blocks in a replayWindow. One block is
	// always being cleared (RFC 6479 §2).
	windowBlocks = 16
	// windowDatagrams is the size of the window. A datagram that is more than that
	// behind the newest one is treated as replayed.
	windowDatagrams = (windowBlocks - 1) * 64
	// listedCounters is how many counters a window can list before it needs its blocks.
	listedCounters = 15
)

// replayWindow records which counters of one session were seen. It knows that for the
// windowDatagrams newest counters, and treats all older ones as seen. Counters begin at 1.
// The zero value has seen none.
//
// A node has a window for each member, and in a large cluster it gets only a few of each
// member's datagrams. So a window lists its counters until they are too many. From then on it
// has a bit for each, in blocks that form a ring, so that nothing is shifted (RFC 6479).
type replayWindow struct {
	highest uint64
	// list has the lowest 16 bits of each counter that was seen, up to listLength. It is unused if there are blocks.
	list       [listedCounters]uint16
	listLength uint8
	blocks     *[windowBlocks]uint64
}

// isNew reports whether a datagram with this counter can be accepted.
func (w *replayWindow) isNew(counter uint64) bool {
	switch {
	case counter > w.highest:
		return true
	case w.highest-counter >= windowDatagrams:
		return false
	case w.blocks == nil:
		return !slices.Contains(w.list[:w.listLength], uint16(counter))
	}
	return w.blocks[counter/64%windowBlocks]&(1<<(counter%64)) == 0
}

// mark records a counter for which isNew reports true. Call it only after the
// datagram was authenticated: a forged datagram must not move the window.
func (w *replayWindow) mark(counter uint64) {
	if counter > w.highest {
		w.moveTo(counter)
	}
	if w.blocks == nil && w.listLength < listedCounters {
		w.list[w.listLength] = uint16(counter)
		w.listLength++
		return
	}
	if w.blocks == nil {
		w.blocks = new([windowBlocks]uint64)
		for _, low := range w.list {
			w.setBit(w.counterOf(low))
		}
	}
	w.setBit(counter)
}

// moveTo makes a counter the highest, and forgets those that leave the window.
func (w *replayWindow) moveTo(highest uint64) {
	if w.blocks == nil {
		hasLeft := func(low uint16) bool { return highest-w.counterOf(low) >= windowDatagrams }
		w.listLength = uint8(len(slices.DeleteFunc(w.list[:w.listLength], hasLeft)))
	} else {
		from, to := w.highest/64, highest/64
		for block := from + 1; block <= min(to, from+windowBlocks); block++ {
			w.blocks[block%windowBlocks] = 0
		}
	}
	w.highest = highest
}

// counterOf returns the counter within the window that has some lowest bits.
func (w *replayWindow) counterOf(low uint16) uint64 { return w.highest - uint64(uint16(w.highest)-low) }

func (w *replayWindow) setBit(counter uint64) {
	w.blocks[counter/64%windowBlocks] |= 1 << (counter % 64)
}
