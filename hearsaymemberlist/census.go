package hearsaymemberlist

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// The findings of the bridge, for hearsay doctor.
var (
	skippedStep = hearsay.Finding{
		Kind:    "memberlist_step_skipped",
		Problem: "a step was skipped, so this node has switched its mode from alone to both",
		Remedy:  "set HEARSAY_MEMBERLIST=both on all nodes for as long as one runs plain memberlist",
	}
	lateKey = hearsay.Finding{
		Kind:    "memberlist_late_key",
		Problem: "the keyring received its first key after the start, so hearsay sends and accepts nothing",
		Remedy:  "restart the program with the key",
	}
)

// census counts the members in each step of the move.
type census struct {
	plain, both, alone int
	without            int // they have dropped memberlist
	unknown            int // they are in the mode Both, but the original does not list them
}

func (c census) String() string {
	return fmt.Sprintf("members: %d plain, %d both, %d alone, %d without memberlist; %d unknown to memberlist",
		c.plain, c.both, c.alone, c.without, c.unknown)
}

func (c census) gauges() map[string]float64 {
	return map[string]float64{
		"plain": float64(c.plain), "both": float64(c.both), "alone": float64(c.alone),
		"without": float64(c.without), "unknown": float64(c.unknown),
	}
}

func (m *Memberlist) takeCensus() (c census) {
	for _, shown := range m.roster.members() {
		switch shown.mode {
		case "":
			if m.mode() == Both { // otherwise a Join has just found it
				c.plain++
			}
		case Alone:
			c.alone++
		case Both:
			c.both++
			if !shown.isListed && m.mode() == Both {
				c.unknown++
			}
		}
	}
	for known := range m.node.Members() {
		if _, runsOriginal := known.Service(serviceName); !runsOriginal && isPresent(known) {
			c.without++
		}
	}
	return c
}

// reportCensus runs in each probe interval. It tells the operator how far the move is.
func (m *Memberlist) reportCensus(atStart Mode) {
	c := m.takeCensus()
	report := hearsay.Report{Gauges: c.gauges()}
	level, line := "INFO", c.String()
	isSafe := m.followKeys()
	switch {
	case !isSafe:
		report.Findings = []hearsay.Finding{lateKey}
		level = "ERR"
		line += "; " + lateKey.Problem + ": " + lateKey.Remedy + " finding=" + lateKey.Kind
	case m.mode() != atStart:
		report.Findings = []hearsay.Finding{skippedStep}
	}
	m.node.Report("memberlist", report)
	if line != m.lastLine && !m.hasLeft.Load() {
		m.lastLine = line
		m.logf(level, "%s", line)
	}
}
