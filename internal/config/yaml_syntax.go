package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
)

// This file words the problems of a file that is not YAML, for readFile. Nothing is repaired, because that could change a value.

const (
	usualRemedy = "write each line as `name: value`, indent with spaces and not with tabs, and put a value with special characters in 'quotes'"
	quoteIPv6   = `put an IPv6 address in quotes, like "[2001:db8::1]:7946"`
)

// remedies has those of the library's messages for which usualRemedy does not help.
var remedies = map[string]string{
	"found incompatible YAML document":            "remove the line with %YAML",
	"found invalid Unicode character escape code": `write the character itself, or one escape such as \U0001F642`,
}

var (
	// unwritable matches the characters that need an escape. The library refuses most of them without naming their line. It takes
	// U+0085, U+2028 and U+2029 for line ends, so a value would lose them.
	unwritable = regexp.MustCompile(`[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\x{2028}\x{2029}\x{fffe}\x{ffff}]`)
	// falseIndent matches a special space at the start of a line. It becomes a part of a key, which may pass for an application's.
	falseIndent = regexp.MustCompile(`(?m)^[^\PZ ]`)
	// bareIPv6 matches an IPv6 address that begins with a bracket or ends with a colon, at the start of a value or an entry.
	bareIPv6 = regexp.MustCompile(`[ \[,](\[[[:xdigit:]]*:[[:xdigit:]]*:[\w:.%-]*\]|[[:xdigit:]:]*::(\s|$))`)
)

// textOf returns the text of a file, or the problem of its encoding or its characters.
func textOf(name string, source []byte) ([]byte, *Problem) {
	text, err := textfile.Decode(source)
	if invalid, ok := errors.AsType[*textfile.Error](err); ok {
		return nil, &Problem{Source: name, Line: invalid.Line, Message: invalid.Cause.Error()}
	}
	problemAt := func(offset int, format string) *Problem {
		character, _ := utf8.DecodeRune(text[offset:])
		return &Problem{Source: name, Line: 1 + bytes.Count(text[:offset], []byte("\n")), Message: fmt.Sprintf(format, character)}
	}
	if at := unwritable.FindIndex(text); at != nil {
		return nil, problemAt(at[0], `the line has the invisible character %U: remove it, or write \u%04[1]x in double quotes`)
	}
	if at := falseIndent.FindIndex(text); at != nil {
		return nil, problemAt(at[0], "the line begins with the special space %U: indent with ordinary spaces")
	}
	return text, nil
}

// syntaxProblem words an error of the library.
func syntaxProblem(name string, text []byte, err error) Problem {
	failure, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return Problem{Source: name, Message: "not YAML: " + err.Error()}
	}
	line := failure.Mark.Line
	if isNoticedLate(failure) {
		line = failure.ContextMark.Line
	}
	cause := failure.Message
	if begin := failure.ContextMark.Line; begin < line && strings.Contains(failure.ContextMsg, "flow") {
		cause += fmt.Sprintf(" after the bracket on line %d", begin)
	}
	if strings.HasPrefix(cause, "mapping values are not allowed") { // a line without ": " continues on the next one
		cause += ", or an earlier line lacks its colon and space"
	}
	remedy := cmp.Or(remedies[failure.Message], usualRemedy)
	if lines := bytes.Split(text, []byte("\n")); line > 0 && line <= len(lines) && bareIPv6.Match(lines[line-1]) {
		remedy = quoteIPv6
	}
	return Problem{Source: name, Line: line, Message: "not YAML: " + cause + ": " + remedy}
}

// isNoticedLate reports whether the library has failed on a later line than that of the mistake: a missing colon or quote.
func isNoticedLate(failure *yaml.LoadError) bool {
	return failure.ContextMsg == "while scanning a simple key" || failure.Message == "found unexpected end of stream"
}

// isBareIPv6 reports whether YAML has taken an address for a list, as [::1], or for a key, as fd00:: and [::1]:7946.
func isBareIPv6(node *yaml.Node) bool {
	var text string
	switch {
	case node.Kind == yaml.SequenceNode && len(node.Content) == 1:
		text = node.Content[0].Value
	case node.Kind == yaml.MappingNode && len(node.Content) == 2 && node.Content[0].Kind == yaml.SequenceNode:
		return isBareIPv6(node.Content[0])
	case node.Kind == yaml.MappingNode && len(node.Content) == 2:
		text = node.Content[0].Value + ":"
	}
	address, err := netip.ParseAddr(text)
	return err == nil && address.Is6()
}
