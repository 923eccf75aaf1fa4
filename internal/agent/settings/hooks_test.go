package settings

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestEventHandlersHaveTwoForms(t *testing.T) {
	filtered := Hook{Program: "./x a,b", Changes: []string{"joined", "died"}, Members: []string{"label=a=b:c", "available"}, Input: "lines", Timeout: time.Second}
	for entry, want := range map[string]Hook{
		`./x --a=b c:`: {Program: "./x --a=b c:", Input: "json", Timeout: time.Minute},
		`C:\a=b\x.exe`: {Program: `C:\a=b\x.exe`, Input: "json", Timeout: time.Minute},
		`joined,label=a=b:c,died,available,input=lines,timeout=1s: ./x a,b`:                                             filtered,
		`{program: "./x a,b", changes: [joined, died], members: ["label=a=b:c", available], input: lines, timeout: 1s}`: filtered,
	} {
		s, err := parseAgent(t, nil, nil, []string{"agent.on_event=" + entry})
		if err != nil {
			t.Errorf("%s: %v", entry, err)
		} else if got := s.Hooks.OnEvent; !reflect.DeepEqual(got, []Hook{want}) {
			t.Errorf("%s: %+v, want %+v", entry, got, want)
		}
	}
	for entry, want := range map[string]string{
		"member-join=./x":   "a colon and a space",
		"joined, died: ./x": "without spaces",
		"joined:./x":        "a colon and a space",
		"join: ./x":         "joined",
		"joined,,died: ./x": "empty",
		"role=a,,died: ./x": "empty",
		": ./x":             "empty",
		"died:":             "program",
		"input=xml: ./x":    "json, lines",
	} {
		if _, err := parseAgent(t, nil, nil, []string{"agent.on_event=" + entry}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", entry, err, want)
		}
	}
}
