package notation

import (
	"cmp"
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
