package lane

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const us = time.Microsecond

// play adds a message at each of some times, to a lane whose calls take a time. It returns when each call began, and its size.
func play(t *testing.T, callTime time.Duration, arrivals ...time.Duration) (calls []string) {
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	n, start := c.Nodes()[0], time.Second
	l := &Lane[int]{Node: n, Send: func(messages []int, release func()) {
		defer release()
		calls = append(calls, fmt.Sprint(c.Now()-start, " ", len(messages)))
		ctx, cancel := n.WithTimeout(context.Background(), callTime)
		defer cancel()
		_ = n.WaitSignal(ctx, nil)
	}}
	for i, at := range arrivals {
		c.At(start+at, func() { l.Add(i) })
	}
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	return calls
}

func TestMessagesWaitOnlyForARecentCall(t *testing.T) {
	burst := slices.Repeat([]time.Duration{100 * us}, 30)
	for name, c := range map[string]struct {
		callTime time.Duration
		arrivals []time.Duration
		want     []string
	}{
		"each is alone":     {500 * us, []time.Duration{0, 600 * us, 1200 * us}, []string{"0s 1", "600µs 1", "1.2ms 1"}},
		"a quick call":      {500 * us, []time.Duration{0, 100 * us, 200 * us}, []string{"0s 1", "500µs 2"}},
		"a call that hangs": {time.Hour, []time.Duration{0, 100 * us, 200 * us, 4500 * us}, []string{"0s 1", "2ms 2", "4.5ms 1"}},
		"a large call":      {time.Hour, slices.Concat([]time.Duration{0}, burst, []time.Duration{3000 * us}), []string{"0s 1", "2ms 30", "12ms 1"}},
	} {
		if got := play(t, c.callTime, c.arrivals...); !slices.Equal(got, c.want) {
			t.Errorf("%s: the calls are %q, want %q", name, got, c.want)
		}
	}
}
