package notation

import (
	"cmp"
	"regexp"
	"strings"
)

// initialisms are the words of keys that Go writes in capitals.
var initialisms = map[string]string{"ca": "CA", "crl": "CRL", "id": "ID"}

// GoField returns the name of the Go field behind a setting: MaxDatagramBytes for udp.max_datagram_bytes.
func GoField(key string) string {
	name := ""
	for word := range strings.SplitSeq(key[strings.LastIndex(key, ".")+1:], "_") {
		name += cmp.Or(initialisms[word], strings.ToUpper(word[:1])+word[1:])
	}
	return name
}

var (
	// token matches a quoted string, or a word together with any path that it is part of.
	token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[^\s"(),:;]+`)
	// goHint matches advice that applies only to a configuration written in Go.
	goHint = regexp.MustCompile(` \(Config\.\w+\)|, or 0 for the default`)
)

// RenameFields rewrites a library's error text for users of settings. names maps Go fields to their replacements.
// Quoted strings and components of paths are left alone.
func RenameFields(text string, names map[string]string) string {
	return token.ReplaceAllStringFunc(goHint.ReplaceAllString(text, ""), func(word string) string {
		return cmp.Or(names[strings.TrimPrefix(word, "Config.")], word)
	})
}
