package main

import (
	"os"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

const (
	link = `syntax = "proto3";
package app.v1;
message Link {
  string url = 1;
  Link next = 2;
  repeated string tags = 3;
}
`
	linkFile     = "schema/app/v1/link.proto"
	linkCodeFile = "gen/app/v1/link.hearsay.go"
	// valueCounts is a part of the code in which the URL needs no flag.
	valueCounts = "len(m.URL) > 0 || m.HasURL"
)

// enterLinkProject is enterProject with the schema link too.
func enterLinkProject(t *testing.T, flags string) {
	enterProject(t)
	write(t, linkFile, link)
	expectRun(t, "-strict "+flags, 0, "")
}

// gainsOfPresence has replacements in link, and the field that each gives a flag.
var gainsOfPresence = map[string]struct{ old, text, field string }{
	"edition":              {`syntax = "proto3"`, `edition = "2023"`, "app.v1.Link.url"},
	"optional":             {"string url", "optional string url", "app.v1.Link.url"},
	"scalar into a oneof":  {"string url = 1;", "oneof target { string url = 1; }", "app.v1.Link.url"},
	"message into a oneof": {"Link next = 2;", "oneof target { Link next = 2; }", "app.v1.Link.next"},
}

func TestStrictRefusesGainOfPresence(t *testing.T) {
	for name, gain := range gainsOfPresence {
		t.Run(name, func(t *testing.T) {
			enterLinkProject(t, "")
			edit(t, linkFile, gain.old, gain.text)
			output := expectRun(t, "-strict", 1, "breaking change: field "+gain.field+" gains presence")
			if strings.Count(output, "breaking change: ") != 1 || !strings.Contains(output, "add -accept "+gain.field+"\n") {
				t.Errorf("want one change that can be accepted, got:\n%s", output)
			}
			expectRun(t, "-strict -presence=flag", 1, "add -presence=value")
			expectRun(t, "-strict -presence=flag -accept "+gain.field, 0, "")
		})
	}
}

// The pipeline has passed the change, and still compares it with the deployed code.
func TestBaselinePassesPresenceThatTheCodeHasAlready(t *testing.T) {
	enterLinkProject(t, "")
	if err := os.CopyFS("deployed", os.DirFS("gen")); err != nil {
		t.Fatal(err)
	}
	edit(t, linkFile, "string url", "optional string url")
	const gain = "field app.v1.Link.url gains presence"
	expectRun(t, "-strict -baseline deployed", 1, "breaking change: "+gain)
	expectRun(t, "", 0, gain)
	expectRun(t, "-strict -baseline deployed", 0, "note: "+gain)
	expectRun(t, "-strict -baseline deployed -presence=flag", 1, "breaking change: "+gain)
	if err := os.RemoveAll("gen"); err != nil {
		t.Fatal(err)
	}
	expectRun(t, "-strict -baseline deployed", 0, "note: "+gain)
}

func TestGainOfPresenceIsSafeByValue(t *testing.T) {
	for name, gain := range gainsOfPresence {
		t.Run(name, func(t *testing.T) {
			enterLinkProject(t, "")
			edit(t, linkFile, gain.old, gain.text)
			expectRun(t, "-strict -presence=value", 0, "")
			expectRun(t, "-strict -presence=value", 0, "")
		})
	}
}

func TestOtherChangesOfPresencePass(t *testing.T) {
	enterLinkProject(t, "")
	for _, change := range [][2]string{
		{"Link next", "optional Link next"},
		{"tags = 3;", "tags = 3; optional bool on = 4; oneof end { bool never = 5; }"},
		{"optional bool", "bool"},
	} {
		edit(t, linkFile, change[0], change[1])
		expectRun(t, "-strict -presence=flag", 0, "")
	}
}

func TestUnchangedCommandKeepsItsMeaning(t *testing.T) {
	guide := strings.Fields(string(manual.ReadFile(t, "docs/guides/code-generation.md")))
	enterProject(t)
	write(t, linkFile, strings.Replace(link, "string url", "optional string url", 1))
	expectRun(t, "-strict -presence=flag", 0, "")
	byFlag := read(t, linkCodeFile)
	note := expectRun(t, "-strict", 0, linkFile+":4:3: note:")
	if !strings.Contains(strings.Join(guide, " "), strings.Join(strings.Fields(note), " ")) {
		t.Errorf("the guide does not show:\n%s", note)
	}
	if err := os.RemoveAll("gen"); err != nil {
		t.Fatal(err)
	}
	expectRun(t, "-strict", 0, note)
	if read(t, linkCodeFile) != byFlag || strings.Contains(byFlag, valueCounts) {
		t.Error("without generated code, the command has another meaning")
	}
	expectRun(t, "-strict -presence=value", 0, "")
	if !strings.Contains(read(t, linkCodeFile), valueCounts) {
		t.Error("the switch of the note has no effect")
	}
	expectRun(t, "-presence=values", 2, "want presence=value or presence=flag")
}

func TestStrictRefusesLossOfTheSwitch(t *testing.T) {
	enterLinkProject(t, "-presence=value")
	edit(t, linkFile, "string url", "optional string url")
	expectRun(t, "-strict -presence=value", 0, "")
	edit(t, descriptorFile, "\n", "\r\n")
	expectRun(t, "-strict", 1, "app.v1.Link.url was generated with presence=value, and now is not")
	expectRun(t, "-strict -presence=flag -accept app.v1", 0, "")
	expectRun(t, "-strict -presence=flag", 0, "")
}
