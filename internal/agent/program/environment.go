package program

import (
	"maps"
	"slices"
	"strings"
)

// Prefix begins the name of each variable with data for a program. No setting of a node begins like this, so a program
// that is a node itself does not take the data for its configuration.
const Prefix = "HEARSAY_RUN_"

// maxValueBytes limits the value of a variable. With longer ones, a system may refuse to start the program.
const maxValueBytes = 32 << 10

// Variable is the name of a variable without [Prefix]. It is a constant, and never a text of a member.
type Variable string

// environment returns the variables of a program. It does not inherit the agent's own settings, which can contain
// keys, and would give a second node the agent's ID.
func environment(inherited []string, cfg Config, data map[Variable]string) []string {
	all := slices.DeleteFunc(slices.Clone(inherited), func(entry string) bool {
		return strings.HasPrefix(strings.ToUpper(entry), "HEARSAY_") || strings.HasPrefix(entry, "NOTIFY_SOCKET=")
	})
	all = append(all, "HEARSAY_ADMIN="+cfg.Admin, Prefix+"NODE="+valueOf(cfg.Node))
	for _, name := range slices.Sorted(maps.Keys(data)) {
		all = append(all, Prefix+string(name)+"="+valueOf(data[name]))
	}
	return all
}

// valueOf returns a text as a variable can hold it.
func valueOf(text string) string {
	text = strings.ReplaceAll(text, "\x00", "\uFFFD")
	if len(text) > maxValueBytes {
		return strings.ToValidUTF8(text[:maxValueBytes], "")
	}
	return text
}
