package rtt

import "time"

// Limits of the probe timeout.
const (
	minProbeTimeout     = 20 * time.Millisecond
	defaultProbeTimeout = 100 * time.Millisecond
	// MinSamples is the number of round trips after which the estimate replaces the
	// default.
	MinSamples = 3
	// maxTimeoutDoublings limits the backoff.
	maxTimeoutDoublings = 8
)

// Estimator estimates the round-trip time with a smoothed mean and mean deviation
// (RFC 6298). One estimator serves all members: most delays come from this node's own
// load, and a single member is probed too rarely.
type Estimator struct {
	// mean is the smoothed round-trip time (SRTT), or 0 before the first sample.
	mean time.Duration
	// deviation is the smoothed distance of the samples from mean (RTTVAR).
	deviation time.Duration
	// samples counts the round trips, up to MinSamples.
	samples int
	// doublings counts the timeouts since the last sample.
	doublings int
	// maxTimeout is a quarter of the probe interval, so that a direct and an indirect probe fit into one interval.
	maxTimeout time.Duration
}

// New returns the estimator of a node that probes at an interval.
func New(interval time.Duration) Estimator { return Estimator{maxTimeout: interval / 4} }

// Observe adds the round-trip time of one probe. Each probe has its own sequence, so an
// answer is never ambiguous (RFC 6298, section 3). Values above the maximum timeout are
// reduced to it. Otherwise the pause of one member would delay the detection of all
// others for many probe intervals.
func (e *Estimator) Observe(rtt time.Duration) {
	rtt = min(max(rtt, 0), e.maxTimeout)
	if e.samples == 0 {
		e.mean = rtt
		e.deviation = rtt / 2
	} else {
		e.deviation += ((e.mean - rtt).Abs() - e.deviation) / 4
		e.mean += (rtt - e.mean) / 8
	}
	e.samples = min(e.samples+1, MinSamples)
	e.doublings = 0
}

// BackOff doubles the timeout until the next sample (RFC 6298, sections 5.5 and 5.7).
func (e *Estimator) BackOff() { e.doublings = min(e.doublings+1, maxTimeoutDoublings) }

// EndBackOff takes the doublings back, because a failed member explains the timeouts.
func (e *Estimator) EndBackOff() { e.doublings = 0 }

// Timeout returns the time to wait for the ack of a direct probe.
func (e *Estimator) Timeout() time.Duration {
	wait := defaultProbeTimeout
	if e.samples >= MinSamples {
		wait = max(e.mean+4*e.deviation, minProbeTimeout)
	}
	return min(wait<<e.doublings, e.maxTimeout)
}

// MaxTimeout returns the largest result of Timeout.
func (e *Estimator) MaxTimeout() time.Duration { return e.maxTimeout }

// Mean returns the smoothed round-trip time, or 0 before the first sample.
func (e *Estimator) Mean() time.Duration { return e.mean }
