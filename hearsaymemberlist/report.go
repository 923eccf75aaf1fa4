package hearsaymemberlist

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
)

var (
	skippedStep = hearsay.Finding{
		Kind:    "memberlist_step_skipped",
		Problem: "a step was skipped, so this node has changed from the mode alone to both",
		Remedy:  "set HEARSAY_MEMBERLIST=both on all nodes for as long as one runs plain memberlist",
	}
	lateKey = hearsay.Finding{
		Kind:    "memberlist_late_key",
		Problem: "the keyring was empty at the start and has a key now, so hearsay sends and accepts nothing",
		Remedy:  "restart the program with the key",
	}
)

// review runs once in each probe interval. It tells the operator how far the move is, and repeats what has failed.
func (m *Memberlist) review() {
	m.table.wake()
	var report hearsay.Report
	if m.mode == Alone && m.table.admitsAll.Load() {
		report.Findings = append(report.Findings, skippedStep)
	}
	if !m.keys.follow() {
		report.Findings = append(report.Findings, lateKey)
		m.logOnce(&m.lastProblem, "ERR", lateKey.Problem+": "+lateKey.Remedy)
	}
	var unknown, without float64
	modes, view := map[Mode]float64{}, m.node.View()
	for _, shown := range *m.roster.list.Load() {
		if shown.id == m.node.ID() {
			shown.state = m.node.Metadata().Shared(shown.id, uint64(m.node.Generation()))
		}
		if modes[shown.mode()]++; shown.mode() == Both && !shown.isListed && m.table.admitsAll.Load() {
			unknown++
		}
	}
	for known := range view.Members() {
		if _, ok := known.Service(serviceName); !ok && isPresent(known) {
			without++
		}
	}
	report.Gauges = map[string]float64{"plain": modes[""], "both": modes[Both], "alone": modes[Alone], "without": without, "unknown": unknown}
	m.node.Report("memberlist", report)
	m.logOnce(&m.lastCensus, "INFO", fmt.Sprintf("members: %v plain, %v both, %v alone, %v without memberlist; %v unknown to memberlist",
		modes[""], modes[Both], modes[Alone], without, unknown))
	// An earlier process with this name is no member that may return, and must not count for a majority.
	for gone := range view.Gone() {
		if address, _ := gone.Service(serviceName); gone.Status == hearsay.StatusDead && gone.ID != m.node.ID() && gone.ID == idOf(m.conf.Name, address) {
			_ = m.node.Forget(gone.ID) // it fails if another node was first
		}
	}
}

// loggerOf returns the logger that the original would use.
func loggerOf(conf *memberlist.Config) *log.Logger {
	return cmp.Or(conf.Logger, log.New(cmp.Or(conf.LogOutput, io.Writer(os.Stderr)), "", log.LstdFlags))
}

// logf logs in the format of the original, from which programs read the level.
func (m *Memberlist) logf(level, format string, args ...any) {
	m.log.Printf("[%s] memberlist: hearsay: %s", level, fmt.Sprintf(format, args...))
}

func (m *Memberlist) logOnce(last *string, level, line string) {
	if *last != line && !m.hasLeft.Load() {
		*last = line
		m.logf(level, "%s", line)
	}
}

func (m *Memberlist) logFailure(what string, to member, err error) {
	if err != nil && m.running.Err() == nil {
		m.logf("ERR", "failed to send %s to %q at %v: %v", what, to.Name, to.Address(), err)
	}
}

// hearsayLogger returns a logger that passes the warnings of the hearsay node to the program's log.
func (m *Memberlist) hearsayLogger() *slog.Logger {
	omit := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}
	w := lineWriter(func(line string) { m.logf("WARN", "%s", line) })
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: omit}))
}

// lineWriter receives the lines of a logger.
type lineWriter func(line string)

func (w lineWriter) Write(b []byte) (int, error) {
	w(string(b))
	return len(b), nil
}
