package quic

import "testing"

func TestStreamBufferSkipsSizesOnlyWithSpareMemory(t *testing.T) {
	const k = 1 << 10
	for name, test := range map[string]struct{ full, last, free, want int }{
		"first buffer":         {0, 70 * k, 1024 * k, 4 * k},
		"first stream":         {4 * k, 0, 1024 * k, 8 * k},
		"in a transfer":        {4 * k, 70 * k, 1024 * k, 128 * k},
		"larger than the last": {64 * k, 10 * k, 1024 * k, 128 * k},
		"at the limit":         {4 * k, 200 * k, 1024 * k, 200 * k},
		"little memory":        {4 * k, 70 * k, 600 * k, 8 * k},
	} {
		n := &network{config: Config{MaxEnvelopeBytes: 200 * k, StreamBytes: 1024 * k}, budget: newBudget(Config{StreamBytes: test.free})}
		if got := n.nextBufferSize(test.full, test.last); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
