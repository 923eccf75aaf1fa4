package program

import (
	"bytes"
	"strings"
	"sync"
)

// tailBytes is the length of the end of each output that is kept.
const tailBytes = 4 << 10

// output keeps the start and the end of what a program prints. It is safe for concurrent use.
type output struct {
	maxHead int

	mu         sync.Mutex
	head, tail []byte
	size       int64
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.size += int64(len(b))
	o.head = append(o.head, b[:min(len(b), o.maxHead-len(o.head))]...)
	o.tail = last(append(o.tail, last(b, tailBytes)...), tailBytes)
	return len(b), nil
}

// kept returns the output so far. Later writes do not change it.
func (o *output) kept() (head, tail []byte, size int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return bytes.Clone(o.head), bytes.Clone(o.tail), o.size
}

func last(b []byte, n int) []byte { return b[max(len(b)-n, 0):] }

// LastText returns up to n bytes from the end of an output, as UTF-8.
func LastText(b []byte, n int) string {
	return strings.TrimSpace(strings.ToValidUTF8(string(last(b, max(n, 0))), ""))
}
