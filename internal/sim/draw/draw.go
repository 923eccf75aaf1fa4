package draw

import (
	"math"
	"math/rand/v2"
	"time"
)

// One returns one of the choices. Repeat a choice to make it more likely.
func One[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// OneIn is true once in n times.
func OneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

// Count returns a number of independent events, from a Poisson distribution.
func Count(r *rand.Rand, mean float64) int {
	count := 0
	for sum := r.ExpFloat64(); sum < mean; sum += r.ExpFloat64() {
		count++
	}
	return count
}

// Side returns one side of a partition: the victim, followed by about one in n of the other nodes.
func Side[N comparable](r *rand.Rand, nodes []N, victim N, n int) []N {
	side := []N{victim}
	for _, other := range nodes {
		if other != victim && OneIn(r, n) {
			side = append(side, other)
		}
	}
	return side
}

// Below returns a time from 0 to just below a positive limit. All are equally likely.
func Below(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

// Around returns a time from an exponential distribution.
func Around(r *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(r.ExpFloat64() * float64(mean))
}

// Between returns a length. A short one is as likely as one ten times as long. least must be positive.
func Between(r *rand.Rand, least, most time.Duration) time.Duration {
	return onLogScale(least, most, r.Float64())
}

// MostlyLong is Between with three quarters of the lengths in the upper half of the scale.
func MostlyLong(r *rand.Rand, least, most time.Duration) time.Duration {
	return onLogScale(least, most, math.Sqrt(r.Float64()))
}

func onLogScale(least, most time.Duration, position float64) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), position))
}
