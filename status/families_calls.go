package status

import "github.com/hearsay-gossip/hearsay/internal/node/methods"

// callFamilies contain the histogram of the durations of calls.
var callFamilies = []family{
	{"call_duration_seconds", histogram, "Duration of outgoing calls and of the handlers of incoming ones, by direction, method and outcome.",
		func(*snapshot, func(float64, ...Label)) {}},
	{"call_duration_seconds_bucket", part, "Calls that took at most le seconds.", func(s *snapshot, add func(float64, ...Label)) {
		for _, series := range s.calls {
			for i, bound := range methods.DurationBounds {
				add(float64(series.Buckets[i]), append(callLabels(series), boundLabel(bound))...)
			}
			add(float64(series.Count), append(callLabels(series), Label{"le", "+Inf"})...)
		}
	}},
	{"call_duration_seconds_sum", part, "Total duration of calls.", func(s *snapshot, add func(float64, ...Label)) {
		for _, series := range s.calls {
			add(series.Seconds, callLabels(series)...)
		}
	}},
	{"call_duration_seconds_count", part, "Calls that have ended.", func(s *snapshot, add func(float64, ...Label)) {
		for _, series := range s.calls {
			add(float64(series.Count), callLabels(series)...)
		}
	}},
}

func callLabels(s methods.Series) []Label {
	return []Label{{"direction", s.Direction}, {"method", s.Method}, {"outcome", s.Outcome}}
}
