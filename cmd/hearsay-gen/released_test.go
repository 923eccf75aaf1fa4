package main

import (
	"io"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
)

// helpOfFlag matches a flag in the help, the name of its value, and its default.
var helpOfFlag = regexp.MustCompile(`(?m)^  (-\w+)( \S+)?\s.*?(?:\(default (.*)\))?$`)

// TestReleasedFlags fails if a released command line is no longer valid, or if a script can
// misunderstand an exit code.
func TestReleasedFlags(t *testing.T) {
	var help strings.Builder
	exitCode := func(output io.Writer, args ...string) string { return strconv.Itoa(run(args, output)) }
	names := compat.Names{
		"exit code of -h":                      exitCode(&help, "-h"),
		"exit code of success":                 exitCode(io.Discard, "-protos", t.TempDir()),
		"exit code of a failure":               exitCode(io.Discard, "-schema", filepath.Join(t.TempDir(), "missing"), "-out", t.TempDir()),
		"exit code of an invalid command line": exitCode(io.Discard, "-unknown"),
	}
	for _, match := range helpOfFlag.FindAllStringSubmatch(help.String(), -1) {
		kind := "value"
		if match[2] == "" {
			kind = "without value"
		}
		names["hearsay-gen "+match[1]] = kind + ", default " + strconv.Quote(match[3])
	}
	for flag, kind := range map[string]string{"-strict": "without value", "-presence=value": "value", "-presence=flag": "value"} {
		if run([]string{flag, "-protos", t.TempDir()}, io.Discard) != 0 {
			t.Errorf("%s is refused", flag)
		}
		flag, _, _ = strings.Cut(flag, "=")
		names["hearsay-gen "+flag] = kind + `, default ""`
	}
	compat.Check(t, names)
}
