package hooks

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// input is what one run of a program gets. The names of its fields in JSON are stable.
type input struct {
	// IsStart is true until a run has succeeded.
	IsStart bool             `json:"start"`
	Changes []changes.Change `json:"changes"`
	Members []members.Member `json:"members"`
	// Freshness is stale if Members are the last good ones.
	Freshness hearsay.Freshness `json:"freshness,omitzero"`
	// hasNewFreshness: the last run that has succeeded had another one, and the hook wants to know.
	hasNewFreshness bool
}

// job returns the run of a hook for an input. No variable has a text of a member.
func (h memberSubject) job(in input) program.Job {
	job := program.Job{Timeout: h.settings.Timeout, Variables: map[program.Variable]string{"EVENT": in.kinds(), "FRESHNESS": in.Freshness.String()}}
	if h.settings.Input == "lines" {
		job.Input = in.lines(h.filter.Service)
		return job
	}
	text, err := json.Marshal(in)
	if err != nil {
		panic("BUG: the input of an event handler cannot be encoded: " + err.Error())
	}
	job.Input = append(text, '\n')
	return job
}

// kinds returns the kinds of all changes, with spaces between them.
func (in input) kinds() string {
	var kinds []string
	if in.IsStart {
		kinds = append(kinds, "start")
	}
	for _, kind := range changes.Kinds {
		if slices.ContainsFunc(in.Changes, func(c changes.Change) bool { return c.Has(kind) }) {
			kinds = append(kinds, kind)
		}
	}
	if in.hasNewFreshness {
		kinds = append(kinds, "freshness")
	}
	return strings.Join(kinds, " ")
}

// lines returns a line for each change and each member. Tabs separate the fields, and no field is empty or has a space.
// The order of the fields is stable, and new ones go to the end.
func (in input) lines(services []string) []byte {
	var text bytes.Buffer
	line := func(what string, m members.Member, at string) {
		fields := []string{what, word(m.ID), at, m.Status.String(), members.HealthOf(m, services).String(), roleList(m), serviceList(m), labelList(m)}
		for i, field := range fields {
			fields[i] = cmp.Or(field, "-")
		}
		text.WriteString(strings.Join(fields, "\t") + "\n")
	}
	for _, c := range in.Changes {
		line(strings.Join(c.Kinds, ","), c.Member, addressOfChange(c, services))
	}
	for _, m := range in.Members {
		line("member", m, address(m, services))
	}
	return text.Bytes()
}

// addressOfChange also has the address of a service that has just failed, so that a program can remove it.
func addressOfChange(c changes.Change, services []string) string {
	if len(services) > 0 && c.Before != nil && c.Member.ServiceHealth[services[0]] == hearsay.HealthUnhealthy {
		return address(*c.Before, services)
	}
	return address(c.Member, services)
}

// address returns the address of the first of some services, or without any the IP address of the member.
func address(m members.Member, services []string) string {
	if len(services) > 0 {
		if at, ok := m.Service(services[0]); ok {
			return escape(at.String(), "[]")
		}
	} else if len(m.Endpoints) > 0 {
		return word(m.Endpoints[0].Address.Addr().String())
	}
	return ""
}

func roleList(m members.Member) string {
	var roles []string
	for _, role := range m.Roles {
		roles = append(roles, word(role))
	}
	return strings.Join(roles, ",")
}

func serviceList(m members.Member) string {
	var pairs []string
	for _, s := range m.Services {
		pairs = append(pairs, word(s.Name)+"="+escape(s.Address.String(), "[]"))
	}
	return strings.Join(pairs, ",")
}

func labelList(m members.Member) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
		pairs = append(pairs, word(name)+"="+word(m.Labels[name]))
	}
	return strings.Join(pairs, ",")
}

// word returns a text of a member as a word without separators, and without meaning for a shell.
func word(text string) string { return escape(text, "") }

// escape encodes bytes as in a URL, except for letters, digits, some harmless characters and those in also. A hyphen at
// the start would look like an option, or like an empty field.
func escape(text, also string) string {
	var b strings.Builder
	for i, c := range []byte(text) {
		isPlain := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' && i > 0 ||
			strings.IndexByte("._:/@+", c) >= 0 || strings.IndexByte(also, c) >= 0
		if isPlain {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}
