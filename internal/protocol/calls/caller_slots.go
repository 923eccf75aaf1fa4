package calls

import (
	"cmp"
	"slices"
)

const (
	// initialSlots is the number of slots that a caller uses until the receiver has replied.
	initialSlots = 256
	// maxSlots is the number of slots that a receiver has for each caller.
	maxSlots = 4096
	// manySlots is the number of concurrent calls from which a caller counts as busy. A receiver announces maxSlots only in
	// replies for slots from this index on, so other callers do not pay for the field.
	manySlots = 16
	// urgentSlots is the number of slots that are kept free for CallerConfig.UrgentMethods.
	urgentSlots = 8
)

// slotTable is the caller's record of its slots at one receiver. Each call occupies a slot from its first transmission
// (Caller.begin) to its end. The receiver remembers the latest call number of each slot, and treats lower numbers as duplicates.
//
// So the call numbers in a slot must increase, although calls overtake each other while they wait. Two rules keep newer calls
// from making every slot unusable for an older call:
//
//   - A call takes the free slot with the highest number below its own, which leaves the lower numbers to older calls.
//   - A call that can use only one slot takes it only if no older call waits (peer.hasSlotFor). The next oldest call can use that
//     slot afterwards, so each call gets a slot in the end.
type slotTable struct {
	// limit is the number of slots that calls may take: initialSlots at first, and maxSlots after a reply.
	limit int
	// calls holds the call in each slot that has ever been used, or nil if the slot is free. The slots from len(calls) to limit
	// are free too, and have the number 0.
	calls []*delivery
	// numbers holds the latest call number of each slot in calls.
	numbers []uint64
	// free has the indexes of the nil entries of calls, sorted by their entries in numbers.
	free []uint32
}

// rank returns how many slots at the start of free have a number below a call's number, so that the call can take them.
func (t *slotTable) rank(number uint64) int {
	compare := func(slot uint32, number uint64) int { return cmp.Compare(t.numbers[slot], number) }
	at, _ := slices.BinarySearchFunc(t.free, number, compare)
	return at
}

// usable returns the number of slots that a call can take.
func (t *slotTable) usable(number uint64, isUrgent bool) int {
	unused := t.limit - len(t.calls)
	if !isUrgent && unused+len(t.free) <= urgentSlots {
		return 0
	}
	return unused + t.rank(number)
}

// take gives a usable slot to a delivery.
func (t *slotTable) take(d *delivery) {
	if at := t.rank(d.call.Number); at > 0 {
		d.slot = t.free[at-1]
		t.free = slices.Delete(t.free, at-1, at)
	} else {
		d.slot = uint32(len(t.calls))
		t.calls = append(t.calls, nil)
		t.numbers = append(t.numbers, 0)
	}
	t.calls[d.slot] = d
	t.numbers[d.slot] = d.call.Number
	d.hasSlot = true
}

// release frees the slot of a finished delivery.
func (t *slotTable) release(d *delivery) {
	t.calls[d.slot] = nil
	t.free = slices.Insert(t.free, t.rank(d.call.Number), d.slot)
}
