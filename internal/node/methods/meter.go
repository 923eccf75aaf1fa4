package methods

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// outcome is the label for the result of a call. A handler has one of the first two.
type outcome string

const (
	outcomeOK         outcome = "ok"
	outcomeError      outcome = "error"
	outcomeNoHandler  outcome = "no_handler"
	outcomeGone       outcome = "gone"
	outcomeOverloaded outcome = "overloaded"
	outcomeCanceled   outcome = "canceled"
	outcomeNoAnswer   outcome = "no_answer"
	outcomeRefused    outcome = "refused"
)

// outcomeOf classifies the error of an outgoing call.
func outcomeOf(err error) outcome {
	if err == nil {
		return outcomeOK
	}
	switch _, isOfHandler := errors.AsType[*HandlerError](err); {
	case isOfHandler:
		return outcomeError
	case errors.Is(err, ErrNoHandler):
		return outcomeNoHandler
	case errors.Is(err, ErrGone):
		return outcomeGone
	case errors.Is(err, errOverloaded):
		return outcomeOverloaded
	case errors.Is(err, context.Canceled):
		return outcomeCanceled
	case errors.Is(err, ErrNotCalled) && !errors.Is(err, ErrNoAnswer):
		return outcomeRefused
	}
	return outcomeNoAnswer
}

const (
	// Methods beyond the first maxLabels, and those whose name is unfit, count as otherMethod.
	maxLabels     = 128
	maxLabelBytes = 200
	otherMethod   = "other"
)

// DurationBounds are the upper bounds of Series.Buckets.
var DurationBounds = [...]time.Duration{
	time.Millisecond, 5 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond, 10 * time.Second,
}

// Labels identify a Series.
type Labels struct{ Direction, Method, Outcome string }

// Series is a histogram of the durations of calls. Each bucket includes those before it.
type Series struct {
	Labels
	Buckets [len(DurationBounds)]uint64
	Count   uint64
	Seconds float64
}

// meter has the histograms of a node.
type meter struct {
	mu      sync.Mutex
	methods map[string]bool
	series  map[Labels]*Series
	// last is the series of the latest call, or nil. Comparing its labels is quicker than hashing them.
	last *Series
}

func (m *meter) add(call CallInfo, result outcome, duration time.Duration) {
	labels := Labels{"outgoing", call.Method, string(result)}
	if call.Incoming {
		labels.Direction = "incoming"
	}
	if call.isPrivate() && strings.Count(call.Method, "/") > 2 { // the last part names a process
		labels.Method = call.Method[:strings.LastIndexByte(call.Method, '/')]
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil || m.last.Labels != labels {
		m.last = m.series[labels]
	}
	if m.last == nil {
		m.last = m.open(labels)
	}
	s := m.last
	for i := len(DurationBounds) - 1; i >= 0 && duration <= DurationBounds[i]; i-- {
		s.Buckets[i]++
	}
	s.Count, s.Seconds = s.Count+1, s.Seconds+max(duration, 0).Seconds()
}

// open returns the series for labels that have none of their own. A mistyped name takes no label from the real methods.
func (m *meter) open(labels Labels) *Series {
	if m.series == nil {
		m.methods, m.series = make(map[string]bool), make(map[Labels]*Series)
	}
	name := labels.Method
	if len(m.methods) < maxLabels && name != "" && len(name) <= maxLabelBytes && utf8.ValidString(name) && labels.Outcome != string(outcomeNoHandler) {
		m.methods[name] = true
	}
	if !m.methods[name] {
		labels.Method = otherMethod
	}
	if m.series[labels] == nil {
		m.series[labels] = &Series{Labels: labels}
	}
	return m.series[labels]
}

// Durations returns the histograms, sorted by their labels.
func (p *Pipeline) Durations() (all []Series) {
	p.meter.mu.Lock()
	for s := range maps.Values(p.meter.series) {
		all = append(all, *s)
	}
	p.meter.mu.Unlock()
	slices.SortFunc(all, func(a, b Series) int {
		return cmp.Or(cmp.Compare(a.Direction, b.Direction), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Outcome, b.Outcome))
	})
	return all
}
