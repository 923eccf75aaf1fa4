package jobs

import (
	"slices"
	"testing"
	"time"
)

func TestStartsOfCronRunOnceInEachPeriod(t *testing.T) {
	const second, minute, hour, day = time.Second, time.Minute, time.Hour, 24 * time.Hour
	midnight := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name   string
		period time.Duration
		// starts and want count from midnight.
		starts, want []time.Duration
	}{
		{"clocks around midnight", day, []time.Duration{-20 * second, 0, 20 * second, day - second, day + second},
			[]time.Duration{-20 * second, day - second}},
		{"clocks around the last minute", day, []time.Duration{-70 * second, -40 * second}, []time.Duration{-70 * second}},
		{"each minute", minute, []time.Duration{-3 * second, 4 * second, 57 * second, 64 * second, 124 * second},
			[]time.Duration{-3 * second, 57 * second, 124 * second}},
		{"more starts than periods", day, []time.Duration{3 * hour, 23 * hour, day + hour, day + 2*hour}, []time.Duration{3 * hour, day + hour}},
		{"a waiter of an earlier period", hour, []time.Duration{2 * hour, 2*hour - 40*second}, []time.Duration{2 * hour}},
		{"clocks that were a year ahead", day, []time.Duration{365 * day, 0, second}, []time.Duration{365 * day, 0}},
	} {
		var value []byte
		var runs []time.Duration
		for _, start := range c.starts {
			now := midnight.Add(start)
			if turn := turnOf(decodeJobRecord(value).comparedWith(now), c.period, now); turn.IsDue {
				value, runs = turn.Success, append(runs, start)
			}
		}
		if !slices.Equal(runs, c.want) {
			t.Errorf("%s: runs at %v, want %v", c.name, runs, c.want)
		}
	}
}
