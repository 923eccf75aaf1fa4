package frame

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
)

// Change is one line in the list of changes.
type Change struct {
	// At is the time in milliseconds.
	At int64 `json:"at"`
	// Kind is the new status of the members, "health", "views", "shards", "problem" or "solved".
	Kind string `json:"kind"`
	// Members has the IDs of the changed members.
	Members []string `json:"members,omitempty"`
	Text    string   `json:"text"`
}

// memberChanges compares the members of two frames. Equal changes form one line.
func memberChanges(at int64, before, after []Member) []Change {
	known := make(map[string]Member, len(before))
	for _, m := range before {
		known[m.ID] = m
	}
	var changes []Change
	add := func(m Member, kind, text string) {
		if text == "" {
			return
		}
		i := slices.IndexFunc(changes, func(c Change) bool { return c.Kind == kind && c.Text == text })
		if i < 0 {
			i = len(changes)
			changes = append(changes, Change{At: at, Kind: kind, Text: text})
		}
		changes[i].Members = append(changes[i].Members, m.ID)
	}
	for _, m := range after {
		old := known[m.ID]
		switch {
		case m.Status == hearsay.StatusUp && !old.Status.Live() && m.Generation != old.Generation:
			add(m, m.Status.String(), "joined") // also if no frame has shown the new process as joining
		case m.Status != old.Status:
			add(m, m.Status.String(), statusText(old.Status, m.Status))
		case m.Generation != old.Generation && m.Status == hearsay.StatusUp:
			add(m, m.Status.String(), "restarted")
		}
		ailments, recoveries := healthTexts(old, m)
		for _, text := range ailments {
			add(m, "health", text)
		}
		for _, text := range recoveries {
			add(m, "solved", text)
		}
	}
	for i := range changes {
		if c := &changes[i]; c.Kind == "suspect" && len(c.Members) == 1 {
			j := slices.IndexFunc(after, func(m Member) bool { return m.ID == c.Members[0] })
			c.Text += accuserText(after[j].Accusers)
		}
	}
	return changes
}

// healthTexts describes how the health of a live member and of its services has changed.
func healthTexts(old, m Member) (ailments, recoveries []string) {
	if !old.Status.Live() || !m.Status.Live() {
		return nil, nil
	}
	if m.Health != old.Health && isAiling(m.Health) {
		ailments = append(ailments, "health "+m.Health.String())
	} else if m.Health != old.Health {
		recoveries = append(recoveries, "health "+m.Health.String())
	}
	for _, name := range slices.Sorted(maps.Keys(m.FailingServices)) {
		if health := m.FailingServices[name]; health != old.FailingServices[name] {
			ailments = append(ailments, "service "+name+" "+health.String())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(old.FailingServices)) {
		if _, isFailing := m.FailingServices[name]; !isFailing {
			recoveries = append(recoveries, "service "+name+" no longer fails")
		}
	}
	return ailments, recoveries
}

func isAiling(h hearsay.Health) bool {
	return h == hearsay.HealthDegraded || h == hearsay.HealthUnhealthy
}

// accuserText names the accusers of a suspect, or counts them if there are many.
func accuserText(accusers []string) string {
	switch {
	case len(accusers) == 0:
		return ""
	case len(accusers) > 3:
		return fmt.Sprintf(": no answer to %d members", len(accusers))
	}
	return ": no answer to " + strings.Join(accusers, ", ")
}

// statusText describes a new status. It is empty for a status that lasts for a moment only.
func statusText(old, status hearsay.Status) string {
	switch status {
	case hearsay.StatusUp:
		switch old {
		case hearsay.StatusSuspect:
			return "answering again"
		case hearsay.StatusDead, hearsay.StatusRemoved:
			return "back"
		}
		return "joined"
	case hearsay.StatusSuspect:
		return "suspect"
	case hearsay.StatusDead:
		return "dead"
	case hearsay.StatusRemoved:
		return "left"
	}
	return ""
}

// maxListedGroups is the number of groups up to which a change lists their sizes.
const maxListedGroups = 4

// groupChanges compares the groups of two frames.
func groupChanges(at int64, before, after [][]string) []Change {
	switch {
	case len(after) > maxListedGroups:
		largest := slices.MaxFunc(after, func(a, b []string) int { return len(a) - len(b) })
		return []Change{{At: at, Kind: "views", Text: fmt.Sprintf("%d groups see different members; nodes in the largest: %d", len(after), len(largest))}}
	case len(after) > 1:
		sizes := make([]string, len(after))
		for i, group := range after {
			sizes[i] = fmt.Sprint(len(group))
		}
		return []Change{{At: at, Kind: "views", Text: fmt.Sprintf("%d groups see different members: %s nodes", len(after), strings.Join(sizes, " + "))}}
	case len(before) > 1 && len(after) == 1:
		return []Change{{At: at, Kind: "views", Text: "all nodes see the same members"}}
	}
	return nil
}

// Mistakes counts the running processes that at least one node has shown as suspect or dead,
// each time that this began. Times of a split do not count.
type Mistakes struct {
	Suspicions int `json:"suspicions"`
	Deaths     int `json:"deaths"`
}

// add compares the members of two frames.
func (m *Mistakes) add(before, after []Member) {
	if slices.ContainsFunc(after, func(m Member) bool { return m.IsAway }) {
		return
	}
	known := make(map[string]hearsay.Status, len(before))
	for _, old := range before {
		known[old.ID] = old.worst
	}
	for _, a := range after {
		if a.worst == known[a.ID] || a.Process != ProcessRunning {
			continue
		}
		switch a.worst {
		case hearsay.StatusSuspect:
			m.Suspicions++
		case hearsay.StatusDead:
			m.Deaths++
		}
	}
}
