package config

import (
	"bytes"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/notation"
)

var (
	tabIndent   = regexp.MustCompile(`(?m)^[ \t]*\t[ \t]*`)
	spaceIndent = regexp.MustCompile(`(?m)^\t* [ \t]*[^\s#]`)
	// blankLine has nothing but spaces, and perhaps a comment.
	blankLine = regexp.MustCompile(`(?m)^[ \t]+(#.*)?$`)
	// repairable matches texts in quotes, which stay as they are, special spaces, and what may be an IPv6 address.
	repairable = regexp.MustCompile(`"[^"\n]*"|'[^'\n]*'|[\pZ\p{Cf}\t]|[\w=/]*\[[\w:.%-]*\](?::\d+)?|[\w=/.:%-]+`)
)

// repaired returns a file without the mistakes that YAML refuses although their meaning is clear: tabs, special
// spaces, and IPv6 addresses without quotes. All lines keep their numbers. Indents of both tabs and spaces
// stay, because the width of a tab is unknown.
func repaired(source []byte) []byte {
	source = blankLine.ReplaceAll(source, nil)
	if tabIndent.Match(source) && spaceIndent.Match(source) {
		return source
	}
	return repairable.ReplaceAllFunc(source, func(part []byte) []byte {
		switch text := string(part); {
		case len(bytes.TrimSpace(part)) == 0:
			return []byte(" ")
		case len(bytes.TrimFunc(part, notation.IsSpace)) == 0:
			return nil
		case needsQuotes(text):
			return strconv.AppendQuote(nil, text)
		}
		return part
	})
}

// needsQuotes reports whether a text is an address that YAML takes for a list or a key.
func needsQuotes(text string) bool {
	host, _, isBracketed := strings.Cut(strings.TrimPrefix(text, "["), "]")
	host, _, _ = strings.Cut(host, "/")
	address, err := netip.ParseAddr(host)
	return err == nil && address.Is6() && (isBracketed || text[0] == ':' || text[len(text)-1] == ':')
}
