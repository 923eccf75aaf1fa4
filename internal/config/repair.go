package config

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

var (
	tabIndent   = regexp.MustCompile(`(?m)^[ \t]*\t[ \t]*`)
	spaceIndent = regexp.MustCompile(`(?m)^\t* [ \t]*[^\s#]`)
	// version12 is a directive that the parser refuses, although it reads such files.
	version12 = regexp.MustCompile(`(?m)^%YAML[ \t]+1\.2\b`)
	// blankLine has nothing but spaces, and perhaps a comment.
	blankLine = regexp.MustCompile(`(?m)^[ \t]+(#.*)?$`)
	// specialSpace and bareValue also match texts in quotes, which stay as they are.
	specialSpace = regexp.MustCompile(`"[^"\n]*"|'[^'\n]*'|[\pZ\p{Cf}\t]`)
	// bareValue is the start of a value or of an entry, and what may be an IPv6 address there.
	bareValue = regexp.MustCompile(`"[^"\n]*"|'[^'\n]*'|([:-] +|, *|\[ *)(\[[\w.%-]*:[\w:.%-]*\](?::\d+)?|[[:xdigit:]:]*::[\w:./]*)`)
)

// repaired returns a file without the mistakes that YAML refuses although their meaning is clear: tabs, special
// spaces, and IPv6 addresses without quotes. It also replaces the directive of YAML 1.2. All lines keep their numbers.
// Indents of both tabs and spaces stay, because the width of a tab is unknown.
func repaired(source []byte) []byte {
	if json.Valid(source) {
		return bytes.ReplaceAll(jsonString.ReplaceAllFunc(source, yamlString), []byte("\t"), []byte(" "))
	}
	source = version12.ReplaceAll(source, []byte("%YAML 1.1"))
	source = blankLine.ReplaceAll(source, nil)
	if tabIndent.Match(source) && spaceIndent.Match(source) {
		return source
	}
	source = specialSpace.ReplaceAllFunc(source, func(part []byte) []byte {
		if len(bytes.TrimSpace(part)) == 0 {
			return []byte(" ")
		}
		return bytes.TrimFunc(part, notation.IsSpace)
	})
	return bareValue.ReplaceAllFunc(source, func(part []byte) []byte {
		if match := bareValue.FindSubmatch(part); needsQuotes(string(match[2])) {
			return strconv.AppendQuote(bytes.Clone(match[1]), string(match[2]))
		}
		return part
	})
}

var jsonString = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// yamlString returns a string of JSON without the escapes that the parser lacks, such as surrogate pairs.
func yamlString(quoted []byte) []byte {
	var text string
	_ = json.Unmarshal(quoted, &text) // the file is valid
	return strconv.AppendQuote(nil, text)
}

// needsQuotes reports whether a text is an address that YAML takes for a list or a key.
func needsQuotes(text string) bool {
	host, _, isBracketed := strings.Cut(strings.TrimPrefix(text, "["), "]")
	host, _, _ = strings.Cut(host, "/")
	address, err := netip.ParseAddr(host)
	return err == nil && address.Is6() && (isBracketed || text[0] == ':' || text[len(text)-1] == ':')
}
