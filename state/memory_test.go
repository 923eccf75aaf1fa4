package state

import (
	"encoding/binary"
	"runtime"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestSlotCostCoversItsMemory protects other nodes: if slots counted less than
// the memory they take, a member could use several times its limit on every
// other node.
func TestSlotCostCoversItsMemory(t *testing.T) {
	testenv.Slow(t)
	const perDelta = 64
	for _, slots := range []int{1 << 12, 7 << 12, 7<<12 + perDelta, 1 << 16} {
		before := heapInUse()
		c := NewStore(Config{})
		var d Delta
		for version := 0; version < slots; version += perDelta {
			d = Delta{Changes: d.Changes[:0]}
			for i := range perDelta {
				key := binary.LittleEndian.AppendUint32(nil, uint32(version+i))
				d.Changes = append(d.Changes, Change{
					Slot: Slot{Type: 1, Field: 1, Key: string(key)}, Version: uint64(version + i + 1), Value: []byte{8, 1},
				})
			}
			c.Apply(&d, nil)
		}
		used := heapInUse() - before
		t.Logf("%d slots: %d bytes a slot, counted as %d", slots, used/slots, c.Bytes()/slots)
		if used > c.Bytes()+c.Bytes()/4 {
			t.Errorf("%d slots use %d bytes and count as %d", slots, used, c.Bytes())
		}
		runtime.KeepAlive(c)
	}
}

func heapInUse() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
