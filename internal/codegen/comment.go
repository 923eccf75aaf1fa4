package codegen

import (
	"regexp"
	"strings"
	"unicode"
)

var lineEnd = regexp.MustCompile("\r\n|[\n\r\v\f\u0085\u2028\u2029]")

// docLines converts a comment of the schema to lines of a Go comment, without "// ". The
// text cannot become code: the function splits it at every character that a tool may take
// for the end of a line, and replaces characters that cannot be printed.
func docLines(comment string) []string {
	comment = strings.ToValidUTF8(comment, "\uFFFD")
	var lines []string
	for _, line := range lineEnd.Split(comment, -1) {
		lines = append(lines, docLine(line))
	}
	for len(lines) > 0 && lines[0] == "" {
		lines = lines[1:]
	}
	for len(lines) > 0 && lines[len(lines)-1] == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// docLine removes the space after "//" in the schema and trailing space. It keeps other
// indentation, which marks code blocks and lists in Go comments.
func docLine(line string) string {
	line = strings.Map(func(r rune) rune {
		switch {
		case r == '\t', r == '\u200c', r == '\u200d': // the joiners are part of Persian words and of emoji
			return r
		case unicode.Is(unicode.Zs, r): // such as the no-break space of word processors
			return ' '
		case r == '\u00ad', r == '\u200b', r == '\u2060': // they only say where a line may break
			return -1
		case !unicode.IsPrint(r):
			// These include byte order marks, which Go rejects, and direction marks,
			// which can hide text from a reader.
			return '\uFFFD'
		default:
			return r
		}
	}, line)
	line = strings.TrimRightFunc(strings.TrimPrefix(line, " "), unicode.IsSpace)
	// gofmt treats "// +build" anywhere in a file as a build constraint and moves it to
	// the top.
	if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "+build"); ok {
		line = "+ build" + rest
	}
	return line
}
