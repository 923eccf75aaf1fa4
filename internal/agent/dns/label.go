package dns

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

const (
	// maxLabelBytes leaves room for the underscore before the name of a service.
	maxLabelBytes = 62
	// maxStemBytes is the length of the readable part of a label with a hash.
	maxStemBytes = 40
)

var (
	plainLabel  = regexp.MustCompile(`^[a-z0-9]([a-z0-9_-]*[a-z0-9])?$`)
	hashedLabel = regexp.MustCompile(`(^|-)x-[0-9a-f]{16}$`)
	stemWord    = regexp.MustCompile(`[a-zA-Z0-9]+`)
)

// Label returns the DNS label for a node ID, a role or a service. A name that is a label in lower case stays as it is.
// Any other becomes its letters and digits, then "x-" and the first 64 bits of its SHA-256. So does a name that looks
// like such a result. A label therefore depends on no other name, and two are equal only if these hashes are.
func Label(name string) string {
	if len(name) <= maxLabelBytes && plainLabel.MatchString(name) && !hashedLabel.MatchString(name) {
		return name
	}
	stem := strings.ToLower(strings.Join(stemWord.FindAllString(name, maxStemBytes), "-"))
	stem = strings.TrimSuffix(stem[:min(len(stem), maxStemBytes)], "-")
	sum := sha256.Sum256([]byte(name))
	return strings.TrimPrefix(fmt.Sprintf("%s-x-%x", stem, sum[:8]), "-")
}
