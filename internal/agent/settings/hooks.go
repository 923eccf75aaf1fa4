package settings

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Hooks has the settings for the programs that react to changes.
type Hooks struct {
	OnEvent []Hook
	OnKey   []KeyHook
}

// KeyHook is one key handler. It has a Key or a Prefix. With neither, it follows all keys.
type KeyHook struct {
	Key, Prefix string
	Program     string
	// Input is "json" or "value".
	Input   string
	Timeout time.Duration
}

// Hook is one event handler.
type Hook struct {
	Program string
	// Changes has the kinds of change that start the program, or is empty for all.
	Changes []string
	// Members has the conditions that select the members, such as "role=web".
	Members []string
	// Input is "json" or "lines".
	Input   string
	Timeout time.Duration
}

// ChangeKinds returns the kinds of package changes.
func ChangeKinds() []string {
	return []string{"joined", "left", "died", "restarted", "labels", "roles", "services", "health", "version", "addresses", "status"}
}

// hookSettings are the agent's settings for the programs that react to changes.
func hookSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Records("agent.on_event", &a.Hooks.OnEvent,
			config.RecordForm[Hook]{Fields: hookFields, Short: shortHook},
			"Event handlers: programs to run when members change. Short form: `\"role=web,health: ./alert\"`. Flag: `-on-event`."),
	}
}

func hookFields(h *Hook) []config.Setting {
	return []config.Setting{
		config.Program("program", &h.Program, "The program and its arguments, executed without a shell.").Required(),
		config.Choices("changes", ChangeKinds(), &h.Changes, "Kinds of change that trigger the program.").WithDefault("all"),
		config.List("members", "list of conditions", config.AcceptAny, &h.Members,
			"Filters that select the members the program sees, such as `role=web`, `label=shard=7` or `available`.").AsText().WithDefault("all"),
		config.Choice("input", []string{"json", "lines"}, &h.Input, "Format of the program's standard input.").WithValue("json"),
		config.Duration("timeout", 100*time.Millisecond, time.Hour, time.Minute, &h.Timeout, "Time after which the program is stopped and the run counts as failed."),
	}
}

// filterStart matches a word that is more likely a filter than a program. A drive of Windows has one letter.
var filterStart = regexp.MustCompile(`^[a-z-]{2,}[=,:]`)

// shortHook reads PROGRAM, or "WORD,WORD: PROGRAM".
func shortHook(entry string) (map[string]string, error) {
	first, rest, _ := strings.Cut(strings.TrimSpace(entry), " ")
	words, hasFilter := strings.CutSuffix(first, ":")
	if !hasFilter {
		if filterStart.MatchString(first) {
			return nil, fmt.Errorf("%q begins with a filter: write that without spaces, and end it with a colon and a space, as in \"joined,left,role=web: ./reload\"", filterStart.FindString(first)+"…")
		}
		return map[string]string{"program": entry}, nil
	}
	values, lists := map[string]string{"program": strings.TrimSpace(rest)}, map[string][]string{}
	for word := range strings.SplitSeq(words, ",") {
		switch key, value, hasValue := strings.Cut(word, "="); {
		case word == "":
			return nil, fmt.Errorf("the filter %q has an empty word: remove a comma, or the colon", notation.Abridge(first))
		case hasValue && (key == "input" || key == "timeout"):
			values[key] = value
		case hasValue || key == "available":
			lists["members"] = append(lists["members"], word)
		default:
			lists["changes"] = append(lists["changes"], word)
		}
	}
	for field, entries := range lists {
		values[field] = strings.Join(entries, ",")
	}
	return values, nil
}
