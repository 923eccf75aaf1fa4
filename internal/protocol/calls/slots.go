package calls

import (
	"cmp"
	"slices"
)

const (
	// The number of slots that a receiver has for each caller, by its version.
	slotsOfVersion1 = 256
	slotsOfVersion2 = 1024
	maxSlots        = 4096
	// From the slot manySlots on, replies tell that number.
	manySlots = 16
	// urgentSlots are kept free for urgent calls.
	urgentSlots = 8
)

// slotTable assigns the slots of one receiver.
//
// The call numbers in a slot must increase, although calls overtake each other. So a call takes the free slot with the highest
// number below its own, and only the oldest waiting call may take the last resort, which is the one with the lowest number.
// The next oldest can use that slot afterwards, so each call gets one in the end.
type slotTable struct {
	limit int
	// calls holds the started deliveries by slot, or nil, and numbers the latest call number of each slot.
	calls   []*delivery
	numbers []uint64
	// free is sorted by numbers. The slots from len(calls) on are free too, and have the number 0.
	free []uint32
}

// rank returns the number of the slots in free that a call can take.
func (t *slotTable) rank(number uint64) int {
	at, _ := slices.BinarySearchFunc(t.free, number, func(slot uint32, number uint64) int { return cmp.Compare(t.numbers[slot], number) })
	return at
}

// usable returns the number of slots that a call can take.
func (t *slotTable) usable(number uint64, isUrgent bool) int {
	unused := t.limit - len(t.calls)
	if !isUrgent && t.limit > slotsOfVersion2 && unused+len(t.free) <= urgentSlots { // older versions have no urgent methods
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
		t.calls, t.numbers = append(t.calls, nil), append(t.numbers, 0)
	}
	t.calls[d.slot], t.numbers[d.slot], d.hasSlot = d, d.call.Number, true
}

func (t *slotTable) release(d *delivery) {
	t.calls[d.slot] = nil
	t.free = slices.Insert(t.free, t.rank(d.call.Number), d.slot)
}
