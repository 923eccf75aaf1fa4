package main

import (
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
)

// TestReleasedOptions fails if an option that the help of a release lists is no longer accepted.
func TestReleasedOptions(t *testing.T) {
	names := make(compat.Names)
	const unlisted = "  presence=flag\n  presence=value\n  strict=true\n"
	for _, match := range regexp.MustCompile(`(?m)^  ([\w.]+=\S+)`).FindAllStringSubmatch(help+unlisted, -1) {
		if _, err := parseParameter(match[1]); err == nil {
			names["option "+match[1]] = "accepted"
		}
	}
	compat.Check(t, names)
}
