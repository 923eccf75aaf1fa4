package sharded

import (
	"strings"
	"sync/atomic"
	"time"
)

// mapOperations are the kinds of a Map's requests. The name of each method is "map/", its kind, and for an update its name.
var mapOperations = [...]string{"get", "put", "create", "delete", "update", "scan"}

// mapMeter counts the requests that this member makes of one Map, in the order of mapOperations. The node's own metrics of
// calls cannot tell maps apart, because all maps have the same methods.
type mapMeter [len(mapOperations)]struct {
	// calls counts the requests that have ended.
	calls atomic.Int64
	// errors counts those that have failed.
	errors atomic.Int64
	// micros is the sum of their durations, in microseconds.
	micros atomic.Int64
}

func (m *mapMeter) add(method string, duration time.Duration, err error) {
	for i, operation := range mapOperations {
		if !strings.HasPrefix(method[len("map/"):], operation) {
			continue
		}
		m[i].calls.Add(1)
		m[i].micros.Add(max(duration, 0).Microseconds())
		if err != nil {
			m[i].errors.Add(1)
		}
		return
	}
}

// sum returns a number that rises whenever a count does.
func (m *mapMeter) sum() (sum int64) {
	for i := range m {
		sum += m[i].calls.Load() + m[i].errors.Load() + m[i].micros.Load()
	}
	return sum
}

// addCounters adds the counts to those of a hearsay.Report.
func (m *mapMeter) addCounters(counters map[string]float64) {
	for i, operation := range mapOperations {
		counters[operation+"_calls"] = float64(m[i].calls.Load())
		counters[operation+"_errors"] = float64(m[i].errors.Load())
		counters[operation+"_seconds"] = float64(m[i].micros.Load()) / 1e6
	}
}
