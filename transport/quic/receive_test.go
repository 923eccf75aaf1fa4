package quic

import "testing"

func TestStreamBufferSkipsSizesOnlyWithSpareMemory(t *testing.T) {
	const k = 1 << 10
	for name, test := range map[string]struct{ full, last, ownTaken, othersTaken, want int }{
		"first buffer":         {0, 70 * k, 0, 0, 4 * k},
		"first stream":         {4 * k, 0, 0, 0, 8 * k},
		"in a transfer":        {4 * k, 70 * k, 0, 0, 128 * k},
		"larger than the last": {64 * k, 10 * k, 0, 0, 128 * k},
		"at the limit":         {4 * k, 200 * k, 0, 0, 200 * k},
		"little memory":        {4 * k, 70 * k, 0, 424 * k, 8 * k},
		"little of the share":  {4 * k, 70 * k, 200 * k, 0, 8 * k},
	} {
		config := Config{MaxEnvelopeBytes: 200 * k, StreamBytes: 1024 * k}
		n := &network{config: config, budget: newBudget(config)}
		c := &connection{network: n, buffers: n.budget.open(nil, "peer")}
		c.lastStreamBytes.Store(int64(test.last))
		c.buffers.Reserve(int64(test.ownTaken))
		n.budget.all.buffers.Reserve(int64(test.othersTaken))
		if got := c.nextBufferSize(test.full); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
