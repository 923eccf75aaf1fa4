package nodecore

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// Report is hearsay.Report.
type Report struct {
	// Findings are the present problems.
	Findings []diagnosis.Finding `json:"findings,omitempty"`
	// Settings has the values that must be equal on all members, by name.
	Settings map[string]string `json:"settings,omitempty"`
	// Gauges and Counters are metrics, by name.
	Gauges   map[string]float64 `json:"gauges,omitempty"`
	Counters map[string]float64 `json:"counters,omitempty"`
}

// reports has the latest report of each library.
type reports struct {
	mu        sync.Mutex
	byLibrary map[string]Report
}

// Report is that of hearsay.AnyNode.
func (m *Machine) Report(library string, r Report) {
	r = Report{slices.Clone(r.Findings), maps.Clone(r.Settings), encodable(r.Gauges), encodable(r.Counters)}
	for i := range r.Findings {
		r.Findings[i].Kind = strings.ToValidUTF8(r.Findings[i].Kind, "?") // it is a label
	}
	library = strings.ToValidUTF8(library, "?")
	m.reports.mu.Lock()
	defer m.reports.mu.Unlock()
	if m.reports.byLibrary == nil {
		m.reports.byLibrary = map[string]Report{}
	}
	m.reports.byLibrary[library] = r
	if len(r.Findings)+len(r.Settings)+len(r.Gauges)+len(r.Counters) == 0 {
		delete(m.reports.byLibrary, library)
	}
}

// encodable returns a copy of metrics without those that JSON or Prometheus cannot represent.
func encodable(metrics map[string]float64) map[string]float64 {
	metrics = maps.Clone(metrics)
	maps.DeleteFunc(metrics, func(name string, value float64) bool {
		return !utf8.ValidString(name) || math.IsNaN(value) || math.IsInf(value, 0)
	})
	return metrics
}

// Reports returns the latest report of each library. The caller must not change their maps and slices.
func (m *Machine) Reports() map[string]Report {
	m.reports.mu.Lock()
	defer m.reports.mu.Unlock()
	return maps.Clone(m.reports.byLibrary)
}
