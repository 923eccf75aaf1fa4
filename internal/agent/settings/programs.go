package settings

import (
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// DefaultProgramGrace is the default time between SIGTERM and SIGKILL.
const DefaultProgramGrace = 5 * time.Second

// Programs has the settings for the programs of all handlers and checks.
type Programs struct{ Grace time.Duration }

func programSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Duration("agent.program_grace", 10*time.Millisecond, time.Hour, DefaultProgramGrace, &a.Programs.Grace,
			"Time between SIGTERM and SIGKILL when the agent stops the program of a handler or a check."),
	}
}

// splitNamed reads NAME=PROGRAM. The sign in an option such as --token=x does not end a name.
func splitNamed(entry string) (name, program string, ok bool) {
	name, program, _ = strings.Cut(entry, "=")
	name, program = strings.TrimSpace(name), strings.TrimSpace(program)
	isURL := strings.Contains(name, "://") && strings.Contains(name, "?") // the = is that of its query
	return name, program, name != "" && program != "" && !strings.Contains(name, " -") && !isURL
}

// withoutArguments returns the start of an entry with a program, for an error. The arguments may be secret.
func withoutArguments(entry string) string {
	if words := strings.Fields(entry); len(words) > 1 {
		entry = words[0] + " …"
	}
	return withoutCredentials(entry)
}

// withoutCredentials returns the start of an address for an error, without a user, a password and a query.
func withoutCredentials(address string) string {
	if at := strings.LastIndexByte(address, '@'); at >= 0 && strings.Contains(address[:at], ":") {
		address = urlStart.FindString(address) + "…" + address[at:]
	}
	if start, _, hasQuery := strings.Cut(address, "?"); hasQuery {
		address = start + "?…"
	}
	return notation.Abridge(address)
}
