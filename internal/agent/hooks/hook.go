package hooks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// Hook is an event handler. Create it with [New].
type Hook struct {
	settings settings.Hook
	program  program.Program
	filter   members.Filter
}

// New returns the hook for an entry of the configuration. dir is that of program.Parse. New reads no file.
func New(entry settings.Hook, dir string) (h Hook, err error) {
	h.settings = entry
	for _, condition := range entry.Members {
		key, value, hasValue := strings.Cut(condition, "=")
		if !hasValue && key == "available" {
			value = "true"
		}
		if err := h.filter.Add(key, value); err != nil {
			return Hook{}, err
		}
	}
	if i := slices.IndexFunc(h.filter.Status, hearsay.Status.IsGone); i >= 0 {
		return Hook{}, fmt.Errorf("status=%v selects no member, because a handler sees the live ones: select the changes died and left instead", h.filter.Status[i])
	}
	h.program, err = program.Parse(entry.Program, dir)
	return h, err
}

// Check returns an error if the program cannot run.
func (h Hook) Check() error { return h.program.Check() }

// wants reports whether a change starts the program. A program that waits for new members also needs those that have
// restarted, because a slow one gets a leave and a join as that. And it needs metadata that has come late.
func (h Hook) wants(c changes.Change) bool {
	kinds := h.settings.Changes
	return len(kinds) == 0 || slices.ContainsFunc(kinds, c.Has) ||
		slices.Contains(kinds, changes.Joined) && (c.Has(changes.Restarted) || c.HasFirstMetadata())
}
