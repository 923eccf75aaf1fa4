package scenario

import (
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Result has the measurements of one run. All times are in seconds of virtual time.
// `hearsay sim -json` prints one Result per run.
type Result struct {
	Scenario string `json:"scenario"`
	Nodes    int    `json:"nodes"`
	Seed     uint64 `json:"seed"`
	Detector string `json:"detector"`
	// VirtualSeconds is the length of the run.
	VirtualSeconds float64 `json:"virtual_seconds"`
	// Crashes is the number of crashes of members. Undetected is the number of crashes
	// that no node reported. Neither includes Missed.
	Crashes    int `json:"crashes"`
	Undetected int `json:"undetected"`
	// Missed counts the crashes whose process restarted before any node reported
	// them.
	Missed int `json:"missed,omitempty"`
	// Detection contains the times from a crash to the first report. Dissemination
	// contains the times from the first report to the last.
	Detection     []float64 `json:"detection,omitempty"`
	Dissemination []float64 `json:"dissemination,omitempty"`
	// FalseDeaths counts reports of dead members that run.
	FalseDeaths sim.FalseDeaths `json:"false_deaths"`
	// Updates has the times until updates reached the other nodes. LateUpdates
	// counts the updates that had not reached all nodes after 4 s.
	Updates     []UpdateResult `json:"updates,omitempty"`
	LateUpdates int            `json:"late_updates,omitempty"`
	// Joins has the time from start to joined of each process.
	Joins []float64 `json:"joins,omitempty"`
	// ConvergenceWaits has the time that the last wait for convergence of each running node took.
	ConvergenceWaits []float64 `json:"convergence_waits,omitempty"`
	// Calls has the results of calls between members.
	Calls sim.CallResults `json:"calls,omitzero"`
	// Marks has the measurements of each mark, by its name.
	Marks map[string]MarkResult `json:"marks,omitempty"`
	// StatusChanges is the greatest number of status changes of one member that one
	// healthy node reported.
	StatusChanges int `json:"status_changes"`
	// DeathUpdates is the greatest number of topology updates with dead members
	// that one healthy node published.
	DeathUpdates int `json:"death_updates"`
	// Superseded and Evicted count the processes that ended in these ways.
	Superseded int `json:"superseded,omitempty"`
	Evicted    int `json:"evicted,omitempty"`
	// TableGrowth is the greatest number of table entries per live member.
	TableGrowth float64 `json:"table_growth"`
	// FirstComparison is the time of the first message of anti-entropy; 0 if there
	// was none.
	FirstComparison float64 `json:"first_comparison,omitempty"`
	// Traffic is the traffic of the whole run. Windows contains the traffic of parts of
	// the run, by name.
	Traffic TrafficResult            `json:"traffic"`
	Windows map[string]TrafficResult `json:"windows,omitempty"`
	// Zones is nil unless the cluster has zones and a quiet phase.
	Zones *ZonesResult `json:"zones,omitempty"`
	// LogHash is the SHA-256 of the event log, which has LogLines lines.
	LogHash  string `json:"log_hash"`
	LogLines uint64 `json:"log_lines"`
	// OK is the verdict. A scenario that must fail is OK if it failed.
	OK bool `json:"ok"`
	// Failure describes the broken rule or expectation, and Repeat is the command
	// that repeats the run.
	Failure string `json:"failure,omitempty"`
	Repeat  string `json:"repeat,omitempty"`
}

// MarkResult has the times from a mark until all nodes agreed; −1 means never.
type MarkResult struct {
	// Tables and Views are the times until the tables of all nodes, and the views
	// that they publish, were equal and complete.
	Tables float64 `json:"tables"`
	Views  float64 `json:"views"`
	// StatusChanges is Result.StatusChanges at the mark.
	StatusChanges int `json:"status_changes"`
}

// UpdateResult has the times until an update reached half, 99 % and all of the other
// nodes.
type UpdateResult struct {
	Half float64 `json:"half"`
	P99  float64 `json:"p99"`
	All  float64 `json:"all"`
}

// TrafficResult is the traffic of a period.
type TrafficResult struct {
	// Packets, Bytes and PartBytes are per node and second.
	Packets   float64            `json:"packets"`
	Bytes     float64            `json:"bytes"`
	PartBytes map[string]float64 `json:"part_bytes"`
	// TotalBytes and PartPackets are totals of all nodes.
	TotalBytes  uint64            `json:"total_bytes"`
	PartPackets map[string]uint64 `json:"part_packets"`
}

// lateAfter is the time after which an update counts as late.
const lateAfter = 4 * time.Second

func newResult(s Scenario, r Request, c *sim.Cluster, failure *sim.Failure) Result {
	m := c.Monitor()
	result := Result{
		Scenario: r.Scenario, Nodes: c.Options().Nodes, Seed: r.Seed, Detector: c.Options().Detector,
		VirtualSeconds: c.Now().Seconds(), FalseDeaths: m.FalseDeaths, Calls: m.Calls,
		StatusChanges: m.MaxStatusChanges(), DeathUpdates: m.MaxDeathUpdates(),
		Superseded: m.Superseded, Evicted: m.Evicted, TableGrowth: m.MaxTableGrowth,
		FirstComparison: c.Traffic().FirstComparison().Seconds(), Traffic: newTrafficResult(c.Traffic().Total()),
		Marks: make(map[string]MarkResult), Windows: make(map[string]TrafficResult),
		LogHash: c.Log().Hash(), LogLines: c.Log().Lines(), OK: (failure == nil) != s.MustFail,
	}
	if failure != nil {
		result.Failure, result.Repeat = failure.Error(), failure.Repeat
	}
	for _, crash := range m.Crashes {
		result.addCrash(crash)
	}
	for _, update := range m.Updates {
		result.addUpdate(update)
	}
	for _, d := range m.Joins {
		result.Joins = append(result.Joins, d.Seconds())
	}
	for _, n := range c.Nodes() {
		if wait, ok := n.ConvergenceWait(); ok {
			result.ConvergenceWaits = append(result.ConvergenceWaits, wait.Seconds())
		}
	}
	for _, mark := range m.Marks {
		result.Marks[mark.Name] = MarkResult{
			secondsSince(mark, mark.TablesAgreedAt), secondsSince(mark, mark.ViewsAgreedAt), mark.MaxStatusChanges,
		}
	}
	for _, w := range c.Traffic().Windows() {
		result.Windows[w.Name] = newTrafficResult(w.Traffic)
	}
	result.Zones = newZonesResult(c, result.Updates)
	return result
}

func secondsSince(mark *sim.Mark, at membership.Instant) float64 {
	if at == 0 {
		return -1
	}
	return at.Sub(mark.At).Seconds()
}

func (r *Result) addCrash(crash *sim.Crash) {
	if crash.FirstReportedAt != 0 {
		r.Detection = append(r.Detection, crash.FirstReportedAt.Sub(crash.At).Seconds())
	}
	if crash.ReportedByAllAt != 0 {
		r.Dissemination = append(r.Dissemination, crash.ReportedByAllAt.Sub(crash.FirstReportedAt).Seconds())
	}
	switch {
	case crash.FirstReportedAt != 0:
		r.Crashes++
	case crash.RestartedEarly:
		r.Missed++
	default:
		r.Crashes++
		r.Undetected++
	}
}

func (r *Result) addUpdate(u *sim.Update) {
	switch {
	case !u.Complete():
		r.LateUpdates++
		return
	case len(u.Delays) == 0:
		return // there was no other node
	}
	at := func(share float64) float64 { return Quantile(u.Delays, share).Seconds() }
	r.Updates = append(r.Updates, UpdateResult{at(0.5), at(0.99), at(1)})
	if slices.Max(u.Delays) > lateAfter {
		r.LateUpdates++
	}
}

// Quantile returns the smallest value that is not exceeded by a share of the values, or 0 if there are none.
func Quantile[T float64 | time.Duration](values []T, share float64) T {
	if len(values) == 0 {
		return 0
	}
	i := int(share*float64(len(values))+0.999999) - 1
	return slices.Sorted(slices.Values(values))[min(max(i, 0), len(values)-1)]
}

func newTrafficResult(t sim.Traffic) TrafficResult {
	packets, bytes := t.PerNodeSecond()
	result := TrafficResult{
		Packets: packets, Bytes: bytes, PartBytes: make(map[string]float64),
		TotalBytes: t.Bytes, PartPackets: make(map[string]uint64),
	}
	for part, count := range t.PartPackets {
		if count > 0 {
			result.PartPackets[sim.Part(part).String()] = count
		}
	}
	for part, sum := range t.PartBytes {
		if sum > 0 && t.NodeSeconds > 0 {
			result.PartBytes[sim.Part(part).String()] = float64(sum) / t.NodeSeconds
		}
	}
	return result
}
