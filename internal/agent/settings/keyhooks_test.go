package settings

import (
	"strings"
	"testing"
	"time"
)

func TestKeyHandlersHaveTwoForms(t *testing.T) {
	for entry, want := range map[string]KeyHook{
		"a/b=./x": {Key: "a/b"}, "a/=./x": {Prefix: "a/"}, "a/*=./x": {Prefix: "a/"}, "a* = ./x": {Prefix: "a"}, "*=./x": {},
		"{key: a, program: ./x}": {Key: "a"},
	} {
		want.Program, want.Input, want.Timeout = "./x", "json", time.Minute
		if s, err := parseAgent(t, nil, nil, []string{"agent.on_key=" + entry}); err != nil {
			t.Errorf("%s: %v", entry, err)
		} else if got := s.Hooks.OnKey[0]; got != want {
			t.Errorf("%s: %+v, want %+v", entry, got, want)
		}
	}
	for entry, want := range map[string]string{
		"./x":                                   "lacks a key",
		"=./x":                                  "lacks a key",
		"{key: a/, program: x}":                 `write prefix: "a/"`,
		"a/*/b=./x":                             "before its end",
		"{key: '', program: x}":                 "key",
		"{key: a, prefix: a, program: x}":       "either key or prefix",
		"{prefix: a/*, program: x}":             `write prefix: "a/"`,
		"{prefix: a, input: value, program: x}": "give key",
	} {
		if _, err := parseAgent(t, nil, nil, []string{"agent.on_key=" + entry}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", entry, err, want)
		}
	}
}
