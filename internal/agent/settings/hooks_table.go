package settings

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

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
