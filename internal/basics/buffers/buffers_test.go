package buffers

import "testing"

func TestBuffersAreEmptyAndWasteLittle(t *testing.T) {
	for size := 0; size < 2*maxBytes; size += 1 + size/50 {
		b := Get(size)
		if len(b) != 0 || cap(b) < size || cap(b) > size+size/4 {
			t.Fatalf("a buffer for %d bytes has the length %d and the capacity %d", size, len(b), cap(b))
		}
		Put(b[:size])
		Put(make([]byte, size))
	}
}
