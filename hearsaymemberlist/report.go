package hearsaymemberlist

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
)

var (
	skippedStep = hearsay.Finding{Kind: "memberlist_step_skipped", Problem: "a step was skipped, so this node has changed from the mode alone to both",
		Remedy: "set HEARSAY_MEMBERLIST=both on all nodes for as long as one runs plain memberlist"}
	lateKey = hearsay.Finding{Kind: "memberlist_late_key", Problem: "the keyring has got its first key after the start, so hearsay sends and accepts nothing",
		Remedy: "restart the program with the key"}
)

// review runs in each probe interval. It repeats what has failed, and tells the operator how far the move is.
func (m *Memberlist) review(atStart Mode) {
	m.roster.wake()
	view, n := m.node.View(), map[string]float64{"plain": 0, "both": 0, "alone": 0, "without": 0, "unknown": 0}
	for _, shown := range m.roster.members() {
		if n[cmp.Or(string(shown.mode), "plain")]++; shown.mode == Both && !shown.isListed && m.isBoth.Load() {
			n["unknown"]++
		}
	}
	for known := range view.Members() {
		if _, ok := known.Service(serviceName); !ok && isPresent(known) {
			n["without"]++
		}
	}
	report, level := hearsay.Report{Gauges: n}, "INFO"
	line := fmt.Sprintf("members: %v plain, %v both, %v alone, %v without memberlist; %v unknown to memberlist", n["plain"], n["both"], n["alone"], n["without"], n["unknown"])
	if !m.followKeys() {
		report.Findings, level, line = []hearsay.Finding{lateKey}, "ERR", line+"; "+lateKey.Problem+": "+lateKey.Remedy
	} else if atStart == Alone && m.isBoth.Load() {
		report.Findings = []hearsay.Finding{skippedStep}
	}
	if m.node.Report("memberlist", report); line != m.lastLine && !m.hasLeft.Load() {
		m.lastLine = line
		m.logf(level, "%s", line)
	}
	// A dead member must not count for a majority if another process has its address, or this one its name.
	for gone := range view.Gone() {
		address, _ := gone.Service(serviceName)
		if gone.Status == hearsay.StatusDead && gone.ID != m.node.ID() &&
			(m.table.contact(address).isPlain || view.SharesAddress(gone) != "" || gone.ID == idOf(m.conf.Name, address)) {
			_ = m.node.Forget(gone.ID) // it fails if that is done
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

// hearsayLogger returns a logger that passes the warnings of the hearsay node to the program's log.
func (m *Memberlist) hearsayLogger() *slog.Logger {
	w := lineWriter(func(line string) { _, text, _ := strings.Cut(line, " msg="); m.logf("WARN", "%s", text) })
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// lineWriter receives the lines of a logger.
type lineWriter func(line string)

func (w lineWriter) Write(b []byte) (int, error) { w(string(b)); return len(b), nil }
